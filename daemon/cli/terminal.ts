/** The CLI's interface to the user's terminal: output, prompts and interrupts. Tests provide their own implementation. */
import { interruptedExit } from './interrupted.ts';
import { ProgressLine } from './progress-line.ts';
import { untilDrained } from '../operations/wire-lines.ts';
import { invalid } from '../base/errors.ts';
import type { Params } from './client.ts';

export interface Terminal {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly isOutTty: boolean;
  readonly isInTty: boolean;
  readonly style: Style;
  /** Writes text to stdout unchanged. Only command results go to stdout. */
  out(text: string): void;
  /** Writes raw bytes to stdout or stderr, for `logs` and `exec`. Resolves when the stream can accept more data. */
  write(stream: 'stdout' | 'stderr', bytes: Uint8Array): Promise<void>;
  /** Writes one line of progress or diagnostics to stderr. */
  note(text: string): void;
  /** Shows the current step in place of the previous one, or nothing for ''. Omitted if the output is not a terminal. */
  showProgress?(text: string): void;
  /** Sets a message to print if the user presses Ctrl-C, before the CLI exits. */
  setInterruptMessage(text: string): void;
  /** Prompts on stderr and returns the user's input. Call it only if `isInTty` is true. */
  ask(question: string): Promise<string>;
  /** Like `ask`, but does not echo the input. */
  askSecret(question: string): Promise<string>;
  /** Reads all of stdin, up to `bytesMax` (default: 1 MiB). */
  readInput(bytesMax?: number): Promise<Buffer>;
}

/** Text styles. Colors are applied only if the output is a terminal and NO_COLOR is not set. */
export interface Style {
  good(text: string): string;
  warn(text: string): string;
  bad(text: string): string;
  dim(text: string): string;
  bold(text: string): string;
  /**
   * The terminal width that tables must fit. Omitted if the output is not a terminal, in which case tables are not
   * wrapped.
   */
  readonly columns?: number;
}

export function makeStyle(isColored: boolean): Style {
  const paint = (code: number) => (text: string) =>
    isColored && text !== '' ? `\u001b[${code}m${text}\u001b[0m` : text;
  return { good: paint(32), warn: paint(33), bad: paint(31), dim: paint(2), bold: paint(1) };
}

export function isColored(
  env: Readonly<Record<string, string | undefined>>,
  isTty: boolean,
): boolean {
  if ((env['NO_COLOR'] ?? '') !== '' || env['TERM'] === 'dumb') return false;
  return isTty;
}

const inputBytesMaxDefault = 1 << 20;

/**
 * Creates a Terminal for this process's standard streams. If the reader closes the pipe (as with `| head`), the CLI
 * exits silently.
 */
export function processTerminal(): Terminal {
  const { env, stdin, stdout, stderr } = process;
  stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(0);
    throw error;
  });
  const progress = new ProgressLine(stderr);
  const canRedraw = stdout.isTTY && stderr.isTTY && env['TERM'] !== 'dumb';
  return {
    env,
    isOutTty: stdout.isTTY,
    isInTty: stdin.isTTY,
    style: {
      ...makeStyle(isColored(env, stdout.isTTY)),
      ...(stdout.isTTY ? { columns: terminalSize(stdout).columns } : {}),
    },
    out: (text) => {
      progress.show('');
      stdout.write(text);
    },
    write: async (stream, bytes) => {
      progress.show('');
      if (!process[stream].write(bytes)) await untilDrained(process[stream]);
    },
    note: (text) => progress.printAbove(text),
    ...(canRedraw && { showProgress: (text: string) => progress.show(text) }),
    setInterruptMessage: (text) => {
      process.once('SIGINT', () => {
        stderr.write(`\n${text}\n`);
        process.exit(interruptedExit);
      });
    },
    ask: async (question) => (await import('./prompts.ts')).askLine(question, stdin, stderr),
    askSecret: async (question) =>
      (await import('./prompts.ts')).readSecret(question, stdin, stderr),
    readInput: (bytesMax) => readAll(stdin, bytesMax ?? inputBytesMaxDefault),
  };
}

/** Returns the terminal size, or 80x24 if it is unknown. Terminals report 0x0 under `script` and in some CI systems. */
export function terminalSize({ columns = 0, rows = 0 }: { columns?: number; rows?: number }): {
  columns: number;
  rows: number;
} {
  return columns > 0 && rows > 0 ? { columns, rows } : { columns: 80, rows: 24 };
}

async function readAll(stdin: NodeJS.ReadStream, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stdin) {
    const piece = chunk as Buffer;
    bytes += piece.length;
    if (bytes > bytesMax)
      throw invalid(`standard input exceeds the limit of ${bytesMax >> 20} MiB`);
    chunks.push(piece);
  }
  return Buffer.concat(chunks);
}

export interface ViewContext {
  readonly style: Style;
  readonly params: Params;
}

/** Formats a response for stdout. An empty string prints nothing. */
export type View<Answer = never> = (data: Answer, context: ViewContext) => string;

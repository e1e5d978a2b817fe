/** The CLI's interface to the user's terminal: output, prompts and interrupts. Tests provide their own implementation. */
import { interruptedExit } from './interrupted.ts';
import { ProgressLine } from './progress-line.ts';
import { untilDrained } from '../operations/wire-lines.ts';
import { invalid } from '../base/errors.ts';
import { makeStyle, isColored, type Terminal } from '../commands/terminal.ts';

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

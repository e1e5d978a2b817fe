/** What a command needs to print its answer and to ask the user. `cli/terminal.ts` implements it. */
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

export interface ViewContext {
  readonly style: Style;
  readonly params: Params;
}

/** Formats a response for stdout. An empty string prints nothing. */
export type View<Answer = never> = (data: Answer, context: ViewContext) => string;

export function isColored(
  env: Readonly<Record<string, string | undefined>>,
  isTty: boolean,
): boolean {
  if ((env['NO_COLOR'] ?? '') !== '' || env['TERM'] === 'dumb') return false;
  return isTty;
}

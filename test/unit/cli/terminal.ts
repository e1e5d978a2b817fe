/** A fake terminal that records its output, for CLI tests. */
import { makeStyle, type Terminal } from '../../../daemon/commands/terminal.ts';

export interface FakeTerminal extends Terminal {
  readonly stdout: () => string;
  readonly stderr: () => string;
  /** Returns the message that Ctrl-C would print now. */
  readonly onInterrupt: () => string;
}

export function fakeTerminal(options: {
  env?: Record<string, string>;
  input?: string | Buffer;
  /** If set, standard input is a terminal and these answers are typed in order. */
  answers?: string[];
}): FakeTerminal {
  const written = { stdout: '', stderr: '', onInterrupt: '' };
  const answers = [...(options.answers ?? [])];
  const next = (question: string) => {
    written.stderr += question;
    return Promise.resolve(answers.shift() ?? '');
  };
  return {
    env: options.env ?? {},
    isOutTty: false,
    isInTty: options.answers !== undefined,
    style: makeStyle(false),
    out: (text) => void (written.stdout += text),
    write: (stream, bytes) => {
      written[stream] += Buffer.from(bytes).toString('utf8');
      return Promise.resolve();
    },
    note: (text) => void (written.stderr += `${text}\n`),
    setInterruptMessage: (text) => void (written.onInterrupt = text),
    ask: next,
    askSecret: next,
    readInput: () => Promise.resolve(Buffer.from(options.input ?? '')),
    stdout: () => written.stdout,
    stderr: () => written.stderr,
    onInterrupt: () => written.onInterrupt,
  };
}

/** Reads passphrases from a file, a prompt or standard input, but never from the command line. */
import { statSync } from 'node:fs';
import { ClusterError, invalid } from '../base/errors.ts';
import type { Run } from '../commands/spec.ts';
import { readLimited } from './read-file.ts';

/** Far more than any passphrase, key or certificate needs. */
const textBytesMax = 1 << 20;

/** Returns the first line of a file, by default that of `--passphrase-file`, or null if no file was given. */
export function passphraseFromFile(run: Run, file = run.params['passphraseFile']): string | null {
  if (typeof file !== 'string') return null;
  const text = readTextFile(file);
  if (process.platform !== 'win32' && (statSync(file).mode & 0o077) !== 0) {
    run.terminal.note(`note: ${file} is accessible to other users; restrict it with chmod 600`);
  }
  const line = firstLine(text);
  if (line === '') throw invalid(`${file} does not contain a passphrase`);
  return line;
}

/**
 * Reads a new passphrase from `file`, or else prompts for it twice on a terminal. Returns null if there is none, which
 * means that one should be generated.
 */
export async function newPassphrase(
  run: Run,
  file: unknown,
  { canAsk = true, whose = '' } = {},
): Promise<string | null> {
  if (typeof file === 'string') return passphraseFromFile(run, file);
  if (!canAsk || !run.terminal.isInTty) return null;
  const typed = await run.terminal.askSecret(
    `New passphrase${whose} (leave empty to generate one): `,
  );
  if (typed === '') return null;
  if ((await run.terminal.askSecret('Repeat the passphrase: ')) !== typed)
    throw invalid('the passphrases do not match');
  return typed;
}

/** Prompts for an existing passphrase, or reads the first line of standard input if that is not a terminal. */
export async function knownPassphrase(run: Run): Promise<string> {
  if (run.terminal.isInTty) return run.terminal.askSecret('Passphrase: ');
  const line = firstLine((await run.terminal.readInput()).toString('utf8'));
  if (line !== '') return line;
  const reason =
    'no passphrase on standard input; use --passphrase-file, or run the command in a terminal';
  throw new ClusterError('USAGE', { reason, command: run.command.words.join(' ') });
}

/** Reads a key or a code from `file` if one is given, or else from a prompt or standard input. */
export async function readSecretInput(run: Run, file: unknown, prompt: string): Promise<string> {
  if (typeof file === 'string') return readTextFile(file);
  if (run.terminal.isInTty) return run.terminal.askSecret(prompt);
  return (await run.terminal.readInput()).toString('utf8');
}

/** Reads a UTF-8 file. Throws INVALID with the underlying reason if it cannot be read. */
export function readTextFile(file: string): string {
  return readLimited(file, textBytesMax).toString('utf8');
}

export function firstLine(text: string): string {
  return text.split('\n', 1)[0]?.replace(/\r$/, '') ?? '';
}

/** Extracts the recovery key from a text, since users often store it in a file with other lines. */
export function recoveryIn(text: string): string {
  const line = text.split('\n').find((one) => one.includes('trellis-recovery-'));
  if (line !== undefined) return line.trim();
  const reason =
    'no recovery key found in the input: expected a line that starts with trellis-recovery-';
  throw invalid(reason);
}

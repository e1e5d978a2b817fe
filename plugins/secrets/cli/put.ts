/** Implements `trellis secret put`. The value never appears on a command line, where other users could see it. */
import { isUtf8 } from 'node:buffer';
import { secretBytesMax } from '../../../crdt/files/secrets.ts';
import { callOperation, show } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/cli/spec.ts';
import { readNamed } from '../../../daemon/compose/named-files.ts';
import { ClusterError } from '../../../daemon/errors.ts';

export async function run(run: Run): Promise<number> {
  const { file, exact, ...params } = run.params;
  const given = await readValue(run, typeof file === 'string' ? file : '-');
  if (given.length > secretBytesMax)
    throw invalid(
      `the value has ${given.length} bytes, but the limit is ${secretBytesMax >> 10} kB`,
    );
  const { value, notes } = exact === true ? { value: given, notes: [] } : cleanValue(given);
  if (value.length === 0 && exact !== true)
    throw invalid('the value is empty; use --exact to store an empty value');
  for (const note of notes) run.terminal.note(`note: ${note}`);
  const secretValue = value.toString('base64');
  show(run, await callOperation(run, { ...params, secretValue, encoding: 'base64' }));
  return 0;
}

async function readValue({ terminal, params }: Run, file: string): Promise<Buffer> {
  if (file === '-' && terminal.isInTty)
    return Buffer.from(await terminal.askSecret(`Value of ${String(params['name'])}: `));
  if (file === '-') return await terminal.readInput();
  try {
    return readNamed(file);
  } catch (error) {
    // Do not repeat the argument, because it may be the value itself.
    const reason =
      'FILE cannot be read; give the value in a file, on standard input or at the prompt, but not as an argument';
    throw new ClusterError('INVALID', { reason }, error);
  }
}

/**
 * Removes what `echo` and editors add to a single line. Text with several lines is unchanged, because formats such as
 * SSH keys need their final line feed.
 */
export function cleanValue(given: Buffer): {
  readonly value: Buffer;
  readonly notes: readonly string[];
} {
  const isUtf16 = given[0] === 0xff && given[1] === 0xfe && given.length % 2 === 0;
  const text = isUtf16 ? given.toString('utf16le') : isUtf8(given) ? given.toString() : null;
  const [, mark, line, end] = /^(\uFEFF?)([^\r\n\0]*)((?:\r?\n)*)$/.exec(text ?? '\0') ?? [];
  if (line === undefined) return { value: given, notes: [] };
  const changes = [
    ...(isUtf16
      ? ['converted the value from UTF-16']
      : mark === ''
        ? []
        : ['dropped the byte-order mark']),
    ...(end === '' ? [] : ['dropped the final line feed']),
  ];
  const notes = [
    ...(changes.length === 0
      ? []
      : [`${changes.join(' and ')}; use --exact to store the input unchanged`]),
    ...(line === line.trim() ? [] : ['the value starts or ends with a space, which is kept']),
  ];
  return { value: Buffer.from(line), notes };
}

function invalid(reason: string): ClusterError {
  return new ClusterError('INVALID', { reason });
}

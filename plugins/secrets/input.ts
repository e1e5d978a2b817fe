/** Reads the values of secrets from the files and pipes that users give to the CLI. */
import { envWarnings, readEnvText, type EnvLine } from '../../crdt/compose/env-text.ts';
import { decodeFile } from '../../crdt/file/file-text.ts';
import { FileErrors } from '../../crdt/file/file-tree.ts';
import { secretBytesMax, secretNameError } from '../../crdt/files/secrets.ts';
import { ClusterError } from '../../daemon/base/errors.ts';

const quoting = 'put a value with line breaks or special characters in single quotes';

/** Parses a file of NAME=value lines. Throws FILE_INVALID. */
export function parseSecretsFile(
  bytes: Uint8Array,
  file: string,
  prefix: string,
): Record<string, string | null> {
  const decoded = decodeFile(bytes);
  const refuse = (reason: string): never => {
    throw new ClusterError('FILE_INVALID', { file, reason });
  };
  // Only line numbers are reported, because the messages of the decoder and the parser can quote values.
  if (!('text' in decoded))
    return refuse(`line ${decoded.fault.line} is not UTF-8 text; save the file as UTF-8`);
  if (/\r[^\r\n]/.test(decoded.text))
    refuse('it uses CR line endings; save it with LF line endings');
  const errors = new FileErrors(file);
  const lines = readEnvText(decoded.text, {}, errors);
  const [error] = errors.sorted();
  if (error !== undefined) refuse(`line ${error.line} is not a valid NAME=value line; ${quoting}`);
  for (const one of lines) {
    const fault = lineError(one, prefix, lines);
    if (fault !== null) refuse(`line ${one.line} ${fault}`);
  }
  if (lines.length === 0) refuse('it has no NAME=value lines');
  return Object.fromEntries(lines.map(({ name, value }) => [prefix + name, value]));
}

/** Refuses what would store a value that the author did not mean, because nobody can look at the value afterwards. */
function lineError(one: EnvLine, prefix: string, all: readonly EnvLine[]): string | null {
  if (one.value === null) return `is not a valid NAME=value line; ${quoting}`;
  if (envWarnings([one], '').length > 0)
    return `has a value with $ or #; put the value of ${one.name} in single quotes`;
  if (one.value === '')
    return 'has an empty value; remove the line, or store it with `trellis secret put --exact`';
  const first = all.find(({ name }) => name === one.name);
  if (first !== one) return `repeats the name on line ${first?.line}; remove one of them`;
  const fault = secretNameError(prefix + one.name);
  return fault === null ? null : `has an invalid name: it ${fault}`;
}

export function assertValueSize({ length }: Uint8Array): void {
  if (length <= secretBytesMax) return;
  const reason = `the value has ${length} bytes, but the limit is ${secretBytesMax >> 10} kB`;
  throw new ClusterError('INVALID', { reason });
}

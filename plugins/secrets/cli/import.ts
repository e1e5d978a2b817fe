/** Implements `trellis secret import`. */
import { envWarnings, readEnvText } from '../../../crdt/compose/env-text.ts';
import { decodeFile } from '../../../crdt/file/file-text.ts';
import { FileErrors } from '../../../crdt/file/file-tree.ts';
import { callOperation, show } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/cli/spec.ts';
import { readNamed } from '../../../daemon/compose/named-files.ts';
import { ClusterError } from '../../../daemon/errors.ts';

export async function run(run: Run): Promise<number> {
  const { file: given, prefix = '', ...params } = run.params;
  const file = String(given);
  const decoded = decodeFile(file === '-' ? await run.terminal.readInput() : readNamed(file));
  const refuse = (reason: string): never => {
    throw new ClusterError('FILE_INVALID', { file, reason });
  };
  if (!('text' in decoded)) return refuse('it is not UTF-8 text');
  const errors = new FileErrors(file);
  const lines = readEnvText(decoded.text, {}, errors);
  // Only line numbers are reported, because the parser's messages can quote values.
  const [error] = errors.sorted();
  if (error !== undefined) refuse(`line ${error.line} is not a valid NAME=value line`);
  const unclear = lines.find((one) => one.value === null || envWarnings([one], file).length > 0);
  if (unclear !== undefined)
    refuse(
      `line ${unclear.line} has no value, or a value with $ or #: put the value in single quotes`,
    );
  if (lines.length === 0) refuse('it has no NAME=value lines');
  const secrets = Object.fromEntries(
    lines.map(({ name, value }) => [String(prefix) + name, value]),
  );
  show(run, await callOperation(run, { ...params, secrets }));
  return 0;
}

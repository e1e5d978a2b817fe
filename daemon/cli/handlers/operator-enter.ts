/** Implements `trellis operator enter`, which enrolls a new operator with a code. */
import { firstLine, newPassphrase, readTextFile } from '../passphrase.ts';
import type { Run } from '../spec.ts';
import { ClusterError, invalid } from '../../errors.ts';
import { operatorEntered } from '../views/operators.ts';
import { callOperation, show } from '../show.ts';

export async function run(run: Run): Promise<number> {
  const { passphraseFile, codeFile, ...params } = run.params;
  const code = (await readCode(run, codeFile)).trim();
  const passphrase = await newPassphrase(run, passphraseFile);
  const chosen = passphrase === null ? {} : { passphrase };
  show(run, await callOperation(run, { ...params, code, ...chosen }), operatorEntered);
  return 0;
}

/** Reads the enrollment code. It is never a command-line argument, because other users of the machine could read it. */
async function readCode(run: Run, file: unknown): Promise<string> {
  if (typeof file === 'string') {
    const found = firstLine(readTextFile(file).trimStart());
    if (found === '') throw invalid(`${file} does not contain an enrollment code`);
    return found;
  }
  const fromEnv = run.terminal.env['TRELLIS_CODE'];
  if (fromEnv !== undefined && fromEnv !== '') return fromEnv;
  if (run.terminal.isInTty) return run.terminal.askSecret('Enrollment code: ');
  const line = firstLine((await run.terminal.readInput()).toString('utf8').trimStart());
  if (line !== '') return line;
  const reason =
    'no enrollment code on standard input; use --code-file, or run the command in a terminal';
  throw new ClusterError('USAGE', { reason, command: 'operator enter' });
}

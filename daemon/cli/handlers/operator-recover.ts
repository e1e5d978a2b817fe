/** Implements `trellis operator recover`, which creates a new admin using the recovery key. */
import { newPassphrase, readTextFile, recoveryIn } from '../passphrase.ts';
import type { Run } from '../spec.ts';
import { adminRecovered } from '../views/operators.ts';
import { callOperation, show } from '../show.ts';

export async function run(run: Run): Promise<number> {
  const { passphraseFile, keyFile, ...params } = run.params;
  const recovery = recoveryIn(await readRecoveryInput(run, keyFile));
  const passphrase = await newPassphrase(run, passphraseFile, { canAsk: params['check'] !== true });
  const chosen = passphrase === null ? {} : { passphrase };
  show(run, await callOperation(run, { ...params, recovery, ...chosen }), adminRecovered);
  return 0;
}

async function readRecoveryInput(run: Run, file: unknown): Promise<string> {
  if (typeof file === 'string') return readTextFile(file);
  if (run.terminal.isInTty) return run.terminal.askSecret('Recovery key: ');
  return (await run.terminal.readInput()).toString('utf8');
}

/** Implements `trellis operator passwd`, which changes the current operator's passphrase. */
import { knownPassphrase, newPassphrase, passphraseFromFile } from '../passphrase.ts';
import type { Run } from '../spec.ts';
import { passphraseChanged } from '../views/operators.ts';
import { callOperation, show } from '../show.ts';

export async function run(run: Run): Promise<number> {
  const { passphraseFile: _, newPassphraseFile, ...params } = run.params;
  const passphrase = passphraseFromFile(run) ?? (await knownPassphrase(run));
  const next = await newPassphrase(run, newPassphraseFile);
  const chosen = next === null ? {} : { newPassphrase: next };
  show(run, await callOperation(run, { ...params, passphrase, ...chosen }), passphraseChanged);
  return 0;
}

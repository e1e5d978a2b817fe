/** Implements `trellis operator passwd`, which changes the current operator's passphrase. */
import { knownPassphrase, newPassphrase, passphraseFromFile } from '../passphrase.ts';
import { progressHooks, show } from '../show.ts';
import type { Run } from '../spec.ts';

export async function run(run: Run): Promise<number> {
  const { passphraseFile: _, newPassphraseFile, ...params } = run.params;
  const passphrase = passphraseFromFile(run) ?? (await knownPassphrase(run));
  const fromFile = passphraseFromFile({ ...run, params: { passphraseFile: newPassphraseFile } });
  const chosen = fromFile ?? (run.terminal.isInTty ? await newPassphrase(run, null) : null);
  const data = await run.client.call(
    'operator/passwd',
    { ...params, passphrase, ...(chosen === null ? {} : { newPassphrase: chosen }) },
    progressHooks(run),
  );
  await show({ ...run, command: { ...run.command, view: 'operatorPasswd' } }, data);
  return 0;
}

/** Implements `trellis login` and `trellis totp disable`, which ask for the passphrase and, if needed, for a code. */
import { knownPassphrase, passphraseFromFile } from '../passphrase.ts';
import type { Run } from '../../commands/spec.ts';
import { ClusterError, invalid } from '../../base/errors.ts';
import { loggedIn } from '../../commands/views/cluster.ts';
import { callOperation, printAnswer } from '../show.ts';

export async function run(run: Run): Promise<void> {
  const { passphraseFile: _, ...params } = run.params;
  const fromFile = passphraseFromFile(run);
  const isAsked =
    fromFile === null && run.terminal.isInTty && run.command.call === 'operator/login';
  if (isAsked && params['operator'] === undefined) await assertOneOperator(run);
  const passphrase = fromFile ?? (await knownPassphrase(run));
  const answer = await callOperation(run, { ...params, passphrase }).catch(
    async (error: unknown) => {
      if (!(error instanceof ClusterError) || error.code !== 'TOTP_REQUIRED') throw error;
      error.message += ', with --code';
      if (!run.terminal.isInTty) throw error;
      const code = await run.terminal.ask('Code from your authenticator app, or a recovery code: ');
      return await callOperation(run, { ...params, passphrase, code });
    },
  );
  printAnswer(run, answer, run.command.view ?? loggedIn);
}

/** Fails if there are several operators to choose from, so that the user is not prompted for a passphrase in vain. */
async function assertOneOperator(run: Run): Promise<void> {
  const rows = await run.client.call('operator/ls', {}).catch((error: unknown) => {
    // Over HTTPS, a cluster lists its operators only after the login.
    if (error instanceof ClusterError && error.code.endsWith('LOGIN_REQUIRED')) return [];
    throw error;
  });
  const active = rows.filter(({ state }) => state === 'active');
  const names = new Set(active.map(({ name }) => name));
  if (names.size < 2) return;
  const reason = `the cluster has several operators (${[...names].join(', ')}): select one with --operator`;
  throw invalid(reason);
}

/** Implements `trellis login`, which uses an operator's passphrase to unlock their signing key on this host. */
import { knownPassphrase, passphraseFromFile } from '../passphrase.ts';
import type { Run } from '../spec.ts';
import { ClusterError } from '../../errors.ts';
import type { OperatorRow } from '../../operations/operators/operator-answers.ts';
import { loggedIn } from '../views/cluster.ts';
import { callOperation, show } from '../show.ts';

export async function run(run: Run): Promise<number> {
  const { passphraseFile: _, ...params } = run.params;
  const fromFile = passphraseFromFile(run);
  const isAsked = fromFile === null && run.terminal.isInTty;
  if (isAsked && params['operator'] === undefined) await assertOneOperator(run);
  const passphrase = fromFile ?? (await knownPassphrase(run));
  show(run, await callOperation(run, { ...params, passphrase }), loggedIn);
  return 0;
}

/** Fails if there are several operators to choose from, so that the user is not prompted for a passphrase in vain. */
async function assertOneOperator(run: Run): Promise<void> {
  const rows = (await run.client.call('operator/ls', {}).catch((error: unknown) => {
    // Over HTTPS, a cluster lists its operators only after the login.
    if (error instanceof ClusterError && error.code.endsWith('LOGIN_REQUIRED')) return [];
    throw error;
  })) as readonly OperatorRow[];
  const active = rows.filter(({ state }) => state === 'active');
  const names = new Set(active.map(({ name }) => name));
  if (names.size < 2) return;
  const reason = `the cluster has several operators (${[...names].join(', ')}): select one with --operator`;
  throw new ClusterError('INVALID', { reason });
}

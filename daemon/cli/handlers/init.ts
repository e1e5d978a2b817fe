/** Implements `trellis init`, which creates a new cluster. */
import { resolve } from 'node:path';
import { asClusterError, ClusterError } from '../../errors.ts';
import { newPassphrase } from '../passphrase.ts';
import { show, callOperation } from '../show.ts';
import type { Run } from '../spec.ts';
import { clusterCreated } from '../views/cluster.ts';
import { loginLink } from '../views/operators.ts';

export async function run(run: Run): Promise<number> {
  const { passphraseFile, recoveryFile, ...params } = run.params;
  if (params['name'] === undefined) {
    throw new ClusterError('USAGE', { reason: '--name is required', command: 'init' });
  }
  const operator = (params['operator'] as string | undefined) ?? 'admin';
  const prompt = { canAsk: !run.options.isJson, whose: ` for operator ${operator}` };
  const passphrase = await newPassphrase(run, passphraseFile, prompt);
  const created = await callOperation(run, {
    ...params,
    ...(passphrase === null ? {} : { passphrase }),
    // Use an absolute path, because the daemon writes the file and has a different working directory.
    ...(typeof recoveryFile === 'string' ? { recoveryFile: resolve(recoveryFile) } : {}),
  });
  show(run, created, clusterCreated);
  // Print the login link only on a terminal, so that this secret does not end up in a log.
  if (run.terminal.isOutTty && !run.options.isJson) await showLoginLink(run);
  return 0;
}

/** Prints a login link for the web UI. A failure is only a warning, because the cluster has already been created. */
async function showLoginLink(run: Run): Promise<void> {
  try {
    const link = await run.client.call('operator/link', {});
    run.terminal.out('\n');
    show(run, link, loginLink);
  } catch (error) {
    run.terminal.note(
      `could not create a login link for the web UI: ${asClusterError(error).message}`,
    );
  }
}

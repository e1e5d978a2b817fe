/** Implements `trellis init`, which creates a new cluster, empty or from a backup. */
import { resolve } from 'node:path';
import { asClusterError, ClusterError } from '../../base/errors.ts';
import { knownPassphrase, newPassphrase, passphraseFromFile } from '../passphrase.ts';
import { readTextFile, recoveryIn } from '../passphrase.ts';
import { printAnswer, callOperation } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import { clusterCreated } from '../../commands/views/cluster.ts';
import { loginLink } from '../../commands/views/operators.ts';
import type { Params } from '../../commands/client.ts';

export async function run(run: Run): Promise<void> {
  const { passphraseFile: _, keyFile, recoveryFile, restore, ...params } = run.params;
  const usage = (reason: string): Error => new ClusterError('USAGE', { reason, command: 'init' });
  if (restore === undefined && params['name'] === undefined) throw usage('--name is required');
  if (restore === undefined && keyFile !== undefined) throw usage('--key-file requires --restore');
  const created = await callOperation(run, {
    ...params,
    ...(typeof restore === 'string' ? await backupParams(run, restore) : await newAdmin(run)),
    // Use an absolute path, because the daemon writes the file and has a different working directory.
    ...(typeof recoveryFile === 'string' ? { recoveryFile: resolve(recoveryFile) } : {}),
  });
  printAnswer(run, created, clusterCreated);
  // Print the login link only on a terminal, so that this secret does not end up in a log.
  if (run.terminal.isOutTty && !run.options.isJson) await showLoginLink(run);
}

async function newAdmin(run: Run, defaultName = 'admin'): Promise<Params> {
  const operator = (run.params['operator'] as string | undefined) ?? defaultName;
  const prompt = { canAsk: !run.options.isJson, whose: ` for operator ${operator}` };
  const passphrase = await newPassphrase(run, run.params['passphraseFile'], prompt);
  return passphrase === null ? {} : { passphrase };
}

/** Asks for what opens a backup. The prompt for a passphrase accepts the recovery key too. */
async function backupParams(run: Run, file: string): Promise<Params> {
  const restore = resolve(file);
  const { keyFile, operator = 'recovery' } = run.params;
  const key = typeof keyFile === 'string' ? readTextFile(keyFile) : null;
  const text = key ?? passphraseFromFile(run) ?? (await knownPassphrase(run));
  if (key === null && !text.includes('trellis-recovery-')) return { restore, passphrase: text };
  if (key === null && run.params['passphraseFile'] !== undefined) {
    const reason = 'the passphrase file contains a recovery key: pass it with --key-file';
    throw new ClusterError('USAGE', { reason, command: 'init' });
  }
  return { restore, recovery: recoveryIn(text), operator, ...(await newAdmin(run, 'recovery')) };
}

/** Prints a login link for the web UI. A failure is only a warning, because the cluster has already been created. */
async function showLoginLink(run: Run): Promise<void> {
  try {
    const link = await run.client.call('operator/link', {});
    run.terminal.out('\n');
    printAnswer(run, link, loginLink);
  } catch (error) {
    run.terminal.note(
      `could not create a login link for the web UI: ${asClusterError(error).message}`,
    );
  }
}

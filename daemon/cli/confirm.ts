/** Before something is lost: say what, and ask. */
import { ClusterError } from '../errors.ts';
import type { UndoAnswer } from '../operations/history/history-answers.ts';
import type { RollbackAnswer } from '../operations/storage/storage-answers.ts';
import { plainText } from './plain-text.ts';
import type { Run, ToConfirm } from './spec.ts';
import { makeStyle } from './terminal.ts';

/** Returns when it may go on. Throws REFUSED_UNCONFIRMED when the answer is no or nobody can be asked. */
export async function askFirst(run: Run, losses: readonly string[]): Promise<void> {
  if (losses.length === 0 || run.options.isConfirmed) return;
  const action = `\`trellis ${run.command.words.join(' ')}\``;
  for (const line of losses) run.terminal.note(`  ${plainText(line)}`);
  if (!run.terminal.isInTty) {
    throw new ClusterError('REFUSED_UNCONFIRMED', { action, plan: losses });
  }
  const answer = await run.terminal.ask('Go on? [y/N] ');
  if (!/^y(es)?$/i.test(answer.trim())) {
    throw new ClusterError('REFUSED_UNCONFIRMED', { action, plan: losses });
  }
}

/** Of operations that take `dryRun`. */
export interface DryRun {
  readonly plan?: readonly string[];
  /** Of those that plan. */
  readonly planned?: { readonly id: string } | null;
  /** Of a takeover: from which host, as far as is known. */
  readonly from?: string | null;
}

export async function dryRun(run: Run): Promise<DryRun> {
  const params = { ...run.params, dryRun: true };
  return (await run.client.call(run.command.call ?? '', params)) as DryRun;
}

/** Values that would be set back. */
export async function whatRevertChanges(run: Run): Promise<ToConfirm> {
  const { changes = [] } = (await dryRun(run)) as {
    changes?: readonly { field: string; now: string | null; before: string | null }[];
  };
  const lines = changes.map(
    ({ field, now, before }) => `${field}: ${now ?? '(none)'} -> ${before ?? '(none)'}`,
  );
  return { lines };
}

/** Values, what stays as it is, and what the hosts would do; nothing where nothing can be taken back. */
export async function whatUndoChanges(run: Run): Promise<ToConfirm> {
  const answer = (await dryRun(run)) as unknown as UndoAnswer;
  if (answer.changes.length === 0) return { lines: [] };
  const { undoLines } = await import('./views-history.ts');
  return { lines: undoLines(answer, makeStyle(false)), plan: answer.planned?.id };
}

/** For operations that take `dryRun` and answer `{plan: string[]}`. */
export async function whatDryRunSays(run: Run): Promise<ToConfirm> {
  const { plan = [], planned } = await dryRun(run);
  return { lines: plan, plan: planned?.id };
}

/** A time such as `1h` may mean another snapshot by the time that the user has answered. */
export async function whatRollbackReplaces(run: Run): Promise<ToConfirm> {
  const { plan = [], snapshot } = (await dryRun(run)) as RollbackAnswer;
  return { lines: plan, params: { to: snapshot.id } };
}

/** Instances that stop here, storage that nobody else has, and the state that is wiped. */
export async function whatLeaveLoses(run: Run): Promise<ToConfirm> {
  const info = (await run.client.call('cluster/info', {})) as {
    isMember?: boolean;
    clusterName?: string;
    host?: { name?: string };
  };
  // A host that was removed has stopped its work already, and still has the state of the cluster.
  if (info.isMember === false && info.clusterName === undefined) return { lines: [] };
  const { lines: told } = await whatDryRunSays(run);
  if (info.isMember === false)
    return { lines: [...told, 'wipe keys and cluster state of this host'] };
  const hostName = info.host?.name ?? 'this host';
  const rows = (await run.client.call('service/ps', { host: hostName })) as {
    instance: string;
  }[];
  const volumes = (await run.client.call('volume/ls', { host: hostName })) as {
    name: string;
    path: string;
    instance: string;
  }[];
  const stopped = [
    ...rows.map((row) => `stop and remove ${row.instance}`),
    ...volumes.map(
      ({ name, path, instance }) =>
        `leave ${path} of ${instance} with the engine: \`docker volume rm ${name}\` deletes it`,
    ),
  ];
  return { lines: [...stopped, ...told, `wipe keys and cluster state of ${hostName}`] };
}

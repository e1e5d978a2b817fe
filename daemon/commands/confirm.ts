/** Confirmation prompts that list what a destructive command will do before it runs. */
import { olderSeenPlan } from '../../crdt/older-reasons.ts';
import { ClusterError } from '../base/errors.ts';
import { plainText } from './plain-text.ts';
import type { Run, ToConfirm } from './spec.ts';
import { rollbackPreview } from './views/versions.ts';
import { undoLines } from './views/history.ts';
import { callOperation } from '../cli/show.ts';
import type { AnswerTo } from './call.ts';
import type { Params } from './client.ts';
import { makeStyle } from './terminal.ts';

/**
 * Lists the consequences and asks for confirmation. Throws REFUSED_UNCONFIRMED if the user declines or standard input
 * is not a terminal. `flags` are the flags that skip all of the command's prompts, if `--yes` is not enough.
 */
export async function askForConfirmation(
  run: Run,
  losses: readonly string[],
  flags?: string,
): Promise<void> {
  if (losses.length === 0 || run.options.isConfirmed) return;
  const action = `\`trellis ${run.command.words.join(' ')}\``;
  for (const line of losses) run.terminal.note(`  ${plainText(line)}`);
  const answer = run.terminal.isInTty
    ? await run.terminal.ask(`Continue${await placeOf(run)}? [y/N] `)
    : 'no';
  if (!/^y(es)?$/i.test(answer.trim()))
    throw new ClusterError('REFUSED_UNCONFIRMED', {
      action,
      plan: losses,
      ...(flags && { flags }),
      ...(run.terminal.isInTty && { isDeclined: true }),
    });
}

/** Returns ' in ENV' if the command names an environment or the cluster has several. */
async function placeOf({ params, client }: Run): Promise<string> {
  if (typeof params['env'] === 'string') return ` in ${params['env']}`;
  const { env, environments = [] } = await client.call('cluster/info', {});
  return environments.length > 1 ? ` in ${env}` : '';
}

/**
 * Runs `act` with extra parameters that make the operation fail if the plan differs from the one that the user
 * confirmed. `plan` is the confirmed plan's ID, or undefined if no plan was shown.
 */
export async function applyConfirmedPlan<T>(
  plan: string | undefined,
  act: (more: Params) => Promise<T>,
): Promise<T> {
  if (plan === undefined) return await act({});
  try {
    return await act({ seenPlan: plan });
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const { fields, since, seenPlan = olderSeenPlan(since) } = error.details;
    // An older daemon rejects the unknown `seenPlan` parameter before making any change, so it is safe to retry without
    // it.
    const isUnknown = Array.isArray(fields) && fields.includes('seenPlan');
    if (error.code === 'USAGE' && isUnknown) return await act({});
    if (error.code !== 'STALE' || seenPlan !== plan) throw error;
    throw new ClusterError(
      'STALE',
      {
        what: 'the cluster',
        since: 'the plan was shown, so nothing was applied',
        look: '--dry-run',
        override: 'the same command again',
      },
      error,
    );
  }
}

export interface DryRun {
  readonly plan?: readonly string[];
  /** The deployment plan that the operation would carry out, if it creates one. */
  readonly planned?: { readonly id: string } | null;
  /** For a forced takeover of a lease, the host that currently holds the lease, if known. */
  readonly from?: string | null;
}

export async function dryRun<Answer = DryRun>(run: Run): Promise<NoInfer<Answer>> {
  return (await callOperation(run, { ...run.params, dryRun: true }, {})) as Answer;
}

/** Lists the fields that `operator revert` would change, with their current and restored values. */
export async function previewRevert(run: Run): Promise<ToConfirm> {
  const { changes } = await dryRun<AnswerTo<'operator/revert'>>(run);
  const lines = changes.map(
    ({ field, now, before }) => `${field}: ${now ?? '(none)'} -> ${before ?? '(none)'}`,
  );
  return { lines };
}

/**
 * Lists the configuration fields that `history undo` would revert or keep, and the resulting actions on hosts. The list
 * is empty if there is nothing to revert.
 */
export async function previewUndo(run: Run): Promise<ToConfirm> {
  const answer = await dryRun<AnswerTo<'history/undo'>>(run);
  if (answer.changes.length === 0) return { lines: [] };
  return { lines: undoLines(answer, makeStyle(false)), plan: answer.planned?.id };
}

export async function previewRollback(run: Run): Promise<ToConfirm> {
  const answer = await dryRun<AnswerTo<'project/rollback'>>(run);
  return { lines: rollbackPreview(answer, makeStyle(false)), plan: answer.planned?.id };
}

/** Builds the confirmation from a dry run, for operations that accept `dryRun` and return `{plan: string[]}`. */
export async function previewDryRun(run: Run): Promise<ToConfirm> {
  const { plan = [], planned } = await dryRun(run);
  return { lines: plan, plan: planned?.id };
}

/**
 * Lists the consequences of leaving the cluster: instances that stop, storage that exists only on this host, and the
 * state that is deleted.
 */
export async function previewLeave(run: Run): Promise<ToConfirm> {
  const info = await run.client.call('cluster/info', {});
  // Skip the prompt only if the host has no cluster state to delete. A host that was removed from the cluster still has
  // that state, although its services have stopped.
  if (info.isMember === false && info.clusterName === undefined) return { lines: [] };
  const { lines: dryRunLines } = await previewDryRun(run);
  if (info.isMember === false)
    return { lines: [...dryRunLines, 'delete the keys and cluster state of this host'] };
  const hostName = info.host?.name ?? 'this host';
  const volumes = await run.client.call('volume/ls', { host: hostName });
  const kept = volumes.map(
    ({ name, path, instance }) =>
      `keep the volume for ${path} of ${instance} in Docker: run \`docker volume rm ${name}\` to delete it`,
  );
  return {
    lines: [...dryRunLines, ...kept, `delete the keys and cluster state of ${hostName}`],
  };
}

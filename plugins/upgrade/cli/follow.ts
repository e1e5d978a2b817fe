/** Starts an upgrade or a rollback, and follows it, also while this host's own daemon restarts. */
import { resolve } from 'node:path';
import type { UpgradeStatus } from '../answers.ts';
import { observeMsDefault, stallMsDefault } from '../limits.ts';
import { statusView } from './views.ts';
import { Timers } from '../../timers.ts';
import { asClusterError, ClusterError, refuse } from '../../../daemon/base/errors.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { askForConfirmation } from '../../../daemon/commands/confirm.ts';
import { callOperation, progressHooks, printAnswer } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

const pollMs = 500;

export async function run(given: Run): Promise<number> {
  const { detach, timeoutMs = stallMsDefault, to = [], ...rest } = given.params;
  const isUpgrade = given.command.words.length === 1;
  const params = isUpgrade ? { ...rest, to: (to as string[]).map((file) => resolve(file)) } : rest;
  const run = { ...given, params };
  const preview = await callOperation<'upgrade/start'>(run, { ...params, dryRun: true });
  for (const line of preview.warnings) progressHooks(run).onProgress(`${warningMark}${line}`);
  const isStarting = rest['dryRun'] !== true && preview.plan.length > 0;
  if (isStarting) await askForConfirmation(run, preview.plan);
  const answer = isStarting ? await callOperation<'upgrade/start'>(run, params) : preview;
  const exit = answer.warnings.length > 0 ? 1 : 0;
  if (answer.id === null || detach === true) {
    printAnswer(run, answer);
    return exit;
  }
  run.terminal.setInterruptMessage(
    'the hosts continue in the background; see `trellis upgrade status`, or stop them with `trellis upgrade cancel`',
  );
  const observeMs = isUpgrade ? Number(rest['observeMs'] ?? observeMsDefault) : 0;
  const status = await follow(run, answer.id, Number(timeoutMs), observeMs);
  const { summary, todo, state, hosts } = status;
  if (state === 'awaiting-approval')
    throw new ClusterError('CONFLICT', { reason: summary, todo, id: answer.id });
  if (state !== 'done') {
    const reason = todo === null ? summary : `${summary}; ${todo}`;
    throw new ClusterError('COMMAND_FAILED', { command: 'trellis upgrade', reason, hosts });
  }
  printAnswer(run, { ...status, warnings: answer.warnings }, statusView);
  return exit;
}

/** Prints each change of a host's state until the upgrade is no longer running, or has stalled for `stallMs`. */
async function follow(
  run: Run,
  id: string,
  stallMs: number,
  observeMs: number,
): Promise<UpgradeStatus> {
  const printed = new Map<string, string>();
  const started = new Set<string>();
  let deadlineMs = performance.now() + stallMs;
  for (; performance.now() < deadlineMs; await new Timers(systemClock).pause(pollMs)) {
    const status = await currentStatus(run);
    if (status === null) continue;
    if (status.id !== id)
      refuse('a newer request has replaced this one', 'follow it with `trellis upgrade status`');
    for (const { name, target, state, details, build } of status.hosts) {
      const more = state === 'done' ? `running ${build}` : details;
      const line = `${name}: ${state}${more === '' ? '' : `, ${more}`}`;
      if (target === null || state === 'unchanged' || printed.get(name) === line) continue;
      // A daemon that has just restarted has not heard from the hosts that were done before it.
      if (state === 'preparing' && started.has(name)) continue;
      if (state !== 'preparing') started.add(name);
      printed.set(name, line);
      progressHooks(run).onProgress(line);
      deadlineMs = performance.now() + stallMs + (state === 'observing' ? observeMs : 0);
    }
    if (status.state !== 'running') return status;
  }
  throw new ClusterError('TIMED_OUT', {
    what: 'the current step',
    seconds: stallMs / 1_000,
    todo: 'the hosts keep trying; see `trellis upgrade status`, or stop them with `trellis upgrade cancel`',
  });
}

/** Returns null while the daemon is restarting. */
async function currentStatus({ client, params: { env } }: Run): Promise<UpgradeStatus | null> {
  try {
    return await client.call('upgrade/status', { env }, { timeoutMs: 10_000 });
  } catch (error) {
    // A daemon that stops in the middle of a response causes INTERNAL.
    const restarting = ['DAEMON_UNREACHABLE', 'DAEMON_STARTING', 'INTERNAL'];
    if (restarting.includes(asClusterError(error).code)) return null;
    throw error;
  }
}

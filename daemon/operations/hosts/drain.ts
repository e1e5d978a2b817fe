/** `trellis host drain` and `undrain`: move services off a host before maintenance, and allow them back afterward. */
import type { LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { DrainOptions, HostView } from '../../../crdt/model.ts';
import { refuse } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { withMovesCanceled } from '../../plan/moves/canceled-moves.ts';
import { zoneOffset } from '../../base/time-zones.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { findHost } from '../find-host.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { editAndPlan, type RequestedMoves } from '../planning/planning.ts';
import { assertNothingBound } from '../../health/state/host-bound-services.ts';
import { waitForServices } from '../services/waiting.ts';
import { waitMsDefault } from '../../commands/flags.ts';
import { countdown, pollUntil, waitAtMost } from '../until.ts';
import type { DrainAnswer, LeftWork } from '../../answers/host.ts';
import { hostFactOf, hostState, instancesOf } from '../../health/state/host-rows.ts';
import {
  hasNoTarget,
  isProgressing,
  formatRemaining,
  remainingInstances,
  todosOf,
} from '../../health/state/remaining-instances.ts';
import { liveInstances, isInstanceReady } from '../../health/state/live-instances.ts';
import { waitForHost } from './wait.ts';
import { hostCommands } from '../../commands/core/hosts.ts';
import { activeRollouts } from '../../health/services/rollout-progress.ts';
import { serviceStatuses } from '../../health/services/service-rows.ts';
import { refuseSoleCopies, soleCopies } from '../data/sole-copies.ts';
import { copySources } from '../data/copy-survey.ts';
import { reportStep } from '../progress.ts';
import { emptyDynamics, leaseSubjects } from '../../plan/leases/leases.ts';
import { eligibleCandidates } from '../../plan/leases/candidates.ts';
import { settingPut } from '../edit-document.ts';

/** The feature level from which a drain can store options, such as its start time. */
const drainTermsLevel = 5;
/** Drains that finish within this time print no progress. */
const quietMs = 1_000;
/** Stop following a drain that has made no progress for this long. The drain itself continues. */
const stalledMs = 30_000;
const linesMax = 100;

type DrainGiven = ParamsOf<(typeof hostCommands)['host drain']>;

export const drainOperations: readonly Operation[] = [
  handle(hostCommands['host drain'], drain),
  handle(hostCommands['host undrain'], (context, given) => {
    const node = nodeOf(context, given);
    const host = findHost(node, given.host);
    const message = `undrain host ${host.name}`;
    const moves = host.isDrained ? canceledMoves(node, host) : undefined;
    return editAndPlan(
      context,
      { ...given, moves },
      { message, puts: drainPuts(node, host, null) },
    );
  }),
];

/** When a host is undrained, cancels the moves of instances whose replacements on other hosts are not ready yet. */
function canceledMoves(node: NodeApi, { id, name }: HostView): RequestedMoves {
  const serving = new Set(
    liveInstances(node).flatMap(({ host, fact }) =>
      isInstanceReady(fact) ? `${host.id} ${fact.instance}` : [],
    ),
  );
  return {
    reason: `its move was canceled, so it keeps running on ${name}`,
    into: (inputs) =>
      withMovesCanceled(inputs, id, ({ serviceName, slot }, host) =>
        serving.has(`${host} ${serviceName}-${slot}`),
      ),
  };
}

async function drain(context: OperationContext, given: DrainGiven): Promise<DrainAnswer> {
  const node = nodeOf(context, given);
  const host = findHost(node, given.host);
  if (!given.partly) {
    assertNothingBound(node, host);
    refuseWitnessTargets(node, host);
    const copies = await soleCopies(copySources(context), host, { willHandOver: true });
    const served = copies.filter(({ isServedToOthers }) => isServedToOthers);
    refuseSoleCopies(host, served, `trellis host drain ${host.name} --partly`);
  }
  const message = `drain host ${host.name}`;
  const puts = drainPuts(node, host, termsOf(node, host, given, context.clock.wallMs()));
  const leaving = leavingServices(node, host);
  const answer = await editAndPlan(context, given, { message, puts });
  if (given.dryRun) return answer;
  if (given.wait) return { ...answer, left: await waitUntilDrained(context, given, host, leaving) };
  if (!given.follow) return answer;
  return {
    ...answer,
    left: await untilNothingMoves(context, host, given.timeoutMs ?? waitMsDefault),
  };
}

/** The plan counts a witness that has roles as a candidate, but its guard takes no lease, so the drain would never end. */
function refuseWitnessTargets(node: NodeApi, host: HostView): void {
  const inputs = node.planInputs();
  const leaving = leavingServices(node, host);
  for (const subject of leaseSubjects(inputs).values()) {
    const service = subject.services.find(({ name }) => leaving.has(name));
    if (service === undefined) continue;
    const ids = new Set(eligibleCandidates(subject, inputs, emptyDynamics, Infinity));
    const targets = inputs.hosts.filter(({ id }) => id !== host.id && ids.has(id));
    const [first] = targets;
    if (first !== undefined && targets.every(({ meta }) => meta['witness'] === 'true'))
      refuse(
        `${service.name} cannot move, because every other host that could run it is a witness`,
        `run \`trellis host set ${first.name} witness=\` first`,
      );
  }
}

function termsOf(
  node: NodeApi,
  host: HostView,
  { untilBoot, now }: Pick<DrainGiven, 'untilBoot' | 'now'>,
  wallMs: number,
): DrainOptions {
  const boot = untilBoot ? (hostFactOf(node, host)?.bootId ?? '') : '';
  if (untilBoot && (boot === '' || host.liveness !== 'alive'))
    refuse(
      `${host.name} is unreachable, so Trellis cannot detect its next reboot`,
      `drain it without --until-boot, and run \`trellis host undrain ${host.name}\` afterward`,
    );
  // Record the drain's start time only if all hosts support it. Older releases know only whether a host is drained.
  const isKnown = (node.envView().needs ?? firstLevel) >= drainTermsLevel;
  return {
    ...(untilBoot ? { boot } : {}),
    ...(now ? { isNow: true } : {}),
    ...(isKnown ? { sinceMs: sinceOf(node, host) ?? wallMs } : {}),
  };
}

/** Returns the start time of an existing drain, so that repeating the command does not reset it. */
function sinceOf(node: NodeApi, host: HostView): number | null {
  const settings = node.envView().hosts.get(host.id);
  return host.isDrained && settings?.isDrained === true ? (settings.drain?.sinceMs ?? null) : null;
}

/**
 * Builds the field writes that start a drain, or end it if `terms` is null. Options that did not change are not
 * written, because older releases cannot read them.
 */
function drainPuts(
  node: NodeApi,
  { id }: HostView,
  terms: DrainOptions | null,
): readonly LeafPut[] {
  const was = node.envView().hosts.get(id)?.drain ?? {};
  const term = (name: string, before: LeafValue = null, value: LeafValue = null): LeafPut[] =>
    before === value ? [] : [settingPut(['hosts', id, 'drain', name], value)];
  return [
    settingPut(['hosts', id, 'drained'], terms === null ? null : true),
    ...term('boot', was.boot, terms?.boot),
    ...term('now', was.isNow, terms?.isNow),
    ...term('sinceMs', was.sinceMs, terms?.sinceMs),
  ];
}

/** For each service with an instance on a host, whether its last rollout had already failed before the drain. */
type Leaving = ReadonlyMap<string, { readonly hadFailed: boolean }>;

function leavingServices(node: NodeApi, host: HostView): Leaving {
  const rollouts = activeRollouts(node);
  return new Map(
    instancesOf(node, host).instances.map(({ service }) => {
      const state = rollouts.get(service)?.state;
      return [service, { hadFailed: state === 'back' || state === 'halted' }];
    }),
  );
}

/** Waits until the host is drained and the services that left it run elsewhere. Returns the instances that remain. */
async function waitUntilDrained(
  context: OperationContext,
  given: DrainGiven,
  host: HostView,
  leaving: Leaving,
): Promise<readonly LeftWork[]> {
  const leftMs = countdown(context, given.timeoutMs);
  const node = nodeOf(context);
  const remaining = (): readonly LeftWork[] =>
    remainingInstances(node, host, { wallMs: context.clock.wallMs(), offsetOf: zoneOffset });
  const graceMs = [...leaving.keys()].map(
    (name) => node.envView().services.get(name)?.stopGraceMs ?? 0,
  );
  const stoppedMs = context.clock.monotonicMs() + Math.max(0, ...graceMs);
  const isMoving = (): boolean =>
    context.clock.monotonicMs() < stoppedMs || remaining().some(isProgressing);
  await waitForHost(context, { ...given, state: 'drained', isProgressing: isMoving });
  // Wait only for services that are moving to another host. The others just stop, as the plan has already warned.
  const placed = (node.committedPlan()?.plan.placements ?? [])
    .filter((placement) => placement.host !== host.id && leaving.has(placement.serviceName))
    .map(({ serviceName }) => serviceName);
  // `waitForServices` fails for any failed rollout. One from before the drain says nothing about the move.
  const failedEarlier = new Set(placed.filter((name) => leaving.get(name)?.hadFailed === true));
  const services = [...new Set(placed)].filter((name) => !failedEarlier.has(name));
  if (services.length > 0)
    await waitForServices(context, { services, timeoutMs: leftMs(), watchMs: 0 });
  if (failedEarlier.size > 0) await untilHealthy(context, failedEarlier, leftMs());
  const left = remaining();
  // Fail if instances have nowhere to go, because the caller is about to shut the host down and has not agreed to lose
  // them.
  const homeless = left.filter(hasNoTarget);
  if (homeless.length === 0) return left;
  const reason = `${host.name} is drained but not empty: ${formatRemaining(homeless)}`;
  refuse(reason, todosOf(homeless).join('; '));
}

/** Waits until the services have all of their healthy instances, whichever version those run. Throws TIMED_OUT. */
async function untilHealthy(
  context: OperationContext,
  services: ReadonlySet<string>,
  timeoutMs: number | undefined,
): Promise<void> {
  const missing = (): readonly string[] =>
    serviceStatuses(nodeOf(context))
      .filter(({ row }) => services.has(row.name) && row.healthy < row.desired)
      .map(({ row }) => `${row.name} (${row.healthy}/${row.desired} healthy)`);
  await pollUntil(context, {
    timeoutMs,
    check: () => (missing().length === 0 ? true : null),
    timedOut: () => ({
      what: `waiting for ${missing().join(', ')}`,
      todo: 'the host is drained, and the move continues in the background; check `trellis status`',
    }),
  });
}

/** Follows a drain until it finishes, stalls or times out, and returns the instances that remain on the host. */
async function untilNothingMoves(
  context: OperationContext,
  { id }: HostView,
  timeoutMs: number,
): Promise<readonly LeftWork[]> {
  const node = nodeOf(context);
  const beganMs = context.clock.monotonicMs();
  let [reported, reportedMs, lines] = ['', beganMs, 0];
  const check = (): readonly LeftWork[] | null => {
    const host = node.hosts().find((one) => one.id === id);
    if (host === undefined || !['alive', 'suspect'].includes(host.liveness)) return [];
    const time = { wallMs: context.clock.wallMs(), offsetOf: zoneOffset };
    const left = remainingInstances(node, host, time);
    const isDone = hostState(node, host) === 'drained' || left.every(({ stays }) => stays);
    const nowMs = context.clock.monotonicMs();
    const words = `${left.length} remaining on ${host.name}: ${formatRemaining(left)}`;
    if (words !== reported && !isDone && nowMs - beganMs >= quietMs) {
      if (lines++ < linesMax) reportStep(context, words);
      [reported, reportedMs] = [words, nowMs];
    }
    const isStalled = nowMs - reportedMs >= stalledMs && !left.some(isProgressing);
    const isOver = nowMs - beganMs >= timeoutMs || isStalled;
    return isDone || isOver ? left : null;
  };
  // `check` enforces the timeout itself, because it must still return the remaining instances.
  return (await waitAtMost(context, Infinity, check))!;
}

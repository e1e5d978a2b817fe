/**
 * Implements `--wait`: waits until services are running and have stayed up for a while. It fails as soon as a failure
 * is certain, with the reason and the last log lines.
 */
import type { ObjectId } from '../../../crdt/ids.ts';
import { withMore } from '../../../crdt/listed.ts';
import { shortSource } from '../../../crdt/file/edit-message.ts';
import { type HostView, isOnline } from '../../../crdt/model.ts';
import { ClusterError } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { roundedSeconds } from '../../base/format-time.ts';
import type { ProgressCode } from '../../answers/wire.ts';
import { countdown, pollUntil } from '../until.ts';
import { dependentsOf } from './dependents.ts';
import { hostFactOf, instanceRows, instancesOf } from '../../health/state/host-rows.ts';
import { withoutPastRuns } from '../../health/state/job-status.ts';
import { lastLines } from '../logs/last-lines.ts';
import { extraInstances, serviceStatuses } from '../../health/services/service-rows.ts';
import type { ChangeAnswer } from '../../answers/rollout.ts';
import { failsAsBefore } from '../../health/services/rollout-progress.ts';
import { ongoingWork, type ServiceStatus } from '../../health/services/service-status.ts';
import { UnreportedExits } from './unreported-exits.ts';
import { backgroundWork } from '../../health/checks.ts';
import { alertsOfAll, serviceAlertKind } from '../../health/alerts/alert.ts';
import { hasWarning, isServiceHealthy } from '../../answers/health-classes.ts';
import { isStillCreating } from '../../../crdt/older-reasons.ts';
import { waitMsDefault } from '../../commands/flags.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { formatWaiting } from '../../commands/views/format-waiting.ts';
import { waitUntilReachable } from '../../../plugins/sites/operations/reachability.ts';

/** How long services must stay up after they start, unless `--watch` says otherwise. */
export const watchMsDefault = 5_000;
/**
 * How long a failure must last before the wait fails. A host reports its current plan and its instances separately, so
 * a shorter failure may date from before the change.
 */
const certainAfterMs = 500;
/**
 * How long to wait for a host to report its instances after it has received the plan. If no report arrives, nothing has
 * changed on that host.
 */
const factAfterMs = 3_000;
/** How long to ignore alerts at the start of the wait, so that hosts can clear those from before the change. */
const alertAfterMs = 3_000;
/** How long to wait before describing the work that is still in progress. */
const slowAfterMs = 10_000;
/** How long to tolerate a failure that a retry may fix. */
const hopelessAfterMs = 8_000;
/**
 * How long to tolerate crashes of a service with dependencies, because many programs exit until their database is
 * ready.
 */
const dependentAfterMs = 30_000;
/** How long to wait for further failures after the first, so that they are reported together. */
const othersAfterMs = 3_000;
const failuresNamedMax = 3;
const linesMax = 100;

export interface Wait {
  /** The services to wait for, or null for all. */
  readonly services: readonly string[] | null;
  /** The projects whose removed services must stop, besides those of `services`. */
  readonly projects?: readonly string[];
  /** If undefined, the wait lasts as long as the services make progress. */
  readonly timeoutMs: number | undefined;
  /** How long all instances must stay running and healthy. */
  readonly watchMs: number;
  /** Set to check at this interval, and not after every change. */
  readonly everyMs?: number | undefined;
}

/**
 * Waits until every live host has applied the committed plan and the services have run for `watchMs`. Throws
 * SERVICE_FAILED as soon as a service has certainly failed, and TIMED_OUT with what is still pending.
 */
export async function waitForServices(context: OperationContext, wanted: Wait): Promise<void> {
  const node = nodeOf(context);
  const waiting = new Waiting(context, wanted);
  const ends = new UnreportedExits(context, wanted.watchMs);
  const namesNow = (): ReadonlySet<string> =>
    new Set(wanted.services ?? node.envView().services.keys());
  const leftMs = countdown(context, wanted.timeoutMs);
  let isSure = false;
  while (!isSure) {
    const failed = await pollUntil<readonly ServiceStatus[]>(context, {
      timeoutMs: leftMs(),
      everyMs: wanted.everyMs,
      isProgressing: () => waiting.isProgressing,
      check: () => {
        const found = waiting.look();
        return found?.length === 0 && !ends.areOver(namesNow()) ? null : found;
      },
      timedOut: () => waiting.timedOut(),
    });
    if (failed.length > 0) throw await failureOf(context, failed);
    isSure = wanted.watchMs === 0 || !(await ends.discoverExits(namesNow()));
  }
  const own = serviceStatuses(node).filter(
    ({ row }) => wanted.services?.includes(row.name) !== false,
  );
  for (const { row, change } of own) {
    if (hasWarning(row)) context.progress(`${row.cause}: ${row.todo}`);
    if (change?.isHeld === true) context.progress(change.cause ?? '');
  }
  const running = own.flatMap(({ row }) =>
    row.condition === 'running' && row.healthy > 0 ? row.name : [],
  );
  if (wanted.watchMs > 0) await waitUntilReachable(context, running, leftMs() ?? waitMsDefault);
}

/** The state of one `--wait` call between polls: the progress already printed and the failures seen. */
class Waiting {
  readonly #context: OperationContext;
  readonly #node: NodeApi;
  readonly #wanted: Wait;
  readonly #failures: Failures;
  /** When each host was first seen with the new plan. */
  readonly #planSeenMs = new Map<string, number>();
  /** The progress lines already sent, so that none is repeated. */
  readonly #reported = new Set<string>();
  #last: Pick<WaitState, 'missing' | 'work' | 'own'> = { missing: [], work: [], own: [] };
  readonly #beganMs: number;
  /** The services whose rollout had failed when the wait began. They must not hide the result of other rollouts. */
  #failedBefore: readonly string[] | undefined;
  #lastStepMs: number | undefined;
  isProgressing = false;

  constructor(context: OperationContext, wanted: Wait) {
    this.#context = context;
    this.#wanted = wanted;
    this.#beganMs = context.clock.monotonicMs();
    this.#node = nodeOf(context);
    this.#failures = new Failures(this.#node);
  }

  /** Polls once. Returns the failed services, an empty list if all are running, or null if the outcome is still open. */
  look(): readonly ServiceStatus[] | null {
    const seen = readWaitState(this.#node, this.#wanted);
    this.isProgressing = seen.ongoing.length > 0;
    const nowMs = this.#context.clock.monotonicMs();
    // A failed rollout is a failure even if all instances are healthy on the previous version.
    const backOnes = seen.own.filter(({ change }) => change !== undefined && hasGoneWrong(change));
    this.#failedBefore ??= backOnes.map(({ row }) => row.name);
    const fresh = backOnes.filter(({ row }) => this.#failedBefore?.includes(row.name) === false);
    if (fresh.length > 0) return [...new Set([...fresh, ...backOnes])];
    if (backOnes.length > 0 && !this.#isRollingOut(seen, nowMs)) return backOnes;
    for (const { row } of backOnes) this.#report(`an earlier rollout of ${row.name} has failed`);
    this.#reportPending(seen);
    this.#last = seen;
    if (backOnes.length > 0) return null;
    // Ignore alerts at first, because they may be about the previous configuration.
    if (nowMs - this.#beganMs >= alertAfterMs) {
      const blocker = describeBlocker(this.#node, seen.missing, this.#wanted.services);
      if (blocker !== null) this.#report(`still waiting: ${blocker}`);
      for (const words of seen.waits) this.#report(words);
      for (const words of this.#copies()) this.#report(words, 'step');
    }
    for (const words of nowMs - this.#beganMs >= slowAfterMs ? seen.ongoing : [])
      this.#report(words, 'step');
    for (const { name } of seen.onPlan)
      this.#planSeenMs.set(name, this.#planSeenMs.get(name) ?? nowMs);
    const certain = new Set(
      seen.onPlan.filter((host) => this.#isOfNow(host, nowMs)).map(({ name }) => name),
    );
    const settled = seen.own
      .filter(({ judged }) => judged.host === null || certain.has(judged.host))
      .filter((one) => !isOnTrial(one) && !isBeingCorrected(this.#node, one));
    const found = this.#failures.look(settled, nowMs);
    return found.length > 0 || (seen.missing.length === 0 && seen.isSteady) ? found : null;
  }

  /** Whether a rollout is advancing. One that stays paused may be waiting for a failed dependency. */
  #isRollingOut({ own }: WaitState, nowMs: number): boolean {
    if (own.some(({ change }) => change?.state === 'going')) this.#lastStepMs = nowMs;
    return own.some(isChanging) && nowMs - (this.#lastStepMs ?? this.#beganMs) < hopelessAfterMs;
  }

  /** Returns progress lines for long copies of the storage that the services use. */
  #copies(): readonly string[] {
    const { services } = this.#node.envView();
    const used = (this.#wanted.services ?? [...services.keys()]).map(
      (name) => services.get(name)?.follows,
    );
    return backgroundWork(this.#node).flatMap(({ kind, name, summary }) =>
      kind === 'storage' && used.includes(name) ? summary : [],
    );
  }

  #reportPending({ missing, work, isSteady }: WaitState): void {
    // Hosts often switch between busy and idle, so mention them only when no service is pending.
    const named = work.length > 0 ? work : missing.toSorted();
    const isNew = work.some((one) => !this.#last.work.includes(one));
    if (named.length > 0)
      this.#report(`waiting for ${named.join(', ')}`, isNew ? 'step' : 'detail');
    else if (!isSteady) this.#report('checking that the services stay up', 'detail');
  }

  #report(line: string, code?: ProgressCode): void {
    if (this.#reported.has(line) || this.#reported.size >= linesMax) return;
    this.#reported.add(line);
    this.#context.progress(line, undefined, code);
  }

  /**
   * Whether the host has reported its instances since it received the plan. An older report describes the previous
   * configuration.
   */
  #isOfNow(host: HostView, nowMs: number): boolean {
    const forMs = nowMs - (this.#planSeenMs.get(host.name) ?? nowMs);
    return instancesOf(this.#node, host).ageMs <= forMs || forMs >= factAfterMs;
  }

  timedOut(): ClusterError {
    const { missing, own } = this.#last;
    const tried = own.flatMap((one) => [...triedIn(one.change), ...secretWaits(one)]);
    const blocker = describeBlocker(this.#node, missing, this.#wanted.services);
    return new ClusterError('TIMED_OUT', {
      what: `waiting for ${missing.join(', ') || 'services to stay up'}`,
      seconds: roundedSeconds(
        this.#wanted.timeoutMs ?? this.#context.clock.monotonicMs() - this.#beganMs,
      ),
      todo: [
        ...tried.slice(0, failuresNamedMax),
        ...this.#copies(),
        blocker === null
          ? 'the change was saved, and it continues in the background; check `trellis status`'
          : `the change was saved, but is blocked: ${blocker}`,
      ].join('; '),
      missing,
    });
  }
}

/**
 * Describes an alert that blocks the awaited services or their hosts, or returns null. Alerts about other services are
 * ignored.
 */
function describeBlocker(
  node: NodeApi,
  missing: readonly string[],
  services: Wait['services'],
): string | null {
  // An alert about a standby, on a host that does not hold the service's lease, does not block the wait either.
  const isUnrelated = (host: HostView, subject: string): boolean => {
    const { instances } = instancesOf(node, host);
    const one = instances.find(({ instance }) => subject === `${instance} on ${host.name}`);
    if (one !== undefined && services?.includes(one.service) === false) return true;
    return one?.lease != null && node.leaseHolders().get(one.lease)?.host !== host.id;
  };
  const all = alertsOfAll(node);
  if (all.length === 0) return null;
  const pending = serviceStatuses(node).flatMap(({ row: { name, state } }) =>
    state !== 'up' && services?.includes(name) !== false ? name : [],
  );
  const ids = pending.flatMap((name) => [
    `${serviceAlertKind}:${name}`,
    `all-failed:service ${name}`,
    `all-failed:storage ${node.envView().services.get(name)?.follows}`,
  ]);
  const ofWork = all.find(
    ({ alert }) =>
      ids.includes(`${alert.kind}:${alert.subject}`) &&
      (alert.kind === serviceAlertKind || !isStillCreating(alert.text)),
  );
  if (ofWork !== undefined) return ofWork.alert.text;
  const found = all.find(
    ({ host, alert }) =>
      alert.kind === 'host-fault' &&
      alert.holdsUp === true &&
      missing.includes(`host ${host.name}`) &&
      !isUnrelated(host, alert.subject),
  );
  return found === undefined ? null : `${found.alert.text}; ${found.alert.todo}`;
}

interface WaitState {
  readonly missing: string[];
  /** The entries of `missing` that are services or instances, and not hosts. */
  readonly work: readonly string[];
  readonly isSteady: boolean;
  readonly own: readonly ServiceStatus[];
  /** The hosts that have received the committed plan, so that their reports are current. */
  readonly onPlan: readonly HostView[];
  /** Messages that explain why rollouts of the services are paused, or which secrets they are waiting for. */
  readonly waits: readonly string[];
  /** The work in progress that the services need. */
  readonly ongoing: readonly string[];
}

function readWaitState(node: NodeApi, wanted: Wait): WaitState {
  const { services, watchMs } = wanted;
  const all = serviceStatuses(node).map(withoutPastRuns);
  const own = all.filter(({ row }) => services === null || services.includes(row.name));
  const alive = node.hosts().filter(isOnline);
  const onPlan = alive.filter((host) => hasPlan(node, host));
  const behind = alive.filter((host) => !onPlan.includes(host)).map(({ name }) => name);
  // A host that is busy because it keeps retrying or is replacing another service does not block this wait.
  const others = all.filter(
    (one) => !own.includes(one) && (!isServiceHealthy(one.row) || isChanging(one)),
  );
  const unhealthy = new Set(others.map(({ judged }) => judged.host));
  const known = new Set(all.map(({ row }) => row.name));
  const foreign = removedByOthers(node, wanted);
  const unrelated = new Set(all.filter((one) => !own.includes(one)).map(({ row }) => row.name));
  const right = new Set(own.filter(({ row }) => isServiceHealthy(row)).map(({ row }) => row.name));
  // Retries do not matter for services that are not being waited for, or that already run as desired.
  const isNeedlessRetry = ({ service, state }: InstanceFact): boolean =>
    (unrelated.has(service) && ['waiting', 'pulling', 'failed'].includes(state)) ||
    (right.has(service) && state === 'failed') ||
    foreign.has(service);
  // If the caller did not ask to monitor the services after they start (`watchMs` is 0), wait only for the hosts that
  // run them, not for standby hosts.
  const holders = new Set(own.map(({ judged }) => judged.host));
  const busy = alive
    .filter((host) => hostFactOf(node, host)?.isBusy === true && !unhealthy.has(host.name))
    .filter((host) => watchMs > 0 || holders.has(host.name))
    .filter((host) => !instancesOf(node, host).instances.some(isNeedlessRetry))
    .map(({ name }) => name);
  const late = [...new Set([...behind, ...busy])].map((name) => `host ${name}`);
  // Do not wait for a service that crashed earlier but is running now, even though it has not yet run long enough to
  // count as stable.
  const lacking = own
    .filter((one) => (!isServiceHealthy(one.row) && one.steadyMs === 0) || isChanging(one))
    .filter((one) => !isHeld(one))
    .map(describePending);
  // Also wait for instances that were scaled down or removed from the file to stop.
  const extra = extraInstances(node)
    .filter(({ service }) => own.some(({ row }) => row.name === service) || !known.has(service))
    .filter(({ service }) => !foreign.has(service))
    .map(({ instance, host }) => `${instance} on ${host} to stop`);
  return {
    missing: [...lacking, ...extra, ...late],
    work: [...lacking, ...extra],
    isSteady: own.every((one) => !one.row.enabled || one.steadyMs >= watchMs || isHeld(one)),
    own,
    onPlan,
    ongoing: [...workFor(node, own, all), ...extra.map((words) => `waiting for ${words}`)],
    waits: [
      ...own.flatMap(({ change }) => (change?.state === 'waiting' ? (change.cause ?? []) : [])),
      ...own.flatMap(secretWaits),
    ],
  };
}

/** Returns the names of the removed services that still have containers, and were of projects that the wait is not about. */
function removedByOthers(node: NodeApi, { services, projects = [] }: Wait): ReadonlySet<string> {
  const [view, reader] = [node.envView(), node.reader(envDoc(node))];
  const own = [
    ...(services ?? []).flatMap((name) => view.services.get(name)?.source ?? []),
    ...projects,
  ];
  if (services === null || own.length === 0) return new Set();
  const isOthers = ({ service, serviceId }: InstanceFact): boolean => {
    const source = view.services.has(service)
      ? null
      : reader.leaf(serviceId as ObjectId, '/source');
    return (
      typeof source === 'string' && own.every((one) => ![one, shortSource(one)].includes(source))
    );
  };
  const instances = node.hosts().flatMap((host) => instancesOf(node, host).instances);
  return new Set(instances.filter(isOthers).map(({ service }) => service));
}

/** Describes the work in progress of the given services, and of the dependencies and jobs that they wait for. */
function workFor(
  node: NodeApi,
  own: readonly ServiceStatus[],
  all: readonly ServiceStatus[],
): readonly string[] {
  const { services } = node.envView();
  const names = new Set(own.map(({ row }) => row.name));
  const jobs = new Set<string>();
  for (const name of names) {
    const { waitFor = {}, dependsOn = [], run } = services.get(name) ?? {};
    if (run === 'once') jobs.add(name);
    for (const { service } of dependsOn) names.add(service);
    for (const [other, condition] of Object.entries(waitFor)) {
      names.add(other);
      if (condition === 'done') jobs.add(other);
    }
  }
  return all
    .filter(({ row }) => names.has(row.name))
    .flatMap((one) => {
      const { name, running, condition } = one.row;
      const isJobRunning =
        jobs.has(name) && running > 0 && condition !== 'done' && condition !== 'failing';
      return isJobRunning ? `the job ${name} is still running` : ongoingWork(one);
    });
}

/** Whether the host has the committed plan. Otherwise its instance status is out of date. */
function hasPlan(node: NodeApi, host: HostView): boolean {
  const committed = node.committedPlan();
  const fact = hostFactOf(node, host);
  return committed === null || fact === null || fact.plan === committed.pointerHash;
}

function hasGoneWrong({ state }: Pick<ChangeAnswer, 'state'>): boolean {
  return state === 'back' || state === 'halted';
}

/**
 * Whether a failing instance is still being monitored by its rollout. The rollout has its own timeout for deciding that
 * the new version failed, so the wait leaves the decision to it.
 */
function isOnTrial({ judged, change }: ServiceStatus): boolean {
  const isTried = change?.slots.some(
    ({ state, host }) => state === 'replacing' && host === judged.host,
  );
  return isTried === true && (judged.state === 'unhealthy' || judged.isTrying === true);
}

/** Whether the failing instances run the previous version, which the rollout is about to replace. */
function isBeingCorrected(node: NodeApi, status: ServiceStatus): boolean {
  const { row, judged } = status;
  if (judged.host === null || !isChanging(status) || isHeld(status)) return false;
  return failsAsBefore(node, row.name, judged.host);
}

/** Uses the rollout's explanation for a failed rollout, which is more useful than the exit status of one instance. */
function withCauseOfChange(status: ServiceStatus): ServiceStatus {
  const { row, change } = status;
  if (change === undefined || !hasGoneWrong(change)) return status;
  return { ...status, row: { ...row, cause: change.cause, todo: change.todo } };
}

function triedIn(change: ChangeAnswer | undefined): readonly string[] {
  return (change?.slots ?? []).flatMap(({ instance, host, state, why }) =>
    state === 'replacing' && why !== null ? `${instance} on ${host}: ${why}` : [],
  );
}

function secretWaits({ row }: ServiceStatus): readonly string[] {
  return row.condition === 'waiting-secrets' ? [`${row.cause}; ${row.todo}`] : [];
}

/** Whether the rollout is paused on purpose, which may take longer than a command should wait. */
function isHeld({ change }: ServiceStatus): boolean {
  return change?.isHeld === true;
}

/** Whether the rollout is unfinished and could still be rolled back. */
function isChanging({ change }: ServiceStatus): boolean {
  return change?.state === 'going' || change?.state === 'waiting';
}

function describePending(status: ServiceStatus): string {
  const { row, change } = status;
  const { name, running, healthy, desired } = row;
  if (desired === 0) return `${name} to stop`;
  if (change !== undefined && isChanging(status)) {
    const there = change.slots.filter(({ state }) => state === 'there');
    return `${name} (${there.length}/${change.slots.length} replaced)`;
  }
  if (row.condition === 'waiting-secrets') return `${name} (needs secrets)`;
  const counts = `${name} (${Math.min(healthy, desired)}/${desired} healthy)`;
  return running >= desired && row.condition === 'failing' ? `${name} to stay up` : counts;
}

class Failures {
  readonly #sinceMs = new Map<string, number>();
  /** When the first service had failed for long enough to end the wait, or null if none has. */
  #certainMs: number | null = null;
  readonly #node: NodeApi;

  constructor(node: NodeApi) {
    this.#node = node;
  }

  /**
   * Returns all failing services, starting with those that have definitely failed. Returns none until at least one has
   * definitely failed and the others have had time to fail too.
   */
  look(statuses: readonly ServiceStatus[], nowMs: number): readonly ServiceStatus[] {
    const failing = statuses.filter((status) => this.#isFailing(status, nowMs));
    const starting = statuses.flatMap((one) => (ongoingWork(one).length > 0 ? one.row.name : []));
    const certain = failing.filter((status) => this.#isCertain(status, starting, nowMs));
    if (certain.length === 0) return [];
    this.#certainMs ??= nowMs;
    const isOpen = statuses.some((one) => !failing.includes(one) && !isServiceHealthy(one.row));
    if (isOpen && nowMs - this.#certainMs < othersAfterMs) return [];
    return [...certain, ...failing.filter((one) => !certain.includes(one))];
  }

  #isFailing({ row, judged }: ServiceStatus, nowMs: number): boolean {
    // Between two retries, a failing service looks as if it is starting, so do not reset the time for which it has been
    // failing.
    if (judged.state === 'starting' || judged.isUp === true) return false;
    if (judged.isLasting === false) {
      this.#sinceMs.delete(row.name);
      return false;
    }
    if (!this.#sinceMs.has(row.name)) this.#sinceMs.set(row.name, nowMs);
    return true;
  }

  /** The time for which a service may crash begins once its dependencies are no longer `starting`. */
  #isCertain({ row, judged }: ServiceStatus, starting: readonly string[], nowMs: number): boolean {
    const afterMs = judged.isLasting === true ? certainAfterMs : hopelessAfterMs;
    const { waitFor = {} } = this.#node.envView().services.get(row.name) ?? {};
    const isEarly = judged.isTrying === true && Object.keys(waitFor).length > 0;
    if (isEarly && starting.some((name) => Object.hasOwn(waitFor, name)))
      this.#sinceMs.set(row.name, nowMs);
    const sinceMs = this.#sinceMs.get(row.name) ?? nowMs;
    return nowMs - sinceMs >= (isEarly ? dependentAfterMs : afterMs);
  }
}

async function failureOf(
  context: OperationContext,
  statuses: readonly ServiceStatus[],
): Promise<ClusterError> {
  const failed = statuses.map(withCauseOfChange);
  const [first] = failed;
  const isAlone = failed.length === 1;
  const causes = failed.map(({ row: { name, cause, todo } }) => {
    const words = cause ?? `${name} is not running`;
    return isAlone || todo === null ? words : `${words} (${todo})`;
  });
  const node = nodeOf(context);
  const names = failed.map(({ row }) => row.name);
  const waiting = dependentsOf(node.envView().services.values(), names);
  const instance = instanceRows(node, { service: first?.row.name }).find(
    ({ cause }) => cause !== null && cause === statuses[0]?.row.cause,
  );
  return new ClusterError('SERVICE_FAILED', {
    services: names,
    ...(statuses.every(({ judged }) => judged.awaits !== undefined) && { isTemporary: true }),
    reason: [...withMore(causes, failuresNamedMax), ...formatWaiting(waiting)].join('; '),
    todo: (isAlone ? first?.row.todo : null) ?? 'run `trellis status` for details',
    waiting,
    failures: failed.map(({ row: { name, cause, todo } }) => ({ service: name, cause, todo })),
    // Omit the logs of a container that is about to be replaced, because they do not explain why the new one cannot
    // start.
    output: instance === undefined || instance.isDue ? [] : await lastLines(context, instance),
  });
}

/**
 * Waiting until what is desired runs, and has gone on running for a while. It ends as soon as it is certain that it will not,
 * with the reason and the last lines that the program has written.
 */
import { storageProgress } from '../../alerts/storage.ts';
import { withMore } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { alertsOfAll } from '../../alerts/watch.ts';
import { ClusterError } from '../../errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { reportedInstances } from '../../plan/reported.ts';
import { nodeOf } from '../member-access.ts';
import { roundedSeconds } from '../time-words.ts';
import { until } from '../until.ts';
import { dependentsOf, waitingWords } from './dependents.ts';
import { hostFactOf, instanceRows, instancesOf } from '../hosts/host-rows.ts';
import { withoutPastRuns } from '../jobs/job-standing.ts';
import { lastLines } from '../logs/last-lines.ts';
import type { OperationContext } from '../operation.ts';
import { extraInstances, serviceStandings } from './service-rows.ts';
import type { ChangeAnswer } from './change-answers.ts';
import { failsAsBefore } from './change-progress.ts';
import type { ServiceStanding } from './service-standing.ts';
import { UntoldEnds } from './untold-ends.ts';
import { isRemarkable, isServiceRight } from './work-state.ts';

/** Facts of a host and of its instances come one after the other: what is told for less may be of before the change. */
const certainAfterMs = 500;
/** A busy host tells later how its instances do; one that says nothing new for so long has nothing to add. */
const factAfterMs = 3_000;
/** Hosts look every second for what needs a person, and clear what is over. */
const alertAfterMs = 3_000;
/** A start that another try may mend has been tried again by then. */
const hopelessAfterMs = 8_000;
/** Many programs end until their database answers. */
const dependentAfterMs = 30_000;
/** Further failures show soon after the first: all of them are told at once. */
const othersAfterMs = 3_000;
const failuresNamedMax = 3;
/** Told to one caller. */
const linesMax = 100;

export interface Wait {
  /** Null: all. */
  readonly services: readonly string[] | null;
  readonly timeoutMs: number;
  /** All of it must have run, without an end and healthily, for so long. */
  readonly watchMs: number;
}

/**
 * Every host that is not dead has taken up the committed plan, and the named services have run for `watchMs`. Throws
 * SERVICE_FAILED as soon as one will not run, and TIMED_OUT with what is missing.
 */
export async function waitForServices(context: OperationContext, wanted: Wait): Promise<void> {
  const node = nodeOf(context);
  const waiting = new Waiting(context, wanted);
  const ends = new UntoldEnds(context, wanted.watchMs);
  const namesNow = (): ReadonlySet<string> =>
    new Set(wanted.services ?? node.envView().services.keys());
  const endMs = context.clock.monotonicMs() + wanted.timeoutMs;
  let isSure = false;
  while (!isSure) {
    const failed = await until<readonly ServiceStanding[]>(context, {
      timeoutMs: Math.max(1, endMs - context.clock.monotonicMs()),
      check: () => {
        const found = waiting.look();
        return found?.length === 0 && !ends.areOver(namesNow()) ? null : found;
      },
      timedOut: () => waiting.timedOut(),
    });
    if (failed.length > 0) throw await failureOf(context, failed);
    isSure = wanted.watchMs === 0 || !(await ends.haveCome(namesNow()));
  }
  for (const { row, change } of serviceStandings(node)) {
    if (wanted.services?.includes(row.name) === false) continue;
    if (isRemarkable(row)) context.progress(`${row.cause}: ${row.todo}`);
    if (change?.isHeld === true) context.progress(change.cause ?? '');
  }
}

/** One caller's wait: remembers from look to look what was told and which services had failed. */
class Waiting {
  readonly #context: OperationContext;
  readonly #node: NodeApi;
  readonly #wanted: Wait;
  readonly #failures: Failures;
  /** When each host was first seen to have the plan. */
  readonly #planSeenMs = new Map<string, number>();
  /** Lines that the caller has read: what comes and goes is told once. */
  readonly #said = new Set<string>();
  #missing: readonly string[] = [];
  /** Reasons of new instances that do not serve yet. */
  #tried: readonly string[] = [];
  readonly #beganMs: number;

  constructor(context: OperationContext, wanted: Wait) {
    this.#context = context;
    this.#wanted = wanted;
    this.#beganMs = context.clock.monotonicMs();
    const node = nodeOf(context);
    this.#node = node;
    this.#failures = new Failures((name) => {
      const { waitFor = {} } = node.envView().services.get(name) ?? {};
      return Object.keys(waitFor).length > 0;
    });
  }

  /** All that has failed, none where all of it runs; null: neither is certain yet. */
  look(): readonly ServiceStanding[] | null {
    const seen = look(this.#node, this.#wanted);
    // The plan says so: all instances may run well, as the version before.
    const backOnes = seen.own.filter(({ change }) => change !== undefined && hasGoneWrong(change));
    if (backOnes.length > 0) return backOnes;
    this.#tried = seen.own.flatMap(({ change }) => triedIn(change));
    this.#missing = seen.missing;
    // Hosts are busy and done by turns, which is news only while nothing else is waited for.
    const work = seen.missing.filter((one) => !one.startsWith('host '));
    const named = work.length > 0 ? work : seen.missing.toSorted();
    if (named.length > 0) this.#tell(`waiting for ${named.join(', ')}`);
    const nowMs = this.#context.clock.monotonicMs();
    // Alerts that were there before may be about what was wanted before.
    const isNews = nowMs - this.#beganMs >= alertAfterMs;
    const hindrance = isNews ? whatHinders(this.#node, seen.missing, this.#wanted.services) : null;
    if (hindrance !== null) this.#tell(`it ${hindrance}`);
    for (const words of isNews ? [...seen.waits, ...this.#copies()] : []) this.#tell(words);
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

  /** Long copies of the storage that the awaited services use. */
  #copies(): readonly string[] {
    const { services } = this.#node.envView();
    const used = (this.#wanted.services ?? [...services.keys()]).map(
      (name) => services.get(name)?.follows,
    );
    return storageProgress(this.#node).flatMap(({ name, summary }) =>
      used.includes(name) ? summary : [],
    );
  }

  #tell(line: string): void {
    if (this.#said.has(line) || this.#said.size >= linesMax) return;
    this.#said.add(line);
    this.#context.progress(line);
  }

  /** True when the host has reported its instances since it got the plan: an older report is about other work. */
  #isOfNow(host: HostView, nowMs: number): boolean {
    const forMs = nowMs - (this.#planSeenMs.get(host.name) ?? nowMs);
    return instancesOf(this.#node, host).ageMs <= forMs || forMs >= factAfterMs;
  }

  timedOut(): ClusterError {
    const missing = this.#missing;
    const hindrance = whatHinders(this.#node, missing, this.#wanted.services);
    return new ClusterError('TIMED_OUT', {
      what: `waiting for ${missing.join(', ') || 'services to run on without an end'}`,
      seconds: roundedSeconds(this.#wanted.timeoutMs),
      todo: [
        ...this.#tried.slice(0, failuresNamedMax),
        ...this.#copies(),
        `the change is made, and ${hindrance ?? 'it goes on by itself; look with `trellis status`'}`,
      ].join('; '),
      missing,
    });
  }
}

/**
 * A fault of work that is waited for, or one with which its host is not done, and which somebody has to mend; null: none is known. What
 * another service lacks is none, nor is what its host only tells of.
 */
function whatHinders(
  node: NodeApi,
  missing: readonly string[],
  services: Wait['services'],
): string | null {
  const isOfOther = (host: HostView, subject: string): boolean =>
    reportedInstances(node.fact('docker', host.node)?.value).some(
      ({ instance, service }) =>
        subject === `${instance} on ${host.name}` && services?.includes(service) === false,
    );
  const all = alertsOfAll(node);
  const untaken = untakenWork(node, missing);
  const ofWork = all.find(
    ({ alert: { kind, subject } }) => kind === 'all-failed' && untaken.has(subject),
  );
  if (ofWork !== undefined) return `waits for this: ${ofWork.alert.text}`;
  const found = all.find(
    ({ host, alert }) =>
      alert.kind === 'host-fault' &&
      alert.holdsUp === true &&
      missing.includes(`host ${host.name}`) &&
      !isOfOther(host, alert.subject) &&
      !isElsewhere(node, host, alert.subject),
  );
  if (found === undefined) return null;
  const { host, alert } = found;
  const isNamed = [' ', ': '].some((end) => alert.text.startsWith(`${host.name}${end}`));
  const text = isNamed ? alert.text : `${host.name}: ${alert.text}`;
  return `waits for this: ${text}; ${alert.todo}`;
}

/** About an instance that is only made ready there: its lease is held by another host, or may yet be. Nobody waits for that. */
function isElsewhere(node: NodeApi, host: HostView, subject: string): boolean {
  const lease = reportedInstances(node.fact('docker', host.node)?.value).find(
    ({ instance }) => subject === `${instance} on ${host.name}`,
  )?.lease;
  return lease != null && node.leaseHolders().get(lease)?.host !== host.id;
}

/** Titles of the leases under which what is missing would run. */
function untakenWork(node: NodeApi, missing: readonly string[]): ReadonlySet<string> {
  const services = [...node.envView().services.values()].filter(({ name }) =>
    missing.some((one) => one.startsWith(`${name} (`)),
  );
  return new Set(
    services.map(({ name, follows }) =>
      follows === undefined ? `service ${name}` : `storage ${follows}`,
    ),
  );
}

interface Look {
  readonly missing: string[];
  readonly isSteady: boolean;
  readonly own: readonly ServiceStanding[];
  /** Hosts that have taken up the plan: what they say from then on is of now. */
  readonly onPlan: readonly HostView[];
  /** Reasons why changes of the services wait, in sentences. */
  readonly waits: readonly string[];
}

function look(node: NodeApi, { services, watchMs }: Wait): Look {
  const all = serviceStandings(node).map(withoutPastRuns);
  const own = all.filter(({ row }) => services === null || services.includes(row.name));
  const alive = node
    .hosts()
    .filter(({ liveness }) => liveness === 'alive' || liveness === 'suspect');
  const onPlan = alive.filter((host) => hasPlan(node, host));
  const behind = alive.filter((host) => !onPlan.includes(host)).map(({ name }) => name);
  // A host that goes on trying to start something else is done with this.
  const others = all.filter((one) => !own.includes(one) && !isServiceRight(one.row));
  const troubled = new Set(others.map(({ judged }) => judged.host));
  const strange = new Set(all.filter((one) => !own.includes(one)).map(({ row }) => row.name));
  const right = new Set(own.filter(({ row }) => isServiceRight(row)).map(({ row }) => row.name));
  // Without a time to watch for, only hosts that run the services count, not those that get ready to take over.
  const holders = new Set(own.map(({ judged }) => judged.host));
  const busy = alive
    .filter((host) => hostFactOf(node, host)?.isBusy === true && !troubled.has(host.name))
    .filter((host) => watchMs > 0 || holders.has(host.name))
    .filter((host) => !isTrying(node, host, strange, right))
    .map(({ name }) => name);
  const late = [...new Set([...behind, ...busy])].map((name) => `host ${name}`);
  // A program that has kept ending and runs now need not outlive all that it did before.
  const lacking = own
    .filter((one) => (!isServiceRight(one.row) && one.steadyMs === 0) || isChanging(one))
    .filter((one) => !isHeld(one))
    .map(whatLacks);
  // An instance that was scaled down or taken out of the file has not gone as long as it runs.
  const known = new Set(all.map(({ row }) => row.name));
  const extra = extraInstances(node)
    .filter(({ service }) => own.some(({ row }) => row.name === service) || !known.has(service))
    .map(({ instance, host }) => `${instance} on ${host} to stop`);
  return {
    missing: [...lacking, ...extra, ...late],
    isSteady: own.every((one) => !one.row.enabled || one.steadyMs >= watchMs || isHeld(one)),
    own,
    onPlan,
    waits: own.flatMap(({ change }) => (change?.state === 'waiting' ? (change.cause ?? []) : [])),
  };
}

/**
 * Every host that may take a lease makes the containers of it ready, and tries for as long as one cannot be made. `strange`: services
 * that nobody waits for; `right`: those that run as wanted, wherever else they cannot.
 */
function isTrying(
  node: NodeApi,
  host: HostView,
  strange: ReadonlySet<string>,
  right: ReadonlySet<string>,
): boolean {
  return reportedInstances(node.fact('docker', host.node)?.value).some(
    ({ service, state }) =>
      (strange.has(service) && ['waiting', 'pulling', 'failed'].includes(state)) ||
      (right.has(service) && state === 'failed'),
  );
}

/** A host that has another plan than the committed one would report the instances of yesterday. */
function hasPlan(node: NodeApi, host: HostView): boolean {
  const committed = node.committedPlan();
  const fact = hostFactOf(node, host);
  return committed === null || fact === null || fact.plan === committed.pointerHash;
}

function hasGoneWrong({ state }: Pick<ChangeAnswer, 'state'>): boolean {
  return state === 'back' || state === 'halted';
}

/** The host that tries a new version says within its time whether that serves, and the plan then says what follows. */
function isOnTrial({ judged, change }: ServiceStanding): boolean {
  const isTried = change?.slots.some(
    ({ state, host }) => state === 'replacing' && host === judged.host,
  );
  return isTried === true && (judged.state === 'unhealthy' || judged.isTrying === true);
}

/** The failure is that of the version before, which the change is about to replace. */
function isBeingCorrected(node: NodeApi, standing: ServiceStanding): boolean {
  const { row, judged } = standing;
  if (judged.host === null || !isChanging(standing) || isHeld(standing)) return false;
  return failsAsBefore(node, row.name, judged.host);
}

/** The change says why it failed and what follows; an instance on its way back says only how it has ended. */
function withCauseOfChange(standing: ServiceStanding): ServiceStanding {
  const { row, change } = standing;
  if (change === undefined || !hasGoneWrong(change)) return standing;
  return { ...standing, row: { ...row, cause: change.cause, todo: change.todo } };
}

function triedIn(change: ChangeAnswer | undefined): readonly string[] {
  return (change?.slots ?? []).flatMap(({ instance, host, state, why }) =>
    state === 'replacing' && why !== null ? `${instance} on ${host}: ${why}` : [],
  );
}

/** The change waits because operators want it so: for longer than anybody waits for a command. */
function isHeld({ change }: ServiceStanding): boolean {
  return change?.isHeld === true;
}

/** However well its instances run, the change may still go back. */
function isChanging({ change }: ServiceStanding): boolean {
  return change?.state === 'going' || change?.state === 'waiting';
}

function whatLacks(standing: ServiceStanding): string {
  const { row, change } = standing;
  const { name, running, healthy, desired } = row;
  if (desired === 0) return `${name} to stop`;
  if (change !== undefined && isChanging(standing)) {
    const there = change.slots.filter(({ state }) => state === 'there');
    return `${name} (${there.length}/${change.slots.length} replaced)`;
  }
  const counts = `${name} (${Math.min(healthy, desired)}/${desired} healthy)`;
  return running >= desired && row.condition === 'failing' ? `${name} to stay up` : counts;
}

/** Since when each service is known to fail, and whether that is final. */
class Failures {
  readonly #sinceMs = new Map<string, number>();
  /** When the first one was certain; null: none has been. */
  #certainMs: number | null = null;
  readonly #needsOthers: (service: string) => boolean;

  constructor(needsOthers: (service: string) => boolean) {
    this.#needsOthers = needsOthers;
  }

  /** Nothing, until one is certain and the others had their time; then all that fail, the certain ones first. */
  look(standings: readonly ServiceStanding[], nowMs: number): readonly ServiceStanding[] {
    const failing = standings.filter((standing) => this.#isFailing(standing, nowMs));
    const certain = failing.filter((standing) => this.#isCertain(standing, nowMs));
    if (certain.length === 0) return [];
    this.#certainMs ??= nowMs;
    const isOpen = standings.some((one) => !failing.includes(one) && !isServiceRight(one.row));
    if (isOpen && nowMs - this.#certainMs < othersAfterMs) return [];
    return [...certain, ...failing.filter((one) => !certain.includes(one))];
  }

  #isFailing({ row, judged }: ServiceStanding, nowMs: number): boolean {
    // Between two tries it looks as if it was only about to start.
    if (judged.state === 'starting' || judged.isUp === true) return false;
    if (judged.isLasting === false) {
      this.#sinceMs.delete(row.name);
      return false;
    }
    if (!this.#sinceMs.has(row.name)) this.#sinceMs.set(row.name, nowMs);
    return true;
  }

  #isCertain({ row, judged }: ServiceStanding, nowMs: number): boolean {
    const afterMs = judged.isLasting === true ? certainAfterMs : hopelessAfterMs;
    const isEarly = judged.isTrying === true && this.#needsOthers(row.name);
    const sinceMs = this.#sinceMs.get(row.name) ?? nowMs;
    return nowMs - sinceMs >= (isEarly ? dependentAfterMs : afterMs);
  }
}

async function failureOf(
  context: OperationContext,
  standings: readonly ServiceStanding[],
): Promise<ClusterError> {
  const failed = standings.map(withCauseOfChange);
  const [first] = failed;
  const isAlone = failed.length === 1;
  const causes = failed.map(({ row: { name, cause, todo } }) => {
    const words = cause ?? `${name} does not run`;
    return isAlone || todo === null ? words : `${words} (${todo})`;
  });
  const node = nodeOf(context);
  const names = failed.map(({ row }) => row.name);
  const waiting = dependentsOf(node.envView().services.values(), names);
  const instance = instanceRows(node, { service: first?.row.name }).find(
    ({ cause }) => cause !== null && cause === standings[0]?.row.cause,
  );
  return new ClusterError('SERVICE_FAILED', {
    services: names,
    reason: [...withMore(causes, failuresNamedMax), ...waitingWords(waiting)].join('; '),
    todo: (isAlone ? first?.row.todo : null) ?? 'look at `trellis status`',
    waiting,
    failures: failed.map(({ row: { name, cause, todo } }) => ({ service: name, cause, todo })),
    // A container that is due to be replaced is left out: its output says nothing about why the new one cannot start.
    output: instance === undefined || instance.isDue ? [] : await lastLines(context, instance),
  });
}

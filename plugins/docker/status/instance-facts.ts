/**
 * Builds the status that this host publishes for each of its instances, from the desired state, the observed state and
 * recent results. No side effects.
 */
import type {
  InstanceExit,
  InstanceFact,
  KernelProblem,
} from '../../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredView } from '../../api.ts';
import type { ContainerSpecs } from '../containers/container-specs.ts';
import { replacementRoleOf, servingNameOf } from '../network/address-keys.ts';
import type { InstanceProgress } from './progress-tracker.ts';
import { label } from '../labels.ts';
import { portsToServe } from './listeners.ts';
import { summarizeOutput, type ContainerState } from '../containers/container-state.ts';
import type { Reason } from '../../../crdt/reason.ts';
import { reasonFields } from '../../../crdt/facts/instance-reason.ts';
import type { Containers } from '../containers/containers.ts';
import type { HealthTargets } from './health-targets.ts';
import type { MountedFiles } from '../volumes/mounted-files.ts';
import { specKeyOf } from '../volumes/reloads.ts';
import type { BaseParts } from '../parts.ts';
import { definedFields } from '../../../daemon/base/defined.ts';
import { secretWait } from '../containers/start-order.ts';

/** The maximum number of instances in this host's published status, which must stay below 256 KiB. */
export const instancesMax = 300;
/**
 * The total length limit for all messages in this host's published status. Each message is also limited to
 * `textCharsMax`.
 */
const allTextsCharsMax = 60_000;
const textCharsMax = 4_000;
const secretsNamedMax = 5;
/** The exit code of a process that SIGTERM has ended. */
const terminated = 143;

type Parts = Pick<BaseParts, 'trials' | 'lastExits'> &
  Pick<Containers, 'tracker' | 'incoming' | 'inPlace'> &
  Pick<HealthTargets, 'prober' | 'listeners' | 'kernel'>;

export interface InstanceFactSources extends Parts {
  readonly view: DesiredView;
  readonly seen: Iterable<ContainerState>;
  /** Why the engine is unavailable, or null if it is responding. */
  readonly engineFault: string | null;
  readonly specs: ContainerSpecs;
  readonly files: MountedFiles;
  isBusy(container: string): boolean;
  /** Whether the instance is draining, so that its traffic should go to other instances. */
  isLeaving(instance: string): boolean;
  /** Returns what a container that is not running is waiting for, or null if nothing. */
  whyWaiting?(desired: DesiredInstance, seen: ContainerState): Reason | null;
  /** Returns the result of a job that will not run again. See `start-order.ts`. */
  endOf(desired: DesiredInstance): InstanceExit | null;
  addressOf(instance: string): string | null;
  /**
   * Returns the image name that this host previously reported for a container. The engine may know an older container's
   * image only by ID.
   */
  imageOf(containerId: string): string | null;
}

export function instanceFacts(known: InstanceFactSources): InstanceFact[] {
  const desired = new Map(known.view.instances.map((one) => [one.instance, one]));
  const facts = new Map<string, InstanceFact>();
  const ranks = new Map<string, number>();
  const all = [...known.seen];
  const names = new Set(all.map(({ name }) => name));
  for (const found of all) {
    if (isStandIn(found.name, names)) continue;
    const isGoing = found.reason?.code === 'DEAD' && known.isBusy(found.name);
    const seen: ContainerState = isGoing ? { ...found, state: 'exited', reason: undefined } : found;
    const instance = seen.labels[label.instance] ?? '';
    const wanted = desired.get(instance);
    const hasRightName = seen.name === wanted?.containerName;
    // Ignore a container that was created with `docker commit` and `docker run`: it inherits the instance's labels, but
    // has a different name and network.
    if (!hasRightName && seen.address === null) continue;
    // If an instance has several containers, prefer the one that is serving, then the one with the expected name.
    const rank = (seen.isRunning && seen.address !== null ? 2 : 0) + (hasRightName ? 1 : 0);
    if (rank < (ranks.get(instance) ?? 0)) continue;
    ranks.set(instance, rank);
    facts.set(instance, factOf(instance, seen, wanted, known));
  }
  for (const one of known.view.instances)
    if (!facts.has(one.instance)) facts.set(one.instance, absentFact(one, known));
  return truncateMessages(
    [...facts.values()]
      .toSorted((a, b) => (a.instance < b.instance ? -1 : 1))
      .slice(0, instancesMax)
      .map((fact) => withMissingSecrets(fact, desired.get(fact.instance), known)),
  );
}

/** Reports an instance that cannot start or be updated because this host lacks its secrets. */
function withMissingSecrets(
  fact: InstanceFact,
  desired: DesiredInstance | undefined,
  known: InstanceFactSources,
): InstanceFact {
  const isRunning = fact.state === 'running';
  const isFine =
    fact.state === 'unknown' || fact.isDone === true || (isRunning && fact.isDue !== true);
  const missing = desired?.isEnabled !== true || isFine ? [] : known.files.missingSecrets(desired);
  const { lastEnd, reason: _reason, reasonCode, reasonDetails: _details, ...rest } = fact;
  // At boot, the engine tries to start the container before its volatile secrets exist. The daemon starts it next.
  const isEarlyAttempt =
    desired?.hasVolatileSecrets === true &&
    known.tracker.of(fact.instance)?.state !== 'failed' &&
    reasonCode === 'ENGINE_REFUSED';
  if (missing.length === 0) return isEarlyAttempt ? { ...rest, state: 'waiting' } : fact;
  const missingSecrets = missing.slice(0, secretsNamedMax);
  return {
    ...rest,
    ...(isRunning ? lastEnd && { lastEnd } : { state: 'waiting' }),
    ...reasonFields(secretWait(missingSecrets)),
    missingSecrets,
  };
}

/**
 * Whether this is an extra container of a replacement in progress, which is left out of the status. The instance is
 * represented by the container with its own name or, if there is none, by the `.next` container.
 */
function isStandIn(name: string, names: ReadonlySet<string>): boolean {
  const beside = replacementRoleOf(name);
  if (beside === null) return false;
  const serving = servingNameOf(name);
  return names.has(serving) || (beside === 'old' && names.has(`${serving}.next`));
}

function factOf(
  instance: string,
  seen: ContainerState,
  desired: DesiredInstance | undefined,
  known: InstanceFactSources,
): InstanceFact {
  const service = seen.labels[label.service] ?? '';
  const isCurrent = desired?.spec === seen.labels[label.spec];
  const isDue = desired !== undefined && (!isCurrent || known.files.isDue(desired));
  const tracked = seen.isRunning && !isDue ? null : known.tracker.of(instance);
  const hasFailed = tracked?.state === 'failed' && !seen.isRunning;
  const isStopped = desired?.isEnabled === false;
  const isAtRest = desired !== undefined && !isDue && !seen.isRunning && !isStopped;
  // Look for a recorded result, because a job may have finished on another host before its project moved here.
  const past = isAtRest && tracked === null ? known.endOf(desired) : null;
  const state = past === null ? seen.state : 'exited';
  const lastEnd = isStopped ? null : (past ?? lastExitOf(seen, desired, known));
  const reason =
    engineReason(known) ??
    reasonOf({ ...seen, ended: past ?? seen.ended }, tracked, lastEnd) ??
    (isAtRest ? waitOf(desired, seen, known) : null);
  // Report a finished job as soon as it exits. Otherwise the host would report a failure until the next reconcile.
  const isJobOver =
    !isDue && state === 'exited' && lastEnd !== null && desired?.whenEnded !== undefined;
  // A new version of a server that exits with code 0 before it is ready is about to be marked as failed, so do not
  // report it as a completed job.
  const isToServe =
    isJobOver && known.inPlace.isStarting(instance) && portsToServe(desired).length > 0;
  const isDone = isJobOver && lastEnd.exitCode === 0 && !isToServe;
  const isWorkOver = isDone || (isJobOver && desired.whenEnded === 'never');
  const probe = seen.isRunning ? known.prober.of(seen.id) : null;
  const idlePort = seen.isRunning ? known.listeners.faultOf(instance) : null;
  const kernelProblem = seen.isRunning ? known.kernel.of(seen.id) : null;
  const health = isHalted(kernelProblem) ? 'unhealthy' : (probe?.health ?? seen.engineHealth);
  const made = known.specs.of(seen.labels);
  const loaded = isDue ? known.files.takenBy(specKeyOf(seen)) : null;
  const revision = isDue ? (loaded?.revision ?? made?.revision) : desired?.revision;
  const refused = known.trials.refusalOf(instance);
  const answer = seen.isRunning ? (probe === null ? seen.engineAnswer : probe.answer) : null;
  return {
    service,
    serviceId: (seen.labels[label.serviceId] ?? '') as InstanceFact['serviceId'],
    slot: instance.slice(service.length + 1),
    instance,
    containerId: seen.id,
    address: seen.address,
    // A failed replacement does not mark the instance as failed while its old container is still running.
    state: known.engineFault !== null ? 'unknown' : hasFailed ? 'failed' : state,
    health: seen.isRunning ? healthOf(instance, health, known) : 'none',
    image: (isCurrent ? desired?.image : known.imageOf(seen.id)) ?? seen.image,
    spec: seen.labels[label.spec] ?? '',
    ports: desired === undefined ? [] : portsOf({ ...desired, ...made }, known.view),
    lease: seen.labels[label.lease] ?? null,
    sinceMs: seen.sinceMs,
    ...reasonFields(reason),
    ...definedFields({ engineSaid: tracked?.said, progress: tracked?.progress }),
    // The engine only counts the restarts that it performs itself.
    restarts: Math.max(seen.restarts, known.lastExits.count(seen.id)),
    ...(isDue ? { isDue } : {}),
    ...(revision === undefined ? {} : { revision }),
    ...(known.isLeaving(instance) ? { isLeaving: true as const } : {}),
    ...(refused === null ? {} : { refused }),
    ...(lastEnd === null ? {} : { lastEnd }),
    ...healthResultFields(answer),
    ...definedFields({
      idlePort: idlePort ?? undefined,
      kernelProblem: kernelProblem ?? undefined,
    }),
    ...(isDone || isReadyJob(seen, desired) ? { isDone: true as const } : {}),
    ...(label.run in seen.labels && { run: Number(seen.labels[label.run]) }),
    ...(isWorkOver && desired?.work !== undefined ? { endedWork: desired.work } : {}),
  };
}

/** Returns the last exit, unless a shutdown of the host may have caused it. The result of a job always counts. */
function lastExitOf(
  { id }: ContainerState,
  desired: DesiredInstance | undefined,
  { lastExits }: InstanceFactSources,
): InstanceExit | null {
  const end = lastExits.of(id);
  if (end === null || desired?.exclusive === undefined || desired.run !== undefined) return end;
  const mayBeResult = desired.whenEnded !== undefined && end.exitCode !== terminated;
  return !mayBeResult && lastExits.isUnwatched(id) ? null : end;
}

/** The kernel still accepts connections for a frozen or stopped process, so a health check may pass. */
function isHalted(problem: KernelProblem | null): boolean {
  return problem?.isBlocking === true && ['frozen', 'stopped'].includes(problem.code);
}

/**
 * Whether this is a job whose container is created and waiting for its first run on this host, which is a healthy
 * state.
 */
function isReadyJob({ state }: ContainerState, desired: DesiredInstance | undefined): boolean {
  return desired?.run?.mayStart === false && state === 'created';
}

/**
 * Returns the health to report. A new container is reported as starting until it is ready, whatever its health check
 * says, because other hosts could not tell otherwise.
 */
function healthOf(
  instance: string,
  health: InstanceFact['health'],
  known: InstanceFactSources,
): InstanceFact['health'] {
  if (known.inPlace.isStarting(instance)) return 'starting';
  return health === 'none' && known.incoming.isStarting(instance) ? 'starting' : health;
}

function healthResultFields(
  answer: string | null,
): Pick<InstanceFact, 'healthAnswer' | 'healthOutput'> {
  if (answer === null) return {};
  const healthAnswer = summarizeOutput(answer);
  return healthAnswer === answer ? { healthAnswer } : { healthAnswer, healthOutput: answer };
}

function engineReason({ engineFault }: InstanceFactSources): Reason | null {
  const text = `the container engine is not responding: ${engineFault}`;
  return engineFault === null ? null : { code: 'engine', text };
}

/** Returns the reason for a container's state, or null if it is running or Trellis stopped it. */
function reasonOf(
  seen: ContainerState,
  tracked: InstanceProgress | null,
  lastEnd: InstanceExit | null,
): Reason | null {
  const given = tracked?.reason;
  // If the start was abandoned after several attempts, the last exit explains why.
  if (given?.code === 'START_FAILED' && lastEnd !== null)
    return { ...given, text: `${given.text}: ${lastEnd.text}` };
  if (given !== undefined) return given;
  if (seen.ended === null || lastEnd === null) return seen.reason ?? null;
  const { text } = lastEnd;
  return seen.isLooping
    ? { code: 'CRASH_LOOP', text: `${text}; the container engine is restarting it` }
    : { code: 'EXITED', text };
}

function waitOf(
  desired: DesiredInstance,
  seen: ContainerState,
  known: InstanceFactSources,
): Reason | null {
  const reason = known.whyWaiting?.(desired, seen) ?? null;
  // An exited container with a text counts as failed, so it reports only the code and details.
  return reason !== null && seen.state === 'exited' ? { ...reason, text: '' } : reason;
}

function absentFact(desired: DesiredInstance, known: InstanceFactSources): InstanceFact {
  const tracked = known.tracker.of(desired.instance);
  const reason = engineReason(known) ?? tracked?.reason;
  return {
    service: desired.service,
    serviceId: desired.serviceId,
    slot: desired.slot,
    instance: desired.instance,
    containerId: '',
    address: known.addressOf(desired.instance),
    state: known.engineFault === null ? (tracked?.state ?? 'waiting') : 'unknown',
    health: 'none',
    image: desired.image,
    spec: desired.spec,
    ports: portsOf(desired, known.view),
    lease: desired.exclusive?.lease ?? null,
    sinceMs: 0,
    ...reasonFields(reason),
    ...definedFields({ engineSaid: tracked?.said, progress: tracked?.progress }),
    restarts: 0,
  };
}

function portsOf(
  desired: Pick<DesiredInstance, 'service' | 'ports'>,
  view: DesiredView,
): InstanceFact['ports'] {
  const route = view.routes.find(({ service }) => service === desired.service);
  return desired.ports.map(({ name, container, host }) => ({
    name,
    container,
    host: host ?? null,
    number: route?.ports.find((port) => port.name === name)?.number ?? null,
  }));
}

const textFields = ['reason', 'engineSaid', 'healthAnswer', 'healthOutput'] as const;
const messageFields = [
  ...textFields,
  'reasonDetails',
  'lastEnd',
  'refused',
  'kernelProblem',
] as const;

/** Truncates messages if there are so many that this host's published status would become too large. */
function truncateMessages(facts: readonly InstanceFact[]): InstanceFact[] {
  const count = facts.flatMap((fact) =>
    messageFields.filter((one) => fact[one] !== undefined),
  ).length;
  const charsMax = Math.min(textCharsMax, Math.floor(allTextsCharsMax / Math.max(1, count)));
  const cut = (text: string): string =>
    text.length <= charsMax ? text : `${text.slice(0, charsMax - 1)}…`;
  // A truncated command would be wrong, so it is left out instead.
  const cutProblem = ({ command = '', ...rest }: KernelProblem): KernelProblem => ({
    ...rest,
    text: cut(rest.text),
    ...(command !== '' && command.length + rest.text.length <= charsMax && { command }),
  });
  return facts.map((fact) => ({
    ...fact,
    ...Object.fromEntries(textFields.flatMap((one) => (fact[one] ? [[one, cut(fact[one])]] : []))),
    ...(fact.reasonDetails?.['resource'] !== undefined && {
      reasonDetails: { ...fact.reasonDetails, resource: cut(fact.reasonDetails['resource']) },
    }),
    ...(fact.lastEnd && { lastEnd: { ...fact.lastEnd, text: cut(fact.lastEnd.text) } }),
    ...(fact.kernelProblem && { kernelProblem: cutProblem(fact.kernelProblem) }),
    ...(fact.refused && { refused: { ...fact.refused, reason: cut(fact.refused.reason) } }),
  }));
}

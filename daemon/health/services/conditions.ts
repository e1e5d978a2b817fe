/**
 * Evaluates the condition of instances and services, and explains why they are not in their desired state. All of
 * `status`, `ps`, `apply --wait`, alerts and `doctor` use it, so they report the same thing in the same words.
 */
import { missingRoleAdvice } from '../../../crdt/held-hosts.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { InstanceRow, WorkState, AwaitedSecrets, CauseCode } from '../../answers/service.ts';
import { isFine, conditionOrder } from '../../answers/health-classes.ts';
import { instanceReason } from '../../../crdt/facts/instance-reason.ts';
import { withoutStartPrefix } from '../../../crdt/older-reasons.ts';
import {
  afterEnd,
  fieldNamesFor,
  kernelTodo,
  portTodo,
  runDoctor,
  startFailureOf,
  type Reported,
  type SeenInstance,
} from './start-failures.ts';

export interface Evaluation {
  readonly state: WorkState;
  /** A sentence that explains the condition, without a final period, or null if there is nothing to explain. */
  readonly cause: string | null;
  /** The kind of cause, if one is known. */
  readonly code?: CauseCode;
  /** The objects that the cause refers to, such as `host`, `image` or `service`. */
  readonly details?: Readonly<Record<string, string>>;
  /** The recommended next step, or null if no action is needed. */
  readonly todo: string | null;
  /** The host that the condition refers to, or null if there is none. */
  readonly host: string | null;
  /**
   * Whether the condition will persist until an operator acts. `perhaps` means that it will if the next retry also
   * fails.
   */
  readonly isLasting: boolean | 'perhaps';
  /** Whether the process exited and is being restarted, so that it may recover once its dependencies are up. */
  readonly isTrying?: boolean;
  /** Set when the process is running now, but not yet for long enough to count as stable after its earlier crashes. */
  readonly isUp?: true;
  /** Set when the host could not create or start the container. */
  readonly cannotStart?: true;
  /** The part of `cause` that does not depend on the host, used to merge identical failures on several hosts. */
  readonly why?: string;
  /** Set when the failure is a past run of a scheduled job, which should not fail a new deployment. */
  readonly isOfPast?: true;
  /** The name of an unreachable host, if that is the only problem. */
  readonly awaits?: string;
  /** The part of `todo` that applies if that host does not return. */
  readonly ifLost?: string;
  /** The ID of an alert that already reports the cause, so that the service needs no alert of its own. */
  readonly reportedBy?: string;
}

/** The minimum uptime before a process that has exited counts as stable again. */
const steadyMsMin = 5_000;
/** The uptime after which a process counts as stable, however often it exited before. */
const steadyMsMax = 3_600_000;
/**
 * The maximum uptime required to count as stable after crashes, if the host does not report how long the earlier runs
 * lasted.
 */
const steadyMsUnknownMax = 60_000;
/**
 * A process that has crashed repeatedly counts as stable once it has run this many times longer than its longest recent
 * run.
 */
const runsOutlived = 3;
/** The number of exits that counts as a crash loop. */
const endsOnceMore = 2;

export const running: Evaluation = {
  state: 'running',
  cause: null,
  todo: null,
  host: null,
  isLasting: false,
};

export function evaluateInstance(seen: SeenInstance): Evaluation {
  const { host, image } = seen;
  const verdict = evaluate(seen);
  if (verdict.code === undefined) return { ...verdict, host };
  const details = { host, ...(verdict.code === 'image' && { image }), ...verdict.details };
  return { ...verdict, details, host };
}

type Verdict = Omit<Evaluation, 'host'>;

function evaluate(seen: SeenInstance): Verdict {
  const name = `${seen.instance} on ${seen.host}`;
  if (seen.isStopped)
    return seen.state === 'running'
      ? { ...running, state: 'stopping', code: 'stop', cause: `${name} is stopping` }
      : { ...running, state: 'stopped' };
  if (seen.state === 'done') return { ...running, state: 'done' };
  if (seen.state === 'standby') return { ...running, state: 'standby' };
  if (seen.state === 'unknown') {
    const cause = `the status of ${name} is unknown${seen.reason === null ? '' : `: ${plain(seen)}`}`;
    return { state: 'unknown', code: 'engine', cause, todo: runDoctor(seen), isLasting: 'perhaps' };
  }
  if (seen.awaitedSecrets !== undefined) return evaluateSecrets(seen, name, seen.awaitedSecrets);
  if (seen.state === 'running') return evaluateRunning(seen, name);
  if (instanceReason(seen)?.code === 'paused') {
    const cause = `${name} is paused, and Trellis is resuming it`;
    return { state: 'unhealthy', code: 'kernel', cause, todo: runDoctor(seen), isLasting: false };
  }
  const refusal = startFailureOf(seen);
  if (refusal !== null) {
    const words = withoutStartPrefix(refusal.words);
    const cause = `${name} cannot start: ${words}`;
    const { code, isLasting } = refusal;
    const todo = refusal.todo(seen);
    const shared = code === 'image' ? { why: words } : {};
    const failure = { code, cause, todo, isLasting, isTrying: isTrying(seen), ...shared };
    return { state: 'failing', cannotStart: true, ...failure };
  }
  // Ignore the exit status of a container that is about to be replaced.
  if (seen.isDue) return evaluateOutdated(seen, name);
  // If an exited container has no failure reason, Trellis itself stopped it in order to recreate or move it.
  const hasFailed = seen.state === 'failed' || (seen.state === 'exited' && seen.reason !== null);
  if (seen.lastEnd !== null || hasFailed) return evaluateExited(seen, name);
  if (seen.state === 'pulling') {
    const cause = `${seen.host} is pulling image ${seen.image}`;
    return { ...running, state: 'starting', code: 'image', cause };
  }
  const awaited = awaitedBy(seen);
  const service = awaited.details?.['service'];
  const text = plain(seen) || (service === undefined ? '' : `is waiting for ${service}`);
  return {
    ...running,
    state: 'starting',
    ...awaited,
    cause: text === '' ? null : `${name} ${text}`,
  };
}

const waitCodes: readonly CauseCode[] = ['dependency', 'secret', 'rollout', 'lease', 'host'];

function awaitedBy(seen: SeenInstance): Pick<Verdict, 'code' | 'details'> {
  if (seen.progress !== undefined) return { code: 'image' };
  const reason = instanceReason(seen);
  const code = waitCodes.find((one) => one === reason?.code);
  return code === undefined ? {} : { code, details: reason?.details ?? {} };
}

const secretReasons: Readonly<Record<AwaitedSecrets['reason'], string>> = {
  'no-value': ' (no value is set)',
  'vault-closed': ' (the vault is closed)',
  'not-received': '',
};

function evaluateSecrets(
  { state }: SeenInstance,
  name: string,
  { names, reason, todo, alert }: AwaitedSecrets,
): Verdict {
  const still = state === 'running' ? 'running the old version and ' : '';
  return {
    state: 'waiting-secrets',
    code: 'secret',
    details: { secrets: names.join(', ') },
    cause: `${name} is ${still}waiting for secrets: ${names.join(', ')}${secretReasons[reason]}`,
    todo,
    isLasting: reason === 'no-value',
    ...(alert !== null && { reportedBy: alert }),
  };
}

function evaluateRunning(seen: SeenInstance, name: string): Verdict {
  const { kernelProblem: problem } = seen;
  const kernel = problem && {
    code: 'kernel' as const,
    cause: `${name} is running, but ${problem.text}`,
    todo: kernelTodo(seen, problem),
  };
  if (kernel && problem.isBlocking) return { ...kernel, state: 'unhealthy', isLasting: true };
  if (seen.isDue) return evaluateOutdated(seen, name);
  // A job that exited with code 0 counts as done, although its state is still 'running' for a moment after the exit is
  // reported.
  const isDone = seen.isJob === true && seen.lastEnd?.exitCode === 0;
  if (seen.steadyMs < stableAfterMs(seen) && !isDone)
    return {
      ...evaluateExited(seen, name),
      ...(seen.steadyMs < steadyMsMin ? {} : { isUp: true }),
    };
  const answer = seen.healthAnswer === null ? '' : `: ${seen.healthAnswer}`;
  const todo = `check \`trellis logs ${seen.service}\`, and \`${fieldNamesFor(seen).health}\` in its file`;
  if (seen.health === 'unhealthy') {
    const cause = `the health check of ${name} is failing${answer}`;
    const more = kernel && { cause: `${cause}; ${problem.text}`, todo: `${kernel.todo}; ${todo}` };
    return { state: 'unhealthy', code: 'health', cause, todo, isLasting: true, ...more };
  }
  if (seen.closedPort !== null) {
    const cause = `${name} is running, but ${seen.closedPort}`;
    return { state: 'outdated', code: 'port', cause, todo: portTodo, isLasting: 'perhaps' };
  }
  if (seen.health !== 'starting')
    return seen.idlePort === undefined ? { ...running, ...kernel } : evaluateIdle(seen, name);
  const cause = `the health check of ${name} has not passed yet${answer}`;
  return { state: 'starting', code: 'health', cause, todo: null, isLasting: false };
}

/**
 * Adds a remark for an instance that is not listening on its ports. It still counts as running, because it may start
 * listening later.
 */
function evaluateIdle({ idlePort }: SeenInstance, name: string): Verdict {
  const todo =
    'unless it is still starting, correct `ports` in its file, or the port that the application listens on, at 0.0.0.0';
  return { ...running, code: 'port', cause: `${name} is running, but ${idlePort}`, todo };
}

/**
 * Returns the uptime after which the instance counts as stable. It uses only reported data, so that all hosts reach the
 * same result.
 */
function stableAfterMs({ lastEnd, restarts }: SeenInstance): number {
  if (lastEnd === null) return 0;
  if (restarts < endsOnceMore) return steadyMsMin;
  const { runsMs = [] } = lastEnd;
  const lastMs = runsMs.at(-1);
  if (lastMs === undefined) return Math.min(steadyMsUnknownMax, restarts * steadyMsMin);
  // An exit after such a long run is an isolated failure, not a crash loop.
  if (lastMs >= steadyMsMax) return steadyMsMin;
  const longestMs = Math.max(...runsMs.filter((ms) => ms < steadyMsMax));
  return Math.min(steadyMsMax, Math.max(steadyMsMin, runsOutlived * longestMs));
}

function evaluateOutdated(seen: SeenInstance, name: string): Verdict {
  const refusal = startFailureOf(seen);
  if (refusal === null && seen.isWaiting === true) {
    const cause = `${name} is running the old version and waiting for its turn in the rollout`;
    return { ...running, state: 'outdated', code: 'rollout', cause };
  }
  if (refusal === null) {
    const cause = `${name} is being recreated`;
    return { ...running, state: 'starting', code: 'rollout', ...awaitedBy(seen), cause };
  }
  const cause = `${name} is still running the old version: ${refusal.words}`;
  const back = `; or roll back with \`trellis service rollback ${seen.service}\``;
  const todo = `${refusal.todo(seen)}${refusal.code === 'rollout' ? '' : back}`;
  return { state: 'outdated', code: refusal.code, cause, todo, isLasting: refusal.isLasting };
}

function evaluateExited(seen: SeenInstance, name: string): Verdict {
  const { lastEnd } = seen;
  const ends = Math.max(seen.restarts, 1);
  const how = lastEnd?.text ?? (plain(seen) || 'the process stopped');
  const isAgain = ends >= endsOnceMore;
  const cause = isAgain
    ? `${name} has exited ${ends} times, most recently ${afterRun(lastEnd?.runsMs)}with ${how}`
    : `${name} exited: ${how}`;
  return {
    state: 'failing',
    code: 'exit',
    cause,
    todo: afterEnd(seen),
    isLasting: isAgain || seen.isOnce === true,
    isTrying: isTrying(seen),
  };
}

/** Formats the duration of the last run, such as 'after 20 s, '. Empty if it is unknown. */
function afterRun(runsMs: readonly number[] = []): string {
  const lastMs = runsMs.at(-1);
  if (lastMs === undefined) return '';
  const seconds = Math.round(lastMs / 1_000);
  if (seconds < 1) return 'right after starting, ';
  return seconds < 120 ? `after ${seconds} s, ` : `after ${Math.round(seconds / 60)} min, `;
}

function isTrying({ lastEnd, isOnce }: SeenInstance): boolean {
  const neverRan = ['no-program', 'not-executable', 'other-processor'];
  return lastEnd !== null && !neverRan.includes(lastEnd.why ?? '') && isOnce !== true;
}

/** Returns the reported reason without its error code, or '' if there is none. */
function plain(seen: Reported): string {
  return instanceReason(seen)?.text ?? '';
}

/** Data that a service needs in order to start, and that is on an unreachable host. */
export interface AwaitedFiles {
  /** The name of the storage, or null if the data is in an anonymous volume of the image. */
  readonly storage: string | null;
  readonly path: string;
  /** The host that has the latest data. */
  readonly host: string;
  /** Set if that host is not unreachable, but has been removed or may not run the service. */
  readonly absence?: 'removed' | 'drained' | 'witness' | 'ineligible';
  /** Set if no online host may run the service, such as 'shop stays on h1 because it mounts /srv/media'. */
  readonly confinement?: string;
  /** The role that the host needs before its files can be used. */
  readonly missingRole?: string;
  /** The reachable host with the most recent replica and a description of its age, or null if there is none. */
  readonly next: {
    readonly host: string;
    readonly words: string;
    readonly isQuarantined: boolean;
  } | null;
  /** Whether the host in `next` is drained, and no other online host may run the service. */
  readonly mustUndrain?: boolean;
  /** An online host that has kept an older replica since it lost the role, if no other online host has a copy. */
  readonly formerStandby?: { readonly host: string; readonly role: string } | undefined;
  /** An online host that may run the service, if one is known to have no copy. */
  readonly spareHost?: string | undefined;
  readonly hasBackups?: boolean;
  /** The other hosts that may have a replica, but are offline, or are starting and have not reported it. */
  readonly unreported?: readonly string[];
  /** Whether the storage is replicated, so that an operator can force another host to take over. */
  readonly isCopied: boolean;
}

/** One planned instance position (slot) of a service, with the instances that are observed in it. */
export interface SeenSlot {
  /** The instance name, in the form '<service>-<slot>'. */
  readonly instance: string;
  /** The planned host, or null if the slot could not be placed. */
  readonly host: { readonly name: string; readonly isGone: boolean } | null;
  /** Set when the host is unreachable and the instance may still be running there. */
  readonly isUnheard?: true;
  /** Why no host is eligible, if the slot could not be placed. */
  readonly whyNowhere: string | null;
  /** The service's role, if no host has it. */
  readonly missingRole?: string;
  /** The hosts that were considered, if the slot could not be placed. */
  readonly hosts?: readonly HostView[];
  /** The instances on live hosts. For an exclusive service, only the one on the lease holder. */
  readonly instances: readonly SeenInstance[];
  /** The data on an unreachable host that the instance needs in order to start. */
  readonly files?: AwaitedFiles;
}

/** Describes an instance whose data is on an unreachable host, which neither replanning nor retrying can fix. */
export function evaluateWaiting(instance: string, files: AwaitedFiles): Evaluation {
  const { host, path, next, storage, isCopied } = files;
  const unreported = firstOf(files.unreported ?? []);
  const none =
    files.formerStandby !== undefined
      ? `${files.formerStandby.host} has an older replica, but not the role ${files.formerStandby.role}`
      : unreported === ''
        ? 'no other host has a replica'
        : `it is not known yet whether there is a replica on ${unreported}`;
  const others =
    next === null
      ? none
      : `the most recent ${next.isQuarantined ? 'copy' : 'replica'} is on ${next.host}: ${next.words}`;
  const force = `trellis lease force-active ${storage} --host`;
  const instead =
    storage === null
      ? `abandon the data: \`trellis host remove ${host} --force\``
      : isCopied
        ? takeoverAdvice(files)
        : `start over with the files on another host: \`trellis storage init ${storage} --on HOST\``;
  const details = { host, ...(storage !== null && { storage }) };
  const down = { state: 'down', code: 'copy', details, host: null, isLasting: 'perhaps' } as const;
  if (files.missingRole !== undefined) {
    const cause = `${instance} cannot start: ${host} has kept the files in ${path}, but does not have the role ${files.missingRole}`;
    const todo = `run \`trellis role add ${files.missingRole} --host ${host}\``;
    return { ...down, cause, todo };
  }
  if (files.confinement !== undefined) {
    const change = `let another host run ${storage} by changing its file, and apply that again`;
    const isRemoved = files.absence === 'removed';
    const cause = `${instance} is waiting for ${host}, which is ${isRemoved ? 'gone' : 'unreachable'}: ${files.confinement}`;
    if (isRemoved) return { ...down, cause, todo: change };
    const todo = `bring ${host} back online; if that host is lost, ${change}`;
    return { ...down, cause, todo, awaits: host, ifLost: change };
  }
  const only = `${instance} cannot start: only ${host} has the latest writes to ${path}, but that host`;
  if (files.absence === 'drained')
    return { ...down, cause: `${only} is drained`, todo: `run \`trellis host undrain ${host}\`` };
  if (files.absence === 'witness') {
    const todo = `make it a regular host: \`trellis host set ${host} witness=\``;
    return { ...down, cause: `${only} is a witness`, todo };
  }
  if (files.absence === 'ineligible') {
    const cause = `${only} lacks the role or is not allowed by the placement`;
    const todo = `start it there, after which it moves to an eligible host: \`${force} ${host}\``;
    return { ...down, cause, todo };
  }
  if (files.absence === 'removed') {
    const cause = `${instance} cannot start: the latest writes to ${path} were on ${host}, which is gone; ${others}`;
    return { ...down, cause, todo: instead };
  }
  return {
    ...down,
    cause: `${instance} is waiting for ${host}, which is unreachable and has its data (${path}); ${others}`,
    todo: `bring ${host} back online, or ${instead}`,
    awaits: host,
    ifLost: instead,
  };
}

/** Suggests the newest copy first, a backup next, and empty storage last. */
function takeoverAdvice(files: AwaitedFiles): string {
  const { storage, next, unreported = [], spareHost = 'HOST', hasBackups = false } = files;
  const force = `trellis lease force-active ${storage} --host`;
  const restore = `\`trellis backup restore ${storage}\``;
  if (next !== null) {
    const copy = next.isQuarantined ? 'quarantined data' : 'replica';
    if (files.mustUndrain === true)
      return `prepare a takeover with the ${copy} on ${next.host}: \`trellis host undrain ${next.host}\``;
    const backup = hasBackups ? `; to use a backup instead, run ${restore} afterward` : '';
    return `give up later writes, and continue from the ${copy} on ${next.host}: \`${force} ${next.host}\`${backup}`;
  }
  if (files.formerStandby !== undefined) {
    const { host, role } = files.formerStandby;
    return `prepare a takeover with the older replica on ${host}: \`trellis role add ${role} --host ${host}\``;
  }
  const ifNone =
    unreported.length === 0
      ? ''
      : `wait for ${firstOf(unreported)}, and only if there is no replica, `;
  const empty = `\`${force} ${spareHost} --empty\``;
  return hasBackups
    ? `${ifNone}restore a backup: run ${empty} and then ${restore}; to start with empty storage, run only the first command`
    : `${ifNone}start with empty storage: ${empty}`;
}

export function evaluateSlot(slot: SeenSlot): Evaluation {
  if (slot.files !== undefined) {
    const waiting = evaluateWaiting(slot.instance, slot.files);
    return slot.isUnheard === true ? { ...waiting, state: 'unknown' } : waiting;
  }
  // Two hosts may run the same instance while a failed host rejoins, so use the healthier one.
  const [best] = slot.instances.map(evaluateInstance).toSorted(byState);
  if (best !== undefined) return best;
  if (slot.host === null) {
    const cause = `${slot.instance} cannot be placed on any host${slot.whyNowhere === null ? '' : `: ${slot.whyNowhere}`}`;
    const role = slot.missingRole;
    const todo =
      role === undefined
        ? 'run `trellis plan` to see why'
        : missingRoleAdvice(
            slot.hosts ?? [],
            `add the role to a host: \`trellis role add ${role} --host HOST\``,
          );
    return { state: 'down', code: 'placement', cause, todo, host: null, isLasting: true };
  }
  if (slot.host.isGone) {
    const { name: awaits } = slot.host;
    const gone: Evaluation = {
      ...running,
      code: 'host',
      details: { host: awaits },
      todo: `bring ${awaits} back online`,
      awaits,
    };
    const others = 'is unreachable, and no other host has taken over';
    if (slot.isUnheard === true) {
      const cause = `the status of ${slot.instance} is unknown: ${awaits} ${others}`;
      return { ...gone, state: 'unknown', cause };
    }
    return { ...gone, state: 'down', cause: `${awaits}, which ran ${slot.instance}, ${others}` };
  }
  return { ...running, state: 'starting', host: slot.host.name };
}

/** Evaluates a service. Its condition is that of its least healthy instance. */
export function evaluateService(slots: readonly SeenSlot[]): Evaluation {
  const judged = slots.map(evaluateSlot).toSorted(byState);
  const worst = judged.at(-1) ?? running;
  if (worst.why === undefined) return worst;
  const same = judged.filter(({ why }) => why === worst.why);
  const hosts = [...new Set(same.flatMap(({ host }) => host ?? []))].toSorted();
  const name = slots.flatMap(({ instances }) => instances)[0]?.service ?? '';
  const places = hosts.length > hostsNamedMax ? `${hosts.length} hosts` : hosts.join(' and ');
  return hosts.length < 2
    ? worst
    : { ...worst, cause: `${name} cannot start on ${places}: ${worst.why}` };
}

const hostsNamedMax = 3;

/** Orders conditions from best to worst. Among equal conditions, one that is persistent or has a cause counts as worse. */
function byState(a: Evaluation, b: Evaluation): number {
  return (
    conditionOrder.indexOf(a.state) - conditionOrder.indexOf(b.state) ||
    Number(a.isLasting === true) - Number(b.isLasting === true) ||
    Number(a.cause !== null) - Number(b.cause !== null)
  );
}

/** Whether the instance's process is running now, even if it has crashed before and may crash again. */
export function isUpNow({
  state,
  condition,
  steadyMs,
}: Pick<InstanceRow, 'state' | 'condition' | 'steadyMs'>): boolean {
  return state === 'running' && (condition !== 'failing' || steadyMs >= steadyMsMin);
}

/** Whether all planned instances are running now, even if some have crashed before and may crash again. */
export function isAllUp(slots: readonly SeenSlot[]): boolean {
  return slots.map(evaluateSlot).every(({ state, isUp }) => isUp === true || isFine(state));
}

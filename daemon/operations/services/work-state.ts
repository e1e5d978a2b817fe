/**
 * Judges instances and services: their state, and why they are not as desired. One judge for everybody who tells people of it:
 * `apply --wait`, `status`, `ps`, alerts and `doctor` say the same in the same words. Pure.
 */
import { logPlace } from '../../alerts/log-place.ts';
import type { InstanceRow, ServiceRow, WorkState } from './service-answers.ts';
import type { AwaitedFiles } from './awaited-files.ts';

export interface Judgement {
  readonly state: WorkState;
  /** A whole sentence without its end; null: there is nothing to explain. */
  readonly cause: string | null;
  /** Next step for people; null: the work goes on by itself. */
  readonly todo: string | null;
  /** Where; null: on no host. */
  readonly host: string | null;
  /** Whether it stays so until somebody changes something: `perhaps` becomes true when it is still so after another try. */
  readonly isLasting: boolean | 'perhaps';
  /** The program has ended and is started again, and may come up once others do. Absent: it is not started again. */
  readonly isTrying?: boolean;
  /** The program runs now, and has for a moment, but has ended before after runs as long. Absent: it has not. */
  readonly isUp?: true;
  /** The part of `cause` that may be the same on other hosts. Absent: each has its own. */
  readonly why?: string;
  /** A run of a job has failed, and the next one may go well: a change is not held up by it. Absent: it is no such thing. */
  readonly isOfPast?: true;
  /** Name of the host that does not answer, which is all that is wrong. Absent: there is none. */
  readonly awaits?: string;
}

/** An instance as its host says. */
export interface SeenInstance extends Pick<
  InstanceRow,
  | 'service'
  | 'instance'
  | 'host'
  | 'state'
  | 'health'
  | 'reason'
  | 'restarts'
  | 'steadyMs'
  | 'lastEnd'
  | 'healthAnswer'
  | 'isDue'
  | 'closedPort'
  | 'idlePort'
> {
  /** The one that is wanted, which may be another than it runs with. */
  readonly image: string;
  /** An operator stopped its service. */
  readonly isStopped: boolean;
  /** The program is not started again, however it has ended. Absent: it is. */
  readonly isOnce?: boolean;
  /** A job: that it ends well is what is wanted. Absent: its program is to run on. */
  readonly isJob?: boolean;
  /** The instance runs as before until its turn comes, because others of its service are replaced first. Absent: it does not wait. */
  readonly isWaiting?: boolean;
  /** The service comes from a Compose file, whose words for fields are used. Absent: from a file of Trellis. */
  readonly isOfCompose?: boolean;
}

/** Fields of a service as its file calls them. */
const ownWords = { health: 'health', memory: 'resources.memory', mayEnd: 'restart: on-error' };
const composeWords = { health: 'healthcheck', memory: 'mem_limit', mayEnd: 'restart: on-failure' };

function wordsFor({ isOfCompose }: SeenInstance): typeof ownWords {
  return isOfCompose === true ? composeWords : ownWords;
}

/** A program that ended before and has run for less may end again. */
const steadyMsMin = 5_000;
/** A program that has run for so long has come to rest, at whatever rhythm it ended before. */
const steadyMsMax = 3_600_000;
/** The same by the word of a daemon that does not tell how long it ran: the more often it has ended, the longer. */
const steadyMsUnknownMax = 60_000;
/** One that keeps ending has come to rest once it has outlived its last runs so many times. */
const runsOutlived = 3;
/** After so many ends it is no accident. */
const endsOnceMore = 2;

const running: Judgement = {
  state: 'running',
  cause: null,
  todo: null,
  host: null,
  isLasting: false,
};

export function judgeInstance(seen: SeenInstance): Judgement {
  return { ...judge(seen), host: seen.host };
}

type Verdict = Omit<Judgement, 'host'>;

function judge(seen: SeenInstance): Verdict {
  const name = `${seen.instance} on ${seen.host}`;
  if (seen.isStopped)
    return seen.state === 'running'
      ? { ...running, state: 'stopping', cause: `${name} is being stopped` }
      : { ...running, state: 'stopped' };
  if (seen.state === 'done') return { ...running, state: 'done' };
  if (seen.state === 'standby') return { ...running, state: 'standby' };
  if (seen.state === 'unknown') {
    const cause = `nobody can say whether ${name} runs${seen.reason === null ? '' : `: ${plain(seen.reason)}`}`;
    return {
      state: 'unknown',
      cause,
      todo: `look at \`trellis doctor --host ${seen.host}\``,
      isLasting: 'perhaps',
    };
  }
  if (seen.state === 'running') return judgeRunning(seen, name);
  const refusal = refusalOf(seen.reason);
  if (refusal !== null) {
    const words = refusal.words.replace(`${seen.instance} did not start: `, '');
    const cause = `${name} cannot start: ${words}`;
    const { isLasting } = refusal;
    const todo = refusal.todo(seen);
    const shared = seen.reason?.startsWith('IMAGE_UNAVAILABLE') === true ? { why: words } : {};
    return { state: 'failing', cause, todo, isLasting, isTrying: isTrying(seen), ...shared };
  }
  // How the container ended that is to go says nothing of the one that takes its place.
  if (seen.isDue) return judgeDue(seen, name);
  // Where nothing is said of an end, Trellis has caused it: to start it anew, or to have it elsewhere.
  const hasFailed = seen.state === 'failed' || (seen.state === 'exited' && seen.reason !== null);
  if (seen.lastEnd !== null || hasFailed) return judgeEnded(seen, name);
  const waits = seen.reason === null ? null : `${name} ${plain(seen.reason)}`;
  const cause = seen.state === 'pulling' ? `${seen.host} fetches image ${seen.image}` : waits;
  return { state: 'starting', cause, todo: null, isLasting: false };
}

function judgeRunning(seen: SeenInstance, name: string): Verdict {
  if (seen.isDue) return judgeDue(seen, name);
  // The end of a job is told a moment before it is seen not to run.
  const isDone = seen.isJob === true && seen.lastEnd?.exitCode === 0;
  if (seen.steadyMs < restsAfterMs(seen) && !isDone)
    return { ...judgeEnded(seen, name), ...(seen.steadyMs < steadyMsMin ? {} : { isUp: true }) };
  const answer = seen.healthAnswer === null ? '' : `: ${seen.healthAnswer}`;
  const todo = `look at \`trellis logs ${seen.service}\`, and at \`${wordsFor(seen).health}\` in its file`;
  if (seen.health === 'unhealthy')
    return {
      state: 'unhealthy',
      cause: `the check of ${name} fails${answer}`,
      todo,
      isLasting: true,
    };
  if (seen.closedPort !== null) {
    const cause = `${name} runs, but ${seen.closedPort}`;
    return { state: 'outdated', cause, todo: portTodo, isLasting: 'perhaps' };
  }
  if (seen.health !== 'starting')
    return seen.idlePort === undefined ? running : judgeIdle(seen, name);
  const cause = `the check of ${name} has not passed yet${answer}`;
  return { state: 'starting', cause, todo: null, isLasting: false };
}

/** Worth a word, and no more: the program runs as it was made to, and may yet begin to listen. */
function judgeIdle({ idlePort }: SeenInstance, name: string): Verdict {
  const todo = 'correct the port in `ports` of its file, or in the settings of the program';
  return { ...running, cause: `${name} runs, but ${idlePort}`, todo };
}

/** By what its host says alone, so that every host judges the same. A container that was made anew has not ended yet. */
function restsAfterMs({ lastEnd, restarts }: SeenInstance): number {
  if (lastEnd === null) return 0;
  if (restarts < endsOnceMore) return steadyMsMin;
  const { runsMs = [] } = lastEnd;
  const lastMs = runsMs.at(-1);
  if (lastMs === undefined) return Math.min(steadyMsUnknownMax, restarts * steadyMsMin);
  // After a run as long as that an end is an accident again.
  if (lastMs >= steadyMsMax) return steadyMsMin;
  const longestMs = Math.max(...runsMs.filter((ms) => ms < steadyMsMax));
  return Math.min(steadyMsMax, Math.max(steadyMsMin, runsOutlived * longestMs));
}

function judgeDue(seen: SeenInstance, name: string): Verdict {
  const refusal = refusalOf(seen.reason);
  if (refusal === null)
    return seen.isWaiting === true
      ? { ...running, state: 'outdated', cause: `${name} runs as before until its turn comes` }
      : { ...running, state: 'starting', cause: `${name} is being made anew` };
  const cause = `${name} still runs as it was before: ${refusal.words}`;
  const back = `; or go back with \`trellis service rollback ${seen.service}\``;
  const todo = `${refusal.todo(seen)}${seen.reason?.startsWith('NOT_SERVING') === true ? '' : back}`;
  return { state: 'outdated', cause, todo, isLasting: refusal.isLasting };
}

function judgeEnded(seen: SeenInstance, name: string): Verdict {
  const { lastEnd } = seen;
  const ends = Math.max(seen.restarts, 1);
  const how = lastEnd?.text ?? plain(seen.reason ?? 'its program has ended');
  const isAgain = ends >= endsOnceMore;
  const cause = isAgain
    ? `${name} has ended ${ends} times, last ${afterRun(lastEnd?.runsMs)}with ${how}`
    : `${name} has ended: ${how}`;
  return {
    state: 'failing',
    cause,
    todo: afterEnd(seen),
    isLasting: isAgain || seen.isOnce === true,
    isTrying: isTrying(seen),
  };
}

/** 'after 20 s, '; '' where nobody has said how long it ran. */
function afterRun(runsMs: readonly number[] = []): string {
  const lastMs = runsMs.at(-1);
  if (lastMs === undefined) return '';
  const seconds = Math.round(lastMs / 1_000);
  if (seconds < 1) return 'at once, ';
  return seconds < 120 ? `after ${seconds} s, ` : `after ${Math.round(seconds / 60)} min, `;
}

function isTrying({ lastEnd, isOnce }: SeenInstance): boolean {
  const neverRan = ['no-program', 'not-executable', 'other-processor'];
  return lastEnd !== null && !neverRan.includes(lastEnd.why ?? '') && isOnce !== true;
}

function afterEnd(seen: SeenInstance): string {
  const { lastEnd, service, isJob } = seen;
  const { memory, mayEnd } = wordsFor(seen);
  if (lastEnd?.why === 'memory') return `give it more \`${memory}\``;
  if (lastEnd?.why === 'no-program' || lastEnd?.why === 'not-executable')
    return 'correct `command` in its file, or the image';
  if (lastEnd?.why === 'other-processor') return 'build the image for the processors of its hosts';
  if (lastEnd?.exitCode === 0 && isJob !== true)
    return `if it is to end, say \`${mayEnd}\` in its file`;
  return hasRun(seen)
    ? `look at \`trellis logs ${service}\``
    : `look at \`trellis service show ${service}\``;
}

/** A program that never began has written nothing; its engine tells why. */
function hasRun({ lastEnd, state, reason }: SeenInstance): boolean {
  if (lastEnd !== null) return lastEnd.exitCode !== null;
  return state === 'exited' || / it ended /.test(reason ?? '');
}

interface Refusal {
  readonly words: string;
  readonly isLasting: boolean | 'perhaps';
  todo(seen: SeenInstance): string;
}

/** Why its host could not make or start it, by the code that the reason begins with; null: that is not what happened. */
function refusalOf(reason: string | null): Refusal | null {
  const [, code = ''] = /^([A-Z][A-Z_]+): /.exec(reason ?? '') ?? [];
  // Another host may have the port free, and is tried next.
  const isPort = code === 'START_FAILED' && /: port \S+ is in use by /.test(reason ?? '');
  const isPart = lackedPart(reason) !== null;
  const known = refusals[isPort ? 'PORT_TAKEN' : isPart ? 'PART_MISSING' : code];
  return known === undefined ? null : { words: plain(reason ?? ''), ...known };
}

/** A directory or device of its host without which a container cannot be made there; null: that is not what keeps it from starting. */
export function lackedPart(reason: string | null): string | null {
  const [, path, graphics] =
    /^CONFLICT: \S+ (?:has no (\/.*)|offers no (graphics processor) to containers)$/.exec(
      reason ?? '',
    ) ?? [];
  return path ?? graphics ?? null;
}

/** True when a start was tried and refused for a reason that the host can tell. */
export function isRefused({ reason }: Pick<SeenInstance, 'reason'>): boolean {
  return refusalOf(reason) !== null;
}

const portTodo = 'free the port, or choose another one in its file';

const refusals: Readonly<Record<string, Omit<Refusal, 'words'>>> = {
  IMAGE_UNAVAILABLE: {
    isLasting: 'perhaps',
    todo: ({ host, image, reason }) => {
      if (reason?.endsWith(' no space is left for it') === true)
        return `make room where the engine of ${host} keeps its images; it is tried again by itself`;
      const isUnreached = reason?.endsWith(' cannot be reached') === true;
      const mend = isUnreached ? 'see to the way to that registry' : 'correct its name or tag';
      // No build has a digest that somebody wrote down before.
      if (image.includes('@sha256:')) return isUnreached ? mend : 'correct its name or digest';
      return `${mend}, or build it on one host and run \`trellis image push ${image}\` there`;
    },
  },
  // The host looks again within a second: an operator who has just freed the port is not told of before.
  PORT_TAKEN: { isLasting: 'perhaps', todo: () => portTodo },
  // A disk may be mounted, and a device be plugged in.
  PART_MISSING: {
    isLasting: 'perhaps',
    todo: () => 'give it to a host that may run this, or take it out of the file',
  },
  CONTAINER_FOREIGN: {
    isLasting: true,
    todo: ({ host }) => `rename or remove that container on ${host}`,
  },
  PROGRAM_FAULT: { isLasting: true, todo: () => 'correct `command` in its file, or the image' },
  NOT_SERVING: {
    isLasting: true,
    todo: ({ service }) =>
      `no version is known that served; apply one that does, or try again with \`trellis service restart ${service}\``,
  },
  START_FAILED: { isLasting: true, todo: afterEnd },
  ENGINE_REFUSED: {
    isLasting: 'perhaps',
    todo: ({ host }) => `look at \`trellis doctor --host ${host}\``,
  },
  GATE_FAULT: {
    isLasting: 'perhaps',
    todo: ({ host }) => `look at \`trellis doctor --host ${host}\``,
  },
  INTERNAL: {
    isLasting: 'perhaps',
    todo: ({ host }) => `look at the log of the daemon of ${host}: ${logPlace}`,
  },
};

/** Without the code that programs read. */
function plain(reason: string): string {
  return reason.replace(/^[A-Z][A-Z_]+: /, '');
}

/** A place that the plan gives to a service. */
export interface SeenSlot {
  /** '<service>-<slot>'. */
  readonly instance: string;
  /** Where the plan has it; null: it found no place. */
  readonly host: { readonly name: string; readonly isGone: boolean } | null;
  /** Nobody hears its host, where it may run on all the same. Absent: it is heard, or what it had has certainly stopped. */
  readonly isUnheard?: true;
  /** Why no host would do, when there is none. */
  readonly whyNowhere: string | null;
  /** On hosts that are there, and, for exclusive work, where its lease is held. */
  readonly instances: readonly SeenInstance[];
  /** Files without which the work cannot start. Absent: it waits for none. */
  readonly files?: AwaitedFiles;
}

/** Work whose files are on a host that does not answer: neither another plan nor another try helps. */
export function judgeWaiting(instance: string, files: AwaitedFiles): Judgement {
  const { host, path, next, storage, isCopied } = files;
  const others =
    next === null
      ? 'no other host has a copy of them'
      : `the newest copy elsewhere is on ${next.host}: ${next.words}`;
  const force = `trellis lease force-active ${storage} --host`;
  const instead =
    storage === null
      ? `give them up: \`trellis host remove ${host}\``
      : !isCopied
        ? `begin on another host with what that has: \`trellis storage begin ${storage} --on HOST\``
        : next === null
          ? `begin with nothing: \`${force} HOST --empty\``
          : `go on with that copy: \`${force} ${next.host}\``;
  return {
    state: 'down',
    cause: `${instance} waits for ${host}, which does not answer and has its files (${path}); ${others}`,
    todo: `bring ${host} back, or ${instead}`,
    host: null,
    isLasting: 'perhaps',
    awaits: host,
  };
}

export function judgeSlot(slot: SeenSlot): Judgement {
  if (slot.files !== undefined) {
    const waiting = judgeWaiting(slot.instance, slot.files);
    return slot.isUnheard === true ? { ...waiting, state: 'unknown' } : waiting;
  }
  // While a host returns, two may run it; one that does well is enough.
  const [best] = slot.instances.map(judgeInstance).toSorted(byState);
  if (best !== undefined) return best;
  if (slot.host === null) {
    const cause = `${slot.instance} fits on no host${slot.whyNowhere === null ? '' : `: ${slot.whyNowhere}`}`;
    const [, role] = /^no host has the role (\S+)$/.exec(slot.whyNowhere ?? '') ?? [];
    const todo =
      role === undefined
        ? 'look at `trellis plan`'
        : `give it to one: \`trellis role add ${role} --host HOST\``;
    return { state: 'down', cause, todo, host: null, isLasting: true };
  }
  if (slot.host.isGone) {
    const { name: awaits } = slot.host;
    const gone = { ...running, todo: `bring ${awaits} back`, awaits };
    const others = 'does not answer, and no other host has taken it over';
    if (slot.isUnheard === true) {
      const cause = `nobody can say whether ${slot.instance} runs: ${awaits} ${others}`;
      return { ...gone, state: 'unknown', cause };
    }
    return { ...gone, state: 'down', cause: `${awaits}, which ran ${slot.instance}, ${others}` };
  }
  return { ...running, state: 'starting', host: slot.host.name };
}

/** The worst of its places speaks for a service. */
export function judgeService(slots: readonly SeenSlot[]): Judgement {
  const judged = slots.map(judgeSlot).toSorted(byState);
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

const order: readonly WorkState[] = [
  'done',
  'running',
  'stopped',
  'standby',
  'stopping',
  'starting',
  'outdated',
  'unknown',
  'unhealthy',
  'down',
  'failing',
];

/** Best first; of equals the one that explains more. */
function byState(a: Judgement, b: Judgement): number {
  return (
    order.indexOf(a.state) - order.indexOf(b.state) ||
    Number(a.isLasting === true) - Number(b.isLasting === true) ||
    Number(a.cause !== null) - Number(b.cause !== null)
  );
}

/** The program of an instance runs now, also where it has kept ending and may end again. */
export function isUpNow({
  state,
  condition,
  steadyMs,
}: Pick<InstanceRow, 'state' | 'condition' | 'steadyMs'>): boolean {
  return state === 'running' && (condition !== 'failing' || steadyMs >= steadyMsMin);
}

/** Everything runs, though some of it has kept ending and may end again. */
export function isAllUp(slots: readonly SeenSlot[]): boolean {
  return slots.map(judgeSlot).every(({ state, isUp }) => isUp === true || isFine(state));
}

function isFine(state: string): boolean {
  return ['running', 'done', 'stopped'].includes(state);
}

/** All of it runs as wanted, and there is something to say of it all the same. */
export function isRemarkable(
  row: Pick<ServiceRow, 'condition' | 'desired' | 'running' | 'healthy' | 'cause'>,
): boolean {
  return row.condition === 'running' && row.cause !== null && isServiceRight(row);
}

export function isServiceRight(
  row: Pick<ServiceRow, 'condition' | 'desired' | 'running' | 'healthy'>,
): boolean {
  return isFine(row.condition) && row.running === row.desired && row.healthy === row.running;
}

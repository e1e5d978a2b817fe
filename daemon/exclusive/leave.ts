/**
 * Gracefully gives up a host's leases before it goes down, so that other hosts need not wait for them to expire. A host
 * that leaves the cluster also passes its role as a voter to another host while it can still vote. It even gives up
 * parked leases (those reserved for it without renewal), because it will not be back soon, if ever.
 */
import type { LeaseApi } from './api.ts';
import {
  abortedByPark,
  handoverInProgress,
  type GuardCommand,
  type GuardReply,
  type LeaseStatus,
} from '../lease/guard-api.ts';
import { isServiceOrStorageLease, type LeaseName } from '../lease/model.ts';
import type { HostId } from '../../crdt/ids.ts';
import { isHeld } from '../plan/leases/holders.ts';
import type { Clock, Log } from '../base/ports.ts';
import { Timers } from '../../plugins/timers.ts';
import { reasonOf } from '../base/errors.ts';

export interface YieldOptions {
  readonly link: Pick<LeaseApi, 'status' | 'command'>;
  readonly clock: Clock;
  /** The reason why the host is giving up its leases, which is reported to other hosts. */
  readonly reason: string;
  /**
   * Whether to keep the leases that an operator has parked (reserved for this host without renewal), because this host
   * will come back.
   */
  readonly keepsParked?: boolean;
  /**
   * Whether systemd is shutting the machine down. A lease that cannot be handed over then stays held until its
   * containers have stopped, after which the guard process releases it or reserves it for this host's return.
   */
  readonly isShutdown?: boolean;
  /** True if this host is the only voter, so that no other host can keep a lease while it is down. */
  readonly isSoleVoter?: boolean;
  readonly signal: AbortSignal;
  readonly progress: (text: string) => void;
}

export interface LeaveOptions extends Omit<YieldOptions, 'reason'> {
  readonly self: HostId;
  readonly planner: LeaseName;
  /** Whether there are live members that could replace this host as a voter. */
  readonly hasOthers: boolean;
  /** Called before the vote is handed over, with the messages about leases that this host still holds. May throw. */
  readonly beforeVote?: (kept: readonly string[]) => Promise<void>;
}

/**
 * How long to wait for another host to replace this one as a voter. This is slow because voters change one at a time,
 * and each change must wait for the longest possible lease duration.
 */
const voteMsMax = 60_000;
const pollMs = 100;
const reason = 'this host is leaving the cluster';

/**
 * Hands over or releases all leases except the planner lease, whose holder manages the voters. Returns messages about
 * anything that failed.
 */
export async function yieldWork(options: YieldOptions): Promise<string[]> {
  const work = heldBy(options).filter((name) => !name.startsWith('planner/'));
  if (work.length > 0)
    options.progress(
      'handing over exclusive services, or stopping them and releasing their leases',
    );
  const outcomes = await Promise.all(work.map((name) => giveAway(name, options)));
  return outcomes.filter((why) => why !== null);
}

/** Gives up all of this host's leases and its role as a voter. Returns messages about anything that failed. */
export async function giveUpLeases(leave: LeaveOptions): Promise<readonly string[]> {
  const options = { ...leave, reason };
  const { planner, hasOthers, progress } = options;
  const left = await yieldWork(options);
  await options.beforeVote?.(left);
  if (isVoter(options) && hasOthers) {
    progress("handing this host's vote over to another host");
    if (!(await waitForVoteHandover(options)))
      left.push(
        "this host's vote could not be handed over; run `trellis env show` to check the quorum",
      );
  }
  // Release the planner lease last, because its holder is the one that changes the voters.
  if (heldBy(options).includes(planner)) await giveAway(planner, options);
  return left;
}

/**
 * Whether an operator has parked the lease, that is, reserved it for this host so that the workload does not move while
 * the host is down.
 */
export function isParkedByOperator({ state, isForMoment }: LeaseStatus): boolean {
  return state === 'parked' && isForMoment !== true;
}

export function heldBy({
  link,
  keepsParked,
}: Pick<YieldOptions, 'link' | 'keepsParked'>): LeaseName[] {
  return (link.status()?.leases ?? [])
    .filter((lease) => isHeld(lease) && !(keepsParked === true && isParkedByOperator(lease)))
    .map(({ name }) => name);
}

/** Gives up one lease, and returns null on success or else the reason. */
async function giveAway(name: LeaseName, options: YieldOptions): Promise<string | null> {
  const { link, signal, isShutdown = false } = options;
  const lease = link.status()?.leases.find((one) => one.name === name);
  const title = lease?.title ?? name;
  const send = (command: GuardCommand): Promise<GuardReply> => link.command(command, signal);
  try {
    // A parked lease is reserved for this host indefinitely. End the reservation first, or no other host could acquire
    // the lease if this one never returns.
    const unparked = lease?.state === 'parked' ? await send({ kind: 'unpark', name }) : null;
    if (unparked?.isOk === false)
      return isShutdown ? null : `cannot end this host's reservation of ${title}: ${unparked.code}`;
    const steps = { ...options, name, title, send };
    if (isShutdown && isServiceOrStorageLease(name)) {
      if (options.isSoleVoter !== true) await handOver(steps);
      return null;
    }
    // A lease that is held for a daemon task has no other candidates.
    const reply = await (isServiceOrStorageLease(name) ? handOverOrRelease(steps) : release(steps));
    if (reply.isOk || reply.code === 'LEASE_NOT_HELD') return null;
    return `cannot release ${title}: ${whyOf(reply)}`;
  } catch (error) {
    return isShutdown ? null : `cannot release ${title}: ${reasonOf(error)}`;
  }
}

function whyOf({ code, details }: Extract<GuardReply, { isOk: false }>): string {
  return typeof details['reason'] === 'string' ? details['reason'] : code;
}

export interface GiveUpSteps extends Pick<
  YieldOptions,
  'clock' | 'signal' | 'reason' | 'progress'
> {
  readonly name: LeaseName;
  readonly title: string;
  readonly send: (command: GuardCommand) => Promise<GuardReply>;
}

/** Hands a lease over if another host is ready, which interrupts its workload least, and otherwise releases it. */
export async function handOverOrRelease(steps: GiveUpSteps): Promise<GuardReply> {
  const reply = await handOver(steps);
  if (reply.isOk || !notHandedOver.has(reply.code)) return reply;
  steps.progress(`no host could take over ${steps.title} (${whyOf(reply)}); releasing its lease`);
  return await release(steps);
}

/** The error codes of a failed handover after which this host still holds the lease. */
const notHandedOver: ReadonlySet<string> = new Set([
  'HANDOVER_ABORTED',
  'LEASE_BUSY',
  'LEASE_FROZEN',
  'GUARD_UNREACHABLE',
]);

/** Waits for a handover that is already in progress, as after a drain. The guard limits how long that can take. */
async function handOver({ name, reason, send, clock, signal }: GiveUpSteps): Promise<GuardReply> {
  for (;;) {
    const reply = await send({ kind: 'switch', name, to: null, reason });
    if (reply.isOk || reply.details['reason'] !== handoverInProgress) return reply;
    await new Timers(clock).pause(pollMs);
    signal.throwIfAborted();
  }
}

/** Releases a lease. The daemon cancels the release of a storage whose last writes no standby receives. */
export async function release({ name, reason, send }: GiveUpSteps): Promise<GuardReply> {
  const reply = await send({ kind: 'release', name, reason });
  if (reply.isOk || reply.details['reason'] !== abortedByPark || !name.startsWith('storage/'))
    return reply;
  return { ...reply, details: { ...reply.details, reason: noStandbyReason } };
}

export const noStandbyReason =
  'no standby can receive the last writes, so the services keep running on their host; bring a standby back, and wait until `trellis storage ls` shows it in sync';

function isVoter({ link, self }: Pick<LeaveOptions, 'link' | 'self'>): boolean {
  return link.status()?.chosen?.config.voters.includes(self) === true;
}

async function waitForVoteHandover(options: LeaveOptions): Promise<boolean> {
  const { clock, signal } = options;
  const dueMs = clock.monotonicMs() + voteMsMax;
  while (isVoter(options)) {
    if (signal.aborted || clock.monotonicMs() >= dueMs) return false;
    await new Timers(clock).pause(pollMs);
  }
  return true;
}

const exitLimitMs = 3_000;

/**
 * Forces the guard process to exit even if it holds leases. The caller must be sure that the guard is no longer needed.
 * Never rejects.
 */
export async function exitGuard(
  link: Pick<LeaseApi, 'command'> & { readonly guard: unknown },
  log: Log,
): Promise<void> {
  if (link.guard === null) return;
  try {
    const limit = AbortSignal.timeout(exitLimitMs);
    const reply = await link.command({ kind: 'exit', isForced: true }, limit);
    if (!reply.isOk) log.info('guard.stays', { failure: reply.code, ...reply.details });
  } catch (error) {
    // The guard may have exited before its reply arrived.
    log.debug('guard.not-told', { command: 'exit', error: String(error) });
  }
}

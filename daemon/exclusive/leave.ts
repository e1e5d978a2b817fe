/**
 * Gracefully gives up a host's leases before it goes down, so that other hosts need not wait for them to expire. A host
 * that leaves the cluster also passes its role as a voter to another host while it can still vote. It even gives up
 * parked leases (those reserved for it without renewal), because it will not be back soon, if ever.
 */
import type { LeaseApi } from './api.ts';
import { handoverInProgress, type LeaseStatus } from '../lease/guard-api.ts';
import { isServiceOrStorageLease, type LeaseName } from '../lease/model.ts';
import type { HostId } from '../../crdt/ids.ts';
import { isHeld } from '../plan/leases/holders.ts';
import type { Clock, Log } from '../ports.ts';
import { reasonOf } from '../../plugins/shared/reason.ts';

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
  if (isVoter(options) && hasOthers) {
    progress("handing this host's vote over to another host");
    if (!(await waitForVoteHandover(options)))
      left.push(
        "this host's vote could not be handed over; run `trellis env show` to check the quorum",
      );
  }
  // Release the planner lease last, because its holder is the one that changes the voters.
  if (heldBy(options).includes(planner)) await release(planner, options);
  return left;
}

/**
 * Whether an operator has parked the lease, that is, reserved it for this host so that the workload does not move while
 * the host is down.
 */
export function isParkedByOperator({ state, isForMoment }: LeaseStatus): boolean {
  return state === 'parked' && isForMoment !== true;
}

function heldBy({ link, keepsParked }: Pick<YieldOptions, 'link' | 'keepsParked'>): LeaseName[] {
  return (link.status()?.leases ?? [])
    .filter((lease) => isHeld(lease) && !(keepsParked === true && isParkedByOperator(lease)))
    .map(({ name }) => name);
}

/**
 * Gives up one lease, and returns null on success or else the reason. A handover is preferred because it transfers the
 * latest data. After a plain release, the next holder would start from its existing replica, which may be behind.
 */
async function giveAway(name: LeaseName, options: YieldOptions): Promise<string | null> {
  const { link, signal, isShutdown = false } = options;
  // Only service and storage leases can be handed over, so a lease held for a daemon task is simply released.
  if (!isServiceOrStorageLease(name)) return await release(name, options);
  const lease = link.status()?.leases.find((one) => one.name === name);
  try {
    if (lease?.state === 'parked') {
      // A parked lease is reserved for this host indefinitely. End the reservation first, or no other host could
      // acquire the lease if this one never returns.
      const reply = await link.command({ kind: 'unpark', name }, signal);
      if (!reply.isOk)
        return isShutdown
          ? null
          : `cannot end this host's reservation of lease ${name}: ${reply.code}`;
    }
    if (isShutdown && options.isSoleVoter === true) return null;
    if (await handOver(name, options)) return null;
  } catch {
    // Ignore the error and try a plain release, which reports the problem if the guard process is unreachable.
  }
  if (isShutdown) return null;
  if (!signal.aborted)
    options.progress(`no host could take over ${lease?.title ?? name}; stopping its services`);
  return await release(name, options);
}

/**
 * Returns whether the lease has left this host. Waits for a handover that is already in progress, as after a drain,
 * because a release would abort it before the latest data is transferred. The guard limits how long it can take.
 */
async function handOver(
  name: LeaseName,
  { link, clock, signal, reason }: YieldOptions,
): Promise<boolean> {
  while (!signal.aborted) {
    const reply = await link.command({ kind: 'switch', name, to: null, reason }, signal);
    if (reply.isOk || reply.code === 'LEASE_NOT_HELD') return true;
    if (reply.details['reason'] !== handoverInProgress) break;
    await new Promise<void>((resolve) => clock.setTimer(pollMs, resolve));
  }
  return false;
}

async function release(
  name: LeaseName,
  { link, signal, reason }: YieldOptions,
): Promise<string | null> {
  try {
    const reply = await link.command({ kind: 'release', name, reason }, signal);
    if (reply.isOk || reply.code === 'LEASE_NOT_HELD') return null;
    return `cannot release lease ${name}: ${reply.code}`;
  } catch (error) {
    return `cannot release lease ${name}: ${reasonOf(error)}`;
  }
}

function isVoter({ link, self }: Pick<LeaveOptions, 'link' | 'self'>): boolean {
  return link.status()?.chosen?.config.voters.includes(self) === true;
}

async function waitForVoteHandover(options: LeaveOptions): Promise<boolean> {
  const { clock, signal } = options;
  const dueMs = clock.monotonicMs() + voteMsMax;
  while (isVoter(options)) {
    if (signal.aborted || clock.monotonicMs() >= dueMs) return false;
    await new Promise<void>((resolve) => clock.setTimer(pollMs, resolve));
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

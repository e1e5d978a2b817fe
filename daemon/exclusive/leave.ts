/**
 * Before a host goes it gives up its leases in order, so that nobody has to wait until they run out. A host that leaves the cluster
 * gives up its vote, too, while the others still count it. Nothing stays parked: this host does not come back soon, or at all.
 */
import type { LeaseApi } from './api.ts';
import type { LeaseStatus } from '../lease/guard-api.ts';
import { isOfObject } from '../lease/model.ts';
import type { LeaseName } from '../lease/model.ts';
import type { HostId } from '../../crdt/ids.ts';
import { isHeld } from '../plan/holders.ts';
import type { Clock, Log } from '../ports.ts';

export interface YieldOptions {
  readonly link: Pick<LeaseApi, 'status' | 'command'>;
  /** Why it goes, as others are told. */
  readonly reason: string;
  /** Parked leases stay parked: this host comes back. */
  readonly keepsParked?: boolean;
  /**
   * systemd is shutting the machine down. A lease that cannot be handed over stays held, and the guard parks or releases it after
   * its containers have stopped.
   */
  readonly isShutdown?: boolean;
  /** No other host can keep a lease while this one is off. */
  readonly isSoleVoter?: boolean;
  readonly signal: AbortSignal;
  readonly progress: (text: string) => void;
}

export interface LeaveOptions extends Omit<YieldOptions, 'reason'> {
  readonly clock: Clock;
  readonly self: HostId;
  readonly planner: LeaseName;
  /** Live members that could have its vote. */
  readonly hasOthers: boolean;
}

/** Voters change one at a time, with the longest exclusion between two changes. */
const voteMsMax = 60_000;
const lookMs = 100;
const reason = 'this host leaves the cluster';

/** All but the planner's lease. Returns what could not be done, for people. */
export async function yieldWork(options: YieldOptions): Promise<string[]> {
  const work = heldBy(options).filter((name) => !name.startsWith('planner/'));
  if (work.length > 0)
    options.progress('handing exclusive work over, or stopping it and giving up its leases');
  const outcomes = await Promise.all(work.map((name) => giveAway(name, options)));
  return outcomes.filter((why) => why !== null);
}

/** Returns what could not be done, for people. */
export async function giveUpLeases(leave: LeaveOptions): Promise<readonly string[]> {
  const options = { ...leave, reason };
  const { planner, hasOthers, progress } = options;
  const left = await yieldWork(options);
  if (isVoter(options) && hasOthers) {
    progress('handing over its vote');
    if (!(await voteIsGone(options)))
      left.push('its vote could not be handed over; `trellis env show` says what is lost');
  }
  // Last: the holder of the planner's lease changes the voters.
  if (heldBy(options).includes(planner)) await release(planner, options);
  return left;
}

/** Parked by an operator, so that the work is there when its host is back. */
export function isParkedForLong({ state, isForMoment }: LeaseStatus): boolean {
  return state === 'parked' && isForMoment !== true;
}

function heldBy({ link, keepsParked }: Pick<YieldOptions, 'link' | 'keepsParked'>): LeaseName[] {
  return (link.status()?.leases ?? [])
    .filter((lease) => isHeld(lease) && !(keepsParked === true && isParkedForLong(lease)))
    .map(({ name }) => name);
}

/**
 * Null: done. Else why not. Handed over where somebody is ready for it: who only takes what was given up has the copies that
 * it happens to have, and this host is not there to be asked for the rest.
 */
async function giveAway(name: LeaseName, options: YieldOptions): Promise<string | null> {
  const { link, signal, reason, isShutdown = false } = options;
  // A lease that was taken by command cannot be handed over.
  if (!isOfObject(name)) return await release(name, options);
  const what = { kind: 'switch', name, to: null, reason } as const;
  try {
    const lease = link.status()?.leases.find((one) => one.name === name);
    if (lease?.state === 'parked') {
      // For a host that does not come back nobody could ever take it.
      const reply = await link.command({ kind: 'unpark', name }, signal);
      if (!reply.isOk) return isShutdown ? null : `lease ${name} stays parked: ${reply.code}`;
    }
    if (isShutdown && options.isSoleVoter === true) return null;
    if ((await link.command(what, signal)).isOk) return null;
  } catch {
    // The answer to the release says what is wrong with the guard.
  }
  return isShutdown ? null : await release(name, options);
}

async function release(
  name: LeaseName,
  { link, signal, reason }: YieldOptions,
): Promise<string | null> {
  try {
    const reply = await link.command({ kind: 'release', name, reason }, signal);
    return reply.isOk ? null : `lease ${name}: ${reply.code}`;
  } catch (error) {
    return `lease ${name}: ${error instanceof Error ? error.message : String(error)}`;
  }
}

function isVoter({ link, self }: Pick<LeaveOptions, 'link' | 'self'>): boolean {
  return link.status()?.chosen?.config.voters.includes(self) === true;
}

async function voteIsGone(options: LeaveOptions): Promise<boolean> {
  const { clock, signal } = options;
  const dueMs = clock.monotonicMs() + voteMsMax;
  while (isVoter(options)) {
    if (signal.aborted || clock.monotonicMs() >= dueMs) return false;
    await new Promise<void>((resolve) => clock.setTimer(lookMs, resolve));
  }
  return true;
}

const exitLimitMs = 3_000;

/** Ends the guard, also while it holds something: the caller knows that nobody misses it. Never rejects. */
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
    // The guard may have ended before its answer arrived.
    log.debug('guard.not-told', { command: 'exit', error: String(error) });
  }
}

/**
 * Helpers shared by the lease operations: finding a lease by name, contacting the guard process (which manages this
 * host's leases), converting its replies to errors, and forwarding a call to the host that holds a lease.
 */
import { ClusterError, errorTable, type ErrorCode, refuse, invalid } from '../../base/errors.ts';
import { hostNames, withHostNames } from '../../member/host-names.ts';
import type { LeaseApi } from '../../exclusive/api.ts';
import type { GuardCommand, GuardReply } from '../../lease/guard-api.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { runOn } from '../find-host.ts';
import {
  holderOf,
  hostName,
  statusOfLease,
  worldOf,
  type Holder,
  type LeaseSubject,
  type LeaseWorld,
} from '../../health/state/lease-view.ts';
import { reportDetail, reportStep } from '../progress.ts';
import type { TypedCall } from '../../commands/call.ts';
import { waitAtMost } from '../until.ts';
import { z } from 'zod';
import { leaseLimits } from '../../lease/model.ts';
import type { leaseCommands } from '../../commands/core/leases.ts';
import type { ParamsOf } from '../handle.ts';
import { onlyMatch } from '../../base/only-match.ts';
import { selfHost } from '../../member/self.ts';

/** How long to wait for the guard process. A restarted guard or daemon reconnects within this time. */
const guardMsMax = 5_000;
/**
 * How long to retry a command while a restarted guard process takes over the leases that the previous one left
 * reserved. This is longer than the guard may postpone commands for that reason.
 */
const guardRestoreMsMax = 15_000;
const askAgainMs = 200;
/** A wait longer than this is reported to the user. */
const quietMs = 1_000;
/** Interval at which the progress message of a slow step is repeated. */
const stillEveryMs = 10_000;

export function leaseWorld(
  context: OperationContext,
  given: { env?: string | undefined },
): LeaseWorld {
  return worldOf(nodeOf(context, given), context.leases);
}

export function leasesOf(context: OperationContext): LeaseApi {
  if (context.leases !== null) return context.leases;
  const host = selfHost(nodeOf(context)).name;
  throw new ClusterError('GUARD_UNREACHABLE', {
    host,
    reason: 'this daemon is not connected to its guard process yet',
  });
}

/** Resolves when this host's guard process has reported its status, or after `guardMsMax` if it has not. */
export async function waitForGuard(context: OperationContext): Promise<void> {
  const leases = leasesOf(context);
  if (leases.status() !== null) return;
  const hasStatus = (): true | null => leases.status() !== null || null;
  if (await waitAtMost(context, quietMs, hasStatus)) return;
  reportStep(context, "waiting for this host's failover process");
  // If the guard process stays unreachable, the next request to it fails with a specific connection error.
  await waitAtMost(context, guardMsMax - quietMs, hasStatus);
}

/**
 * Sends a command to this host's guard process, waiting for the guard if it has just restarted. A rejection is thrown
 * with the guard's error code.
 */
export async function command(
  context: OperationContext,
  what: GuardCommand,
  about: { readonly name: string },
): Promise<GuardReply & { readonly isOk: true }> {
  return requireOk(context, await tryCommand(context, what), about);
}

/** Returns a successful reply of the guard process, and throws a rejection with the guard's error code. */
export function requireOk(
  context: OperationContext,
  reply: GuardReply,
  about: { readonly name: string },
): GuardReply & { readonly isOk: true } {
  if (reply.isOk) return reply;
  const { code, details } = reply;
  if (!Object.hasOwn(errorTable, code))
    throw new ClusterError('INTERNAL', {
      reason: `unexpected reply from the guard process: ${code.slice(0, 60)}`,
    });
  const node = nodeOf(context);
  const names = hostNames(node);
  const self = names.get(node.self.host) ?? 'this host';
  const host = details['host'];
  const why = details['reason'] ?? details['why'];
  throw new ClusterError(code as ErrorCode, {
    env: node.env,
    ...details,
    reason:
      typeof why === 'string' ? withHostNames(why, names) : 'the guard process gave no reason',
    host: typeof host === 'string' ? (names.get(host) ?? host) : self,
    name: about.name,
  });
}

/** Like `command`, but returns a rejection. */
export async function tryCommand(
  context: OperationContext,
  what: GuardCommand,
): Promise<GuardReply> {
  await waitForGuard(context);
  const endMs = context.clock.monotonicMs() + guardRestoreMsMax;
  for (;;) {
    const reply = await sendCommand(context, what, endMs);
    // Retry while the guard process is still starting. It has no configuration yet and has not acted on the command, so
    // retrying is safe.
    const isStarting = reply?.isOk === false && reply.code === 'GUARD_UNREACHABLE';
    if (reply !== null && (!isStarting || context.clock.monotonicMs() >= endMs)) return reply;
    await context.timers.sleep(askAgainMs, context.signal);
  }
}

/**
 * Sends a command to the guard process once. If the process restarts before replying to a lease handover request, waits
 * for the new one and returns null.
 */
async function sendCommand(
  context: OperationContext,
  what: GuardCommand,
  endMs: number,
): Promise<GuardReply | null> {
  try {
    return await leasesOf(context).command(what, context.signal);
  } catch (error) {
    // If the guard process exited before replying, the requested lease handover is no longer in progress, so it is safe
    // to request it again.
    const isLost = error instanceof ClusterError && error.code === 'GUARD_UNREACHABLE';
    if (!isLost || what.kind !== 'switch' || context.clock.monotonicMs() >= endMs) throw error;
  }
  context.progress("this host's failover process restarted; sending the request again");
  await waitForGuard(context);
  return null;
}

export interface LeaseCall {
  readonly env?: string | undefined;
  /** Set if the call was already forwarded, so this host must handle it itself. */
  readonly here: boolean;
}

export function requireHolder(world: LeaseWorld, subject: LeaseSubject): Holder {
  const { name, title } = subject;
  const holder = holderOf(world, name);
  if (holder === null)
    throw new ClusterError('LEASE_NOT_HELD', {
      name: title,
      host: 'any host',
      reason: 'it has no holder',
    });
  if ((world.hosts.get(holder.host)?.liveness ?? 'left') !== 'left') return holder;
  refuse(
    `${title} is reserved for ${hostName(world, holder.host)}, which is no longer a member`,
    `start it on another host with \`trellis lease force-active ${argumentOf(subject)} --host HOST\``,
  );
}

/** Returns the name by which commands refer to a lease. */
export function argumentOf({ name, title }: LeaseSubject): string {
  return title.split(' ').slice(1).join(' ') || name;
}

/**
 * Runs `act` if this host holds the lease, and otherwise forwards the operation to the holder. Fails with
 * LEASE_NOT_HELD or HOST_UNREACHABLE.
 */
export async function onHolder<T>(
  context: OperationContext,
  call: LeaseCall & { readonly forward: TypedCall<T> },
  subject: LeaseSubject,
  act: (world: LeaseWorld, holder: Holder) => Promise<T>,
): Promise<T> {
  const world = await worldWithHolder(context, call, subject);
  const holder = requireHolder(world, subject);
  if (holder.host === world.node.self.host) return act(world, holder);
  const host = hostName(world, holder.host);
  if (call.here) {
    const reason = `the last known holder is ${host}`;
    throw new ClusterError('LEASE_NOT_HELD', {
      name: subject.title,
      host: selfHost(world.node).name,
      reason,
    });
  }
  reportDetail(context, `asking ${host}`);
  return await runOn(context, { id: holder.host, name: host }, call.forward);
}

/**
 * Returns the current state of the leases. Unless another host is known to hold the given lease, first waits for the
 * local guard process, which alone knows whether this host holds it. Throws GUARD_UNREACHABLE.
 */
export async function worldWithHolder(
  context: OperationContext,
  call: LeaseCall,
  subject: LeaseSubject,
): Promise<LeaseWorld> {
  const world = leaseWorld(context, call);
  const holder = holderOf(world, subject.name);
  const isElsewhere = holder !== null && holder.host !== world.node.self.host;
  if (world.status !== null || context.leases === null || isElsewhere) return world;
  await waitForGuard(context);
  await leasesOf(context).look(context.signal);
  return leaseWorld(context, call);
}

/** Runs `act` and reports each state change of the lease as progress, repeating the message if a step is slow. */
export async function withSteps<T>(
  context: OperationContext,
  subject: LeaseSubject,
  act: () => Promise<T>,
): Promise<T> {
  const { clock } = context;
  let lastMessage = '';
  let sinceMs = clock.monotonicMs();
  const report = (): void => {
    const world = leaseWorld(context, {});
    const words = formatLeaseStep(world, subject);
    if (words === lastMessage) return;
    const own = statusOfLease(world, subject.name);
    // Outside a handover, the result of the command says where the lease is.
    const code = own?.moving == null ? 'detail' : 'step';
    if (lastMessage !== '')
      context.progress(words, undefined, own?.gate === 'failed' ? undefined : code);
    lastMessage = words;
    sinceMs = clock.monotonicMs();
  };
  const repeat = (): void => {
    report();
    const forMs = clock.monotonicMs() - sinceMs;
    if (forMs >= stillEveryMs)
      reportDetail(context, `${lastMessage} (${Math.round(forMs / 1_000)} s so far)`);
  };
  report();
  const unsubscribe = leasesOf(context).onChange(report);
  const stopRepeating = context.timers.every(stillEveryMs, repeat);
  try {
    return await act();
  } finally {
    unsubscribe();
    stopRepeating();
  }
}

/** What each state of the lease's cgroup on this host means for the workload, as a suffix for a progress line. */
const gateNotes = {
  none: '',
  closed: '',
  open: '',
  clearing: '; killing its processes on this host',
  failed: '; its processes on this host could not be frozen or killed',
} as const;

function formatLeaseStep(world: LeaseWorld, subject: LeaseSubject): string {
  const { title } = subject;
  const holder = holderOf(world, subject.name);
  const own = statusOfLease(world, subject.name);
  const gate = gateNotes[own?.gate ?? 'none'];
  if (holder === null) return `${title}: not active on any host${gate}`;
  const who = hostName(world, holder.host);
  const moving = own?.moving ?? null;
  if (moving === null) return `${title}: ${holder.state} on ${who}${gate}`;
  const to = moving.to === null ? 'the candidates' : hostName(world, moving.to);
  switch (moving.step) {
    case 'preparing':
      return `${title}: preparing ${to}; still running on ${who}`;
    case 'stopping':
      return `${title}: ${to} is ready; stopping on ${who}`;
    case 'clearing':
      return `${title}: terminating the remaining processes on ${who}`;
    case 'settling':
      return `${title}: copying the latest writes to ${to}`;
  }
}

const wordsMax = 4;

/** A lease name, either as one string or as separate command-line arguments. */
const leaseNameParam = z
  .union([
    z.string().min(1).max(leaseLimits.nameCharsMax),
    z.array(z.string().min(1).max(leaseLimits.nameCharsMax)).min(1).max(wordsMax),
  ])
  .transform((given) => (typeof given === 'string' ? given : given.join(' ')).trim());

export const leaseParams = { name: leaseNameParam };

export type LeaseParams<Name extends keyof typeof leaseCommands> = ParamsOf<
  (typeof leaseCommands)[Name],
  typeof leaseParams
>;

/** Finds a lease by name. Throws LEASE_UNKNOWN, AMBIGUOUS, or INVALID for a service or storage that has no lease. */
export function findLease(world: LeaseWorld, text: string): LeaseSubject {
  const exact = world.subjects.find(({ name }) => name === text);
  if (exact !== undefined) return exact;
  const found = world.subjects.filter((subject) =>
    namesOf(subject).includes(text.replace('/', ' ')),
  );
  const wanted = { kind: 'lease', name: text, list: 'trellis lease ls' };
  if (found.length > 0) return onlyMatch(found, ({ title }) => title, wanted);
  const service = text.replace(/^service[ /]/, '');
  if (world.view.services.has(service))
    throw invalid(`service ${service} is not exclusive, so it has no lease`);
  const storage = text.replace(/^storage[ /]/, '');
  if (world.view.storage.has(storage))
    throw invalid(`storage ${storage} is not exclusive, so it has no lease and cannot be moved`);
  throw new ClusterError('LEASE_UNKNOWN', { name: text });
}

/**
 * Returns the names by which a user can refer to a lease, such as 'service db' and 'db'. A storage's lease also goes by
 * the names of the services that use it, and the lease of the planning host by 'planner'.
 */
function namesOf({ title, name, services }: LeaseSubject): string[] {
  const short = title.slice(title.indexOf(' ') + 1);
  const kind = name.slice(0, name.indexOf('/'));
  return [
    title,
    short,
    ...services.flatMap((service) => [service, `service ${service}`]),
    ...(kind === 'planner' ? ['planner'] : []),
  ];
}

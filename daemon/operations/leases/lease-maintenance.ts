/** Operations that park leases (hold them without renewal, so that they survive a complete shutdown), or yield them. */
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError, invalid, refuse } from '../../base/errors.ts';
import { votersOf } from '../../health/state/quorum.ts';
import { findHost, runOn } from '../find-host.ts';
import { isoTime } from '../../base/format-time.ts';
import type { ParkAnswer, YieldAnswer } from '../../answers/lease.ts';
import { isParkedByOperator, yieldWork } from '../../exclusive/leave.ts';
import { isHostStopping, isSystemdStopping } from '../../guard/host-stopping.ts';
import { isHeld } from '../../plan/leases/holders.ts';
import {
  command,
  leasesOf,
  leaseWorld,
  waitForGuard,
  worldWithHolder,
  requireHolder,
  findLease,
  leaseParams,
} from './lease-commands.ts';
import {
  holderOf,
  hostName,
  statusOfLease,
  type LeaseSubject,
  type LeaseWorld,
} from '../../health/state/lease-view.ts';
import { pollUntil } from '../until.ts';
import { yieldNote } from '../../health/state/yielded-hosts.ts';
import type { Operation, OperationContext } from '../operation.ts';
import { leaseCommands as commands } from '../../commands/core/leases.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { callOf } from '../../commands/call.ts';
import { selfHost } from '../../member/self.ts';

const parkParams = { name: leaseParams.name.optional() };

type ParkParams = ParamsOf<(typeof commands)['lease park'], typeof parkParams>;
type YieldParams = ParamsOf<(typeof commands)['lease yield']>;

export const maintenanceOperations: readonly Operation[] = [
  ...(['park', 'unpark'] as const).map((kind) =>
    handle(commands[`lease ${kind}`], {
      params: parkParams,
      run: (context, given) => setParked(context, given, kind),
    }),
  ),
  handle(commands['lease yield'], (context, given) =>
    given.undo ? undoYield(context, given) : yieldAll(context, given),
  ),
];

/**
 * How long a host refrains from acquiring leases after handing them over for a shutdown. After this time it has either
 * shut down or is evidently not going to.
 */
const abstainMs = 600_000;

async function yieldAll(
  context: OperationContext,
  { keepParked: keepsParked, host }: YieldParams,
): Promise<YieldAnswer> {
  if (host !== undefined)
    throw invalid(
      `--host requires --undo; to hand over the services of ${host}, run \`trellis lease yield\` on that host`,
    );
  const { name: ownName } = selfHost(leaseWorld(context, {}).node);
  const { signal } = context;
  await waitForGuard(context);
  const link = leasesOf(context);
  // Refresh the guard process's status, because an operator may have parked (reserved) a lease since its last report.
  await link.look(signal);
  const world = leaseWorld(context, {});
  const { self } = world.node;
  const work = world.subjects.filter(({ name, objects }) => {
    const own = statusOfLease(world, name);
    const isKept = keepsParked && own !== null && isParkedByOperator(own);
    return objects.length > 0 && holderOf(world, name)?.host === self.host && !isKept;
  });
  const isShutdown = await isSystemdStopping();
  const isStopping = isShutdown || (await isHostStopping());
  const leases = work.map(({ name }) => name);
  link.abstain({ forMs: abstainMs, leases, isShutdown, isHostStopping: isStopping });
  const reason = isStopping ? 'its host is shutting down' : 'its host has yielded its leases';
  const left = await yieldWork({
    link,
    clock: context.clock,
    signal,
    reason,
    keepsParked,
    isShutdown,
    isSoleVoter: votersOf(world).join() === self.host,
    progress: (text) => context.progress(text),
  });
  if (left.length > 0) {
    // The host still runs services, so it must be able to acquire their leases again.
    if (!isShutdown) link.abstain(null);
    throw new ClusterError('HANDOVER_ABORTED', { name: 'on this host', reason: left.join('; ') });
  }
  const kept = isShutdown ? (await link.look(signal)).leases.filter(isHeld) : [];
  const yielded = work.filter(({ name }) => !kept.some((lease) => lease.name === name));
  const untilMs = link.yieldsUntilWallMs();
  return {
    host: ownName,
    leases: yielded.map(({ title }) => title),
    ...(untilMs !== null && { until: isoTime(untilMs) }),
  };
}

async function undoYield(context: OperationContext, given: YieldParams): Promise<YieldAnswer> {
  const { node } = leaseWorld(context, given);
  const host = given.host === undefined ? selfHost(node) : findHost(node, given.host);
  const answer =
    host.id === node.self.host
      ? await endOwnYield(context, host)
      : await runOn(context, host, callOf('lease/yield', { undo: true }));
  // A handover to the host is refused until its next report has arrived.
  await pollUntil(context, {
    timeoutMs: undefined,
    check: () => yieldNote(node, host) === null || null,
    timedOut: () => ({
      what: `waiting for the status of ${host.name}`,
      todo: 'check `trellis lease ls`',
    }),
  });
  return answer;
}

async function endOwnYield(context: OperationContext, host: HostView): Promise<YieldAnswer> {
  const link = leasesOf(context);
  if (await isHostStopping())
    refuse(`${host.name} is shutting down`, 'wait until it has booted again, which ends the yield');
  if (link.yieldsUntilWallMs() === null) return { host: host.name, leases: [], undone: false };
  link.abstain(null);
  return { host: host.name, leases: [], undone: true };
}

async function setParked(
  context: OperationContext,
  given: ParkParams,
  kind: 'park' | 'unpark',
): Promise<ParkAnswer> {
  const early = leaseWorld(context, given);
  const subject = given.name === undefined ? null : findLease(early, given.name);
  const world = subject === null ? early : await worldWithHolder(context, given, subject);
  const host = whereToPark(world, subject, given);
  if (host.id !== world.node.self.host && !given.here) {
    const name = subject === null ? {} : { name: subject.name };
    return await runOn(context, host, callOf(`lease/${kind}`, { ...name, here: true }));
  }
  const title = subject?.title ?? 'everything';
  await waitForGuard(context);
  const { leases: before } = await leasesOf(context).look(context.signal);
  await command(context, { kind, name: subject?.name ?? null }, { name: title });
  const named = before.filter(({ name }) => subject === null || name === subject.name);
  // A guard that has just started lists no leases, although some may be parked.
  if (kind === 'unpark' && named.length > 0 && named.every(({ state }) => state !== 'parked'))
    throw notParkedError(world, subject);
  const leases = subject === null ? [] : [subject.title];
  return { host: selfHost(world.node).name, leases, parked: kind === 'park' };
}

/** Explains that `lease unpark` changed nothing, and names the command that the operator may have meant. */
function notParkedError(world: LeaseWorld, subject: LeaseSubject | null): ClusterError {
  const self = selfHost(world.node);
  const reason = `${subject === null ? 'no lease is' : `${subject.title} is not`} parked on ${self.name}`;
  const [note] = [self, ...world.hosts.values()].flatMap((one) => yieldNote(world.node, one) ?? []);
  return new ClusterError('CONFLICT', {
    reason: note === undefined ? reason : `${reason}, but ${note.text}`,
    todo: note?.todo ?? 'run `trellis lease ls` to see which leases are parked',
  });
}

/**
 * Returns the host on which to run `lease park` or `lease unpark`: the host that was named, otherwise the lease's
 * holder, or this host if no lease was given.
 */
function whereToPark(
  world: LeaseWorld,
  subject: LeaseSubject | null,
  given: ParkParams,
): { readonly id: HostId; readonly name: string } {
  if (given.here) return selfHost(world.node);
  if (given.host !== undefined) return findHost(world.node, given.host);
  if (subject === null) return selfHost(world.node);
  const { host } = requireHolder(world, subject);
  return { id: host, name: hostName(world, host) };
}

/**
 * Operations that park leases (hold them without renewal, so that they survive a complete shutdown), and that force a
 * lease away from a host that an operator declares dead.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError, invalid, refuse } from '../../errors.ts';
import type { GuardReply } from '../../lease/guard-api.ts';
import { votersOf } from '../environments/quorum.ts';
import { findHost, runOn, selfHost } from '../find-host.ts';
import { isoOf } from '../format-time.ts';
import { storageOfLease } from '../services/host-bound-services.ts';
import type { MoveAnswer, ParkAnswer, YieldAnswer } from './lease-answers.ts';
import { isParkedByOperator, yieldWork } from '../../exclusive/leave.ts';
import { isHostStopping, isSystemdStopping } from '../../guard/host-stopping.ts';
import { isHeld } from '../../plan/leases/holders.ts';
import {
  argumentOf,
  command,
  requireOk,
  tryCommand,
  leasesOf,
  leaseWorld,
  waitForGuard,
  withSteps,
  worldWithHolder,
  requireHolder,
  findLease,
  leaseParams,
  type LeaseParams,
} from './lease-commands.ts';
import { lostPrimaryOfLease } from './promote-replica.ts';
import { moveAnswer } from './lease-rows.ts';
import {
  holderOf,
  hostName,
  statusOfLease,
  type LeaseSubject,
  type LeaseWorld,
} from './lease-view.ts';
import { until } from '../until.ts';
import { yieldNote } from './yielded-hosts.ts';
import type { Operation, OperationContext } from '../operation.ts';
import { replicasOf, newer, type HostReplica } from '../data/storage-copies.ts';
import { leaseCommands as commands } from '../../cli/commands/leases.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { callOf } from '../call.ts';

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
  handle(commands['lease force-active'], { params: leaseParams, run: forceActive }),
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
    ...(untilMs !== null && { until: isoOf(untilMs) }),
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
  await until(context, {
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

async function forceActive(
  context: OperationContext,
  given: LeaseParams<'lease force-active'>,
): Promise<MoveAnswer> {
  const world = leaseWorld(context, given);
  const subject = findLease(world, given.name);
  const { name, title } = subject;
  const target =
    given.host === undefined || given.here
      ? selfHost(world.node)
      : findHost(world.node, given.host);
  const holder = holderOf(world, name);
  const from = holder === null ? null : hostName(world, holder.host);
  assertNotLost(world, subject);
  const copies = replicasOfLease(world, subject);
  assertHasFiles(copies, target, { isNamed: given.host !== undefined || given.here, ...given });
  if (holder?.host !== target.id) assertHasRole(subject, copies, target);
  const plan = [...forcePlan(subject, from, target.name), ...copyLines(copies, target.name)];
  const epoch = holder?.epoch ?? 0;
  if (given.dryRun)
    return moveAnswer(world, subject, { from, to: target.name, epoch, tookMs: 0, plan });
  if (given.confirm === undefined || ![given.name, title, name].includes(given.confirm)) {
    throw new ClusterError('CONFIRMATION_NEEDED', {
      action: `forcing a takeover of ${title}`,
      risk: 'if the current holder is still running, two hosts will run the service at the same time and data may be lost',
      confirm: JSON.stringify(given.name),
      plan,
    });
  }
  const of = declaredDeadHost(world, subject, given.of);
  if (target.id !== world.node.self.host) {
    const empty = given.empty ? { empty: true } : {};
    const params = { name, of: of ?? '', confirm: name, here: true, ...empty };
    return await runOn(context, target, callOf('lease/force-active', params));
  }
  const startedMs = context.clock.monotonicMs();
  context.progress('waiting for any existing lease to expire');
  const reply = await withSteps(context, subject, () => force(context, world, subject, of)).catch(
    (error: unknown) => {
      throw withSwitchAdvice(error, subject);
    },
  );
  const after = leaseWorld(context, given);
  return moveAnswer(after, subject, {
    from,
    to: target.name,
    epoch: reply.epoch ?? holderOf(after, name)?.epoch ?? epoch,
    tookMs: Math.round(context.clock.monotonicMs() - startedMs),
  });
}

/**
 * Forces the lease onto this host. A host that does not vote may learn only now that the lease is parked. The operator
 * has declared the last holder dead, which covers that host unless it is online.
 */
async function force(
  context: OperationContext,
  world: LeaseWorld,
  { name, title }: LeaseSubject,
  of: HostId | null,
): Promise<GuardReply & { readonly isOk: true }> {
  const reply = await tryCommand(context, { kind: 'force-active', name, of });
  const found =
    reply.isOk || of !== null ? undefined : (reply.details['holder'] as HostId | undefined);
  const liveness = found === undefined ? null : (world.hosts.get(found)?.liveness ?? 'left');
  return found !== undefined && (liveness === 'dead' || liveness === 'left')
    ? await command(context, { kind: 'force-active', name, of: found }, { name: title })
    : requireOk(context, reply, { name: title });
}

/**
 * Refuses to force a lease away from a holder that is online but has lost its storage data. That host keeps renewing
 * the lease, so it must hand it over with `trellis lease switch`.
 */
function assertNotLost(world: LeaseWorld, subject: LeaseSubject): void {
  const lost = lostPrimaryOfLease(world, subject);
  if (lost === null || holderOf(world, subject.name) === null) return;
  refuse(
    `${lost.host.name} is online and holds ${subject.title}, although its primary data is missing`,
    `run \`trellis lease switch ${lost.storage}\` to continue from the newest replica`,
  );
}

/** Adds advice to a LEASE_BUSY error, which means that the host declared dead is still renewing the lease. */
function withSwitchAdvice(error: unknown, subject: LeaseSubject): unknown {
  if (!(error instanceof ClusterError) || error.code !== 'LEASE_BUSY') return error;
  const reason = `${String(error.details['reason'])}; to move the lease from a host that is online, run \`trellis lease switch ${argumentOf(subject)}\``;
  return new ClusterError('LEASE_BUSY', { ...error.details, reason }, error);
}

function replicasOfLease(world: LeaseWorld, subject: LeaseSubject): readonly HostReplica[] {
  const storage = storageOfLease(world.view, subject);
  return storage === null || storage.isShared === true || storage.driver === 'iscsi'
    ? []
    : replicasOf(world.node, storage);
}

/**
 * Checks that the host to which a lease is being forced has the storage's data. If it has none, or an older copy than
 * another host, throws CONFLICT unless the operator has explicitly chosen that.
 */
function assertHasFiles(
  copies: readonly HostReplica[],
  target: { readonly id: HostId; readonly name: string },
  given: { readonly isNamed: boolean; readonly empty: boolean },
): void {
  const best = copies.find(({ isAlive, hasFiles }) => isAlive && hasFiles);
  const own = copies.find(({ host }) => host === target.id);
  const others = copies.filter(({ hasFiles }) => hasFiles);
  if (others.length === 0 || given.empty) return;
  const all = others.map(({ name, words }) => `${name} has ${words}`).join(', ');
  if (own?.hasFiles !== true) {
    const other =
      best === undefined
        ? 'bring one of those hosts back online'
        : `choose one of those hosts with \`--host ${best.name}\``;
    refuse(
      `${target.name} has none of the storage's data; ${all}`,
      `${other}, or start with empty storage using \`--empty\``,
    );
  }
  if (given.isNamed || best === undefined || newer(best, own) <= 0) return;
  refuse(
    `${best.name} has a newer replica than ${target.name}: ${all}`,
    `choose one with \`--host ${best.name}\` or \`--host ${target.name}\``,
  );
}

/** A lease can be forced onto a host without its role only if that host still has a copy of the storage. */
function assertHasRole(
  { title, role }: LeaseSubject,
  copies: readonly HostReplica[],
  { id, name, roles }: HostView,
): void {
  if (role === null || roles.includes(role) || copies.some(({ host }) => host === id)) return;
  const reason = `it does not have the role ${role}; add it with \`trellis role add ${role} --host ${name}\``;
  throw new ClusterError('LEASE_DENIED', { name: title, host: name, reason });
}

function copyLines(copies: readonly HostReplica[], target: string): string[] {
  if (copies.length === 0) return [];
  const own = copies.find(({ name }) => name === target);
  const others = copies.filter((copy) => copy !== own && copy.hasFiles);
  return [
    `the storage starts from the data on ${target}: ${own?.words ?? 'no data'}`,
    ...others.map(
      ({ name, words, isAlive }) =>
        `${name} has ${words}${isAlive ? '' : ' (not responding)'}; data that exists only there will be quarantined on that host`,
    ),
  ];
}

/**
 * Returns the lease holder that the operator has declared dead. Throws if the lease has since moved to a different
 * host, because the declaration does not cover that host.
 */
function declaredDeadHost(
  world: LeaseWorld,
  { name, title }: LeaseSubject,
  of?: string,
): HostId | null {
  const holder = holderOf(world, name)?.host ?? null;
  if (of === undefined) return holder;
  // The holder of a parked lease may have been removed from the cluster, and a new host may have its name.
  const former = world.node
    .formerHosts()
    .find(
      (host) =>
        host.id === of || (host.id === holder && [host.name, hostName(world, holder)].includes(of)),
    );
  const dead = of === '' ? null : (former ?? findHost(world.node, of)).id;
  if (holder === null || dead === null || holder === dead) return dead;
  const reason = `it is now held by ${hostName(world, holder)}, which was not declared dead`;
  throw new ClusterError('LEASE_BUSY', { name: title, reason });
}

function forcePlan(subject: LeaseSubject, from: string | null, to: string): string[] {
  if (from === to) return [`${to} already holds ${subject.title}`];
  const work = subject.services.length === 0 ? subject.title : subject.services.join(', ');
  return [
    from === null
      ? `${to} acquires ${subject.title}, which has no known holder`
      : `${to} takes over ${subject.title} from ${from} without contacting ${from}`,
    `if ${from ?? 'an unreachable host'} is still running ${work}, two hosts will run it at the same time and data may be lost or corrupted`,
    `first make sure that ${from ?? 'the last holder'} is powered off, or that ${work} is stopped there`,
    'the takeover happens when the lease expires, or immediately if it was reserved with `trellis lease park`',
  ];
}

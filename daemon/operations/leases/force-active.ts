/** `trellis lease force-active`: forces a lease away from a host that an operator declares dead. */
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { storageDriver } from '../../../plugins/storage-api.ts';
import { leaseCommands as commands } from '../../commands/core/leases.ts';
import { ClusterError, reasonOf, refuse } from '../../base/errors.ts';
import type { GuardReply } from '../../lease/guard-api.ts';
import { callOf } from '../../commands/call.ts';
import {
  formatSpan,
  newer,
  replicasOf,
  type HostReplica,
} from '../../health/state/storage-copies.ts';
import { findHost, runOn } from '../find-host.ts';
import { handle } from '../handle.ts';
import type { Operation, OperationContext } from '../operation.ts';
import { storageOfLease } from '../../health/state/host-bound-services.ts';
import type { HostTools } from '../tools.ts';
import type { MoveAnswer } from '../../answers/lease.ts';
import { withArrival } from './lease-arrival.ts';
import {
  argumentOf,
  command,
  findLease,
  leaseParams,
  leaseWorld,
  requireOk,
  tryCommand,
  withSteps,
  type LeaseParams,
} from './lease-commands.ts';
import { moveAnswer } from '../../health/state/lease-rows.ts';
import {
  holderOf,
  hostName,
  type LeaseSubject,
  type LeaseWorld,
} from '../../health/state/lease-view.ts';
import { lostPrimaryOfLease } from './promote-replica.ts';
import { selfHost } from '../../member/self.ts';

type Given = LeaseParams<'lease force-active'>;
type Acquired = GuardReply & { readonly isOk: true };
type Tools = Pick<HostTools, 'plugin'>;

export function forceActiveOperation(tools: Tools): Operation {
  const run = withArrival((context, given: Given) => forceActive(context, given, tools), {
    isRetried: true,
  });
  return handle(commands['lease force-active'], { params: leaseParams, run });
}

async function forceActive(
  context: OperationContext,
  given: Given,
  tools: Tools,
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
  const isOutdated = copies.some((copy) => copy.host === target.id && !copy.isInSync);
  const isEmpty = given.empty && isOutdated && replicatedStorage(world, subject) !== null;
  const data = copyLines(copies, target.name, { isEmpty, nowMs: context.clock.wallMs() });
  const plan = [...forcePlan(subject, from, target.name), ...(from === target.name ? [] : data)];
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
  if (!given.here && from !== target.name && data[0] !== undefined) context.progress(data[0]);
  if (target.id !== world.node.self.host) {
    const empty = given.empty ? { empty: true } : {};
    const params = { name, of: of ?? '', confirm: name, here: true, ...empty };
    return await runOn(context, target, callOf('lease/force-active', params));
  }
  const startedMs = context.clock.monotonicMs();
  context.progress('waiting for any existing lease to expire');
  const acquire = (): Promise<Acquired> =>
    withSteps(context, subject, () => force(context, world, subject, of)).catch(
      (error: unknown) => {
        throw withSwitchAdvice(error, subject);
      },
    );
  const reply = await withStorage(world, subject, { tools, isEmpty }, acquire);
  const after = leaseWorld(context, given);
  return moveAnswer(after, subject, {
    from,
    to: target.name,
    epoch: reply.epoch ?? holderOf(after, name)?.epoch ?? epoch,
    tookMs: Math.round(context.clock.monotonicMs() - startedMs),
  });
}

function replicatedStorage({ view }: LeaseWorld, subject: LeaseSubject): Storage | null {
  const storage = view.storage.get(subject.storage ?? '');
  return storage?.driver === 'sync' ? storage : null;
}

/** Acquires the lease, and waits until the data of its replicated storage is at the storage's path. */
async function withStorage(
  world: LeaseWorld,
  subject: LeaseSubject,
  { tools, isEmpty }: { readonly tools: Tools; readonly isEmpty: boolean },
  acquire: () => Promise<Acquired>,
): Promise<Acquired> {
  const storage = replicatedStorage(world, subject);
  if (storage === null) return await acquire();
  const driver = tools.plugin(storageDriver);
  const fail = (error: unknown): never => {
    const { name: host } = selfHost(world.node);
    const reason = `its data cannot be mounted: ${reasonOf(error)}`;
    const todo = `fix that and run the command again; \`trellis storage ls\` shows all copies`;
    throw new ClusterError('MOVE_FAILED', { name: subject.title, host, reason, todo }, error);
  };
  const problem = driver.problemOf(storage.id);
  if (problem !== null && holderOf(world, subject.name)?.host !== world.node.self.host)
    fail(problem);
  const takeOver = async (): Promise<Acquired> => {
    const reply = await acquire();
    if (reply.epoch !== undefined) await driver.activate(storage.id, reply.epoch).catch(fail);
    return reply;
  };
  return await (isEmpty ? driver.startingEmpty(storage.id, takeOver) : takeOver());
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
): Promise<Acquired> {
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

function copyLines(
  copies: readonly HostReplica[],
  target: string,
  { isEmpty, nowMs }: { readonly isEmpty: boolean; readonly nowMs: number },
): string[] {
  if (copies.length === 0) return [];
  const own = copies.find(({ name }) => name === target);
  const others = copies.filter((copy) => copy !== own && copy.hasFiles);
  const age =
    own?.dataAtMs === undefined ? '' : ` (${formatSpan(Math.max(0, nowMs - own.dataAtMs))} ago)`;
  const data = `${own?.words ?? 'no data'}${age}`;
  const kept = own?.hasFiles === true ? `, which keeps its data in quarantine: ${data}` : '';
  return [
    isEmpty
      ? `the storage starts empty on ${target}${kept}`
      : `the storage starts from the data on ${target}: ${data}`,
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

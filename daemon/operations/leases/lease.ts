/**
 * `trellis lease …`: shows who holds each lease and who could, and moves leases. Queries use this host's view.
 * Operations that change the holder run on the holder, because only the holder can give up a lease.
 */
import { pointerOf } from '../../../crdt/document/leaves.ts';
import { ClusterError, invalid } from '../../base/errors.ts';
import {
  handOverOrRelease,
  noStandbyReason,
  release as releaseLease,
} from '../../exclusive/leave.ts';
import type { GuardCommand, GuardReply } from '../../lease/guard-api.ts';
import { isHostLocal } from '../../plan/data/storage-files.ts';
import { replicasOf } from '../../health/state/storage-copies.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import { storageOfLease, replicationAdvice } from '../../health/state/host-bound-services.ts';
import { findHost, runOn } from '../find-host.ts';
import type { CandidateRow, LeaseDetails, LeaseRow, MoveAnswer } from '../../answers/lease.ts';
import {
  command,
  leaseWorld,
  onHolder,
  requireOk,
  tryCommand,
  withSteps,
  findLease,
  leaseParams,
  type LeaseParams,
} from './lease-commands.ts';
import { withArrival } from './lease-arrival.ts';
import { maintenanceOperations } from './lease-maintenance.ts';
import {
  candidateRows,
  leaseDetails,
  leaseRows,
  moveAnswer,
  isFrozen,
} from '../../health/state/lease-rows.ts';
import {
  candidatesOfLease,
  holderOf,
  hostName,
  isNewCandidate,
  type LeaseSubject,
  type LeaseWorld,
} from '../../health/state/lease-view.ts';
import { rescue, rescueOf, rescuePlan, promoteLocalReplica } from './promote-replica.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { editAndPlan } from '../planning/planning.ts';
import { leaseCommands as commands } from '../../commands/core/leases.ts';
import { handle } from '../handle.ts';
import { callOf } from '../../commands/call.ts';
import { waitAtMost } from '../until.ts';
import type { HostView } from '../../../crdt/model.ts';
import { copyForMove, makeCopy, type CopyForMove } from './copy-for-move.ts';
import { storageFactOf } from '../../exclusive/storage-facts.ts';
import { waitForRollouts } from '../services/wait-for-rollouts.ts';

export const leaseOperations: readonly Operation[] = [
  handle(commands['lease ls'], (context, given) => list(leaseWorld(context, given))),
  handle(commands['lease show'], { params: leaseParams, run: show }),
  handle(commands['lease switch'], { params: leaseParams, run: withArrival(switchOver) }),
  handle(commands['lease release'], { params: leaseParams, run: release }),
  ...(['freeze', 'unfreeze'] as const).map((action) =>
    handle(commands[`lease ${action}`], {
      params: leaseParams,
      run: (context, given) => setFrozen(context, given, action),
    }),
  ),
  ...maintenanceOperations,
];

function list(world: LeaseWorld): readonly LeaseRow[] {
  const subjects = new Map(world.subjects.map((subject) => [subject.name, subject]));
  return leaseRows(world).map((row) => {
    const subject = subjects.get(row.name);
    // A frozen lease excludes every host, which its row already says.
    if (subject === undefined || row.frozen) return row;
    const ineligible = candidateRows(world, subject)
      .filter(({ isHolder, mayTake }) => !isHolder && !mayTake)
      .map(({ host, reasons }) => ({ host, reasons }));
    return ineligible.length === 0 ? row : { ...row, ineligible };
  });
}

/**
 * Returns a lease's details. Asks the host that holds it if possible, because only that host knows the remaining time,
 * whether its containers are frozen, and the complete history.
 */
async function show(
  context: OperationContext,
  given: LeaseParams<'lease show'>,
): Promise<LeaseDetails> {
  const world = leaseWorld(context, given);
  const subject = findLease(world, given.name);
  const mine = leaseDetails(world, subject);
  const holder = holderOf(world, subject.name);
  const isMine = holder === null || holder.host === world.node.self.host;
  if (given.here || isMine || context.caller.session === null) return mine;
  const host = { id: holder.host, name: hostName(world, holder.host) };
  try {
    return await runOn(context, host, callOf('lease/show', { name: subject.name, here: true }));
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    context.log.debug('lease.holder-not-asked', { holder: host.name, error: error.code });
    return mine;
  }
}

async function switchOver(
  context: OperationContext,
  given: LeaseParams<'lease switch'>,
): Promise<MoveAnswer> {
  const subject = findLease(leaseWorld(context, given), given.name);
  if (given.to !== undefined) await waitUntilListed(context, subject, given.to);
  const asked = leaseWorld(context, given);
  if (given.here && given.lost !== undefined)
    return await promoteLocalReplica(context, subject, { lost: given.lost, dryRun: given.dryRun });
  // Check whether lost data must be recovered from a replica, unless the call was forwarded: this host then has no
  // login with which to call the replica's host.
  if (!given.here && !isFrozen(asked, subject)) {
    const found = rescueOf(asked, subject, given.to);
    if (found !== null && given.dryRun) {
      const plan = rescuePlan(found, formatWorkload(subject));
      const from = found.isHeld ? found.lost.host.name : null;
      return moveAnswer(asked, subject, { from, to: null, epoch: 0, tookMs: 0, plan });
    }
    if (found !== null) return await rescue(context, subject, found, () => release(context, given));
  }
  const isNamed = !given.here && given.to !== undefined && !isFrozen(asked, subject);
  const copy = isNamed ? copyForMove(asked, subject, findHost(asked.node, given.to!)) : null;
  if (given.dryRun) return switchPlan(asked, subject, given.to, copy);
  if (copy !== null) await makeCopy(context, subject, copy, given.timeoutMs);
  const to = given.to === undefined ? {} : { to: given.to };
  const forward = callOf('lease/switch', { ...to, name: subject.name, here: true });
  return onHolder(context, { ...given, forward }, subject, async (world, holder) => {
    const target = given.to === undefined ? null : findHost(world.node, given.to);
    const from = hostName(world, holder.host);
    const { name, title } = subject;
    if (target?.id === holder.host)
      return moveAnswer(world, subject, { from, to: from, epoch: holder.epoch, tookMs: 0 });
    assertCanSwitch(world, subject, target);
    await waitForRollouts(context, subject.services);
    const startedMs = context.clock.monotonicMs();
    const reason = `switched by ${context.caller.session?.operator ?? 'root'}`;
    const what = { kind: 'switch', name, to: target?.id ?? null, reason } as const;
    const reply = await withSteps(context, subject, () => command(context, what, { name: title }));
    const after = leaseWorld(context, given);
    const seen = holderOf(after, name);
    const newHolder = reply.holder ?? target?.id ?? seen?.host ?? null;
    return moveAnswer(after, subject, {
      from,
      to: newHolder === null ? null : hostName(world, newHolder),
      epoch: reply.epoch ?? seen?.epoch ?? 0,
      tookMs: Math.round(context.clock.monotonicMs() - startedMs),
    });
  });
}

const listedWaitMsMax = 10_000;

/** Waits for a target that has all data and is about to be listed by the guard process and the voters, as after `host undrain`. */
async function waitUntilListed(
  context: OperationContext,
  subject: LeaseSubject,
  to: string,
): Promise<void> {
  const target = findHost(nodeOf(context), to);
  const isListed = (): true | null => {
    const world = leaseWorld(context, {});
    if (isNewCandidate(world, subject, target.id)) return null;
    const copy = storageFactOf(world.node, target)?.storage.find(
      ({ name }) => name === subject.storage,
    );
    return copy?.state === 'replica' && !copy.isInSync && copy.lagMs === 0 ? null : true;
  };
  if (isListed() === null) await waitAtMost(context, listedWaitMsMax, isListed);
}

/** Rejects a lease handover that the guard process would also reject, in order to give a more helpful error message. */
function assertCanSwitch(world: LeaseWorld, subject: LeaseSubject, target: HostView | null): void {
  const rows = candidateRows(world, subject).filter((row) => !row.isHolder);
  const name = subject.title;
  if (isFrozen(world, subject)) {
    const reason = world.view.isFrozen ? 'the environment is frozen' : 'an operator froze it';
    throw new ClusterError('LEASE_FROZEN', { name, reason });
  }
  const storage = storageOfLease(world.view, subject);
  const advice = storage !== null && isHostLocal(storage) ? [replicationAdvice(storage)] : [];
  if (target === null) {
    if (rows.some((row) => row.mayTake || mayBeOutdated(row))) return;
    const why = rows.map((row) => `${row.host}: ${row.reasons.map(({ text }) => text).join(', ')}`);
    const reason =
      why.length === 0 ? 'there is no other candidate' : [...why, ...advice].join('; ');
    throw new ClusterError('NO_CANDIDATE', { name, reason });
  }
  const host = target.name;
  const row = rows.find((one) => one.host === host);
  if (row === undefined) {
    const reason = 'it is not a candidate for this lease';
    throw new ClusterError('LEASE_DENIED', { name, host, reason });
  }
  const [first] = row.reasons;
  if (first === undefined || mayBeOutdated(row)) return;
  const reason = row.reasons.map(({ text }) => text).join(', ');
  if (first.code === 'gate-fault') throw new ClusterError('GATE_FAULT', { host, reason });
  if (first.code === 'not-in-sync')
    throw new ClusterError('STALE_COPY', { name: subject.storage, host, reason });
  throw new ClusterError('LEASE_DENIED', { name, host, reason: [reason, ...advice].join('; ') });
}

/**
 * Whether the reasons why a host cannot take a lease may be outdated, for example because its guard process has since
 * restarted. If so, the handover is attempted anyway, and the current holder asks that host directly.
 */
function mayBeOutdated({ place, reasons }: CandidateRow): boolean {
  if (place === null || reasons.length === 0) return false;
  return reasons.every(({ code }) => code === 'guard-down' || code === 'unfit');
}

function switchPlan(
  world: LeaseWorld,
  subject: LeaseSubject,
  to: string | undefined,
  copy: CopyForMove | null,
): MoveAnswer {
  const target = to === undefined ? null : findHost(world.node, to);
  const rows = candidateRows(world, subject);
  const where =
    target?.name ?? rows.find((row) => row.mayTake)?.host ?? 'the best candidate that is ready';
  return planned(world, subject, (from) => {
    // The lease is already on the requested host, so nothing would stop and there is nothing to confirm.
    if (from === target?.name) return [];
    if (copy === null) assertCanSwitch(world, subject, target);
    return [
      ...(copy === null ? [] : [copy.line]),
      `gracefully stop ${formatWorkload(subject)} on ${from} and start it on ${where}`,
    ];
  });
}

async function release(
  context: OperationContext,
  given: LeaseParams<'lease release'>,
): Promise<MoveAnswer> {
  const asked = leaseWorld(context, given);
  const subject = findLease(asked, given.name);
  if (given.dryRun) {
    assertStandbyCanFollow(asked, subject);
    return planned(asked, subject, (from) => [
      `stop ${formatWorkload(subject)} on ${from} and release ${subject.title}`,
      candidateRows(asked, subject).some((row) => row.mayTake)
        ? 'another candidate may take over; this host will not reacquire the lease for 15 s'
        : candidatesOfLease(asked, subject).length > 1
          ? 'no other candidate is currently eligible: the service will be down for at least 15 s'
          : 'there is no other candidate: the service will be down for at least 15 s',
    ]);
  }
  const forward = callOf('lease/release', { name: subject.name, here: true });
  return onHolder(context, { ...given, forward }, subject, async (world, holder) => {
    const startedMs = context.clock.monotonicMs();
    const reason = `released by ${context.caller.session?.operator ?? 'root'}`;
    const reply = await releaseOrHandOver(context, world, subject, reason);
    const tookMs = Math.round(context.clock.monotonicMs() - startedMs);
    return moveAnswer(leaseWorld(context, given), subject, {
      from: hostName(world, holder.host),
      to: reply.holder === undefined ? null : hostName(world, reply.holder),
      epoch: reply.epoch ?? holder.epoch,
      tookMs,
    });
  });
}

/** Refuses the preview of a release that the holder would cancel, because all standbys of the storage are offline. */
function assertStandbyCanFollow(world: LeaseWorld, { name, title, storage }: LeaseSubject): void {
  const found = world.view.storage.get(storage ?? '');
  const holder = holderOf(world, name)?.host;
  if (found?.driver !== 'sync' || holder === undefined) return;
  const standbys = replicasOf(world.node, found).filter(({ host }) => host !== holder);
  if (standbys.length === 0 || standbys.some(({ isAlive, hasFiles }) => isAlive && hasFiles))
    return;
  throw new ClusterError('HANDOVER_ABORTED', { name: title, reason: noStandbyReason });
}

/** Releases a lease, and returns its new holder if it was handed over. Only replicated storage is, to shorten the outage. */
async function releaseOrHandOver(
  context: OperationContext,
  world: LeaseWorld,
  subject: LeaseSubject,
  reason: string,
): Promise<Pick<GuardReply & { isOk: true }, 'holder' | 'epoch'>> {
  const { name, title, storage } = subject;
  const isCopied = storage !== null && world.view.storage.get(storage)?.driver === 'sync';
  const isWanted = candidateRows(world, subject).some((row) => !row.isHolder && row.mayTake);
  const { clock, signal } = context;
  const send = (what: GuardCommand): Promise<GuardReply> => tryCommand(context, what);
  const progress = (text: string): void => context.progress(text);
  const steps = { name, title, reason, send, clock, signal, progress };
  const giveUp = isCopied && isWanted ? handOverOrRelease : releaseLease;
  const reply = await withSteps(context, subject, () => giveUp(steps));
  return requireOk(context, reply, { name: title });
}

function planned(
  world: LeaseWorld,
  subject: LeaseSubject,
  lines: (from: string) => readonly string[],
): MoveAnswer {
  const holder = holderOf(world, subject.name);
  const from = holder === null ? null : hostName(world, holder.host);
  const plan = from === null ? [] : lines(from);
  const epoch = holder?.epoch ?? 0;
  return moveAnswer(world, subject, { from, to: null, epoch, tookMs: 0, plan });
}

function formatWorkload({ services, title }: LeaseSubject): string {
  return services.length === 0 ? `the workload of ${title}` : services.join(', ');
}

function setFrozen(
  context: OperationContext,
  given: LeaseParams<'lease freeze'>,
  action: 'freeze' | 'unfreeze',
): Promise<EditAnswer> {
  const subject = findLease(leaseWorld(context, given), given.name);
  const [own, ...followers] = subject.objects;
  if (own === undefined)
    throw invalid(
      `${subject.title} cannot be frozen individually; freeze the whole environment with \`trellis env set frozen on\``,
    );
  // A lease is frozen if its storage or any of its services has the flag, so unfreezing must clear the flag on all
  // of them.
  const objects = action === 'freeze' ? [own] : [own, ...followers];
  return editAndPlan(context, given, {
    message: `${action} ${subject.title}`,
    puts: objects.map((object) => ({
      object,
      pointer: pointerOf('lease', 'frozen'),
      value: action === 'freeze' ? true : null,
    })),
  });
}

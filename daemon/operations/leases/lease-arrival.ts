/** Waits until the services of a lease are ready on the host that it has moved to. */
import { ClusterError } from '../../base/errors.ts';
import { formatCauses, nextStep, serviceStates } from '../../health/services/service-states.ts';
import { ongoingWork, type ServiceStatus } from '../../health/services/service-status.ts';
import { listed } from '../../../crdt/listed.ts';
import type { OperationContext } from '../operation.ts';
import { reportStep } from '../progress.ts';
import { pollUntil } from '../until.ts';
import { warningMark } from '../../answers/wire.ts';
import type { MoveAnswer } from '../../answers/lease.ts';
import { findLease, leaseWorld, type LeaseParams } from './lease-commands.ts';
import { candidateRows } from '../../health/state/lease-rows.ts';
import {
  holderOf,
  hostName,
  type LeaseSubject,
  type LeaseWorld,
} from '../../health/state/lease-view.ts';
import { leaseSubjects } from '../../plan/leases/leases.ts';
import { mayStay } from '../../plan/leases/candidates.ts';

/**
 * How long the services must stay ready, or keep failing. A process may exit right after its start, and the host's
 * report of an earlier failure may be outdated.
 */
const confirmMs = 2_000;

type MoveParams = Omit<LeaseParams<'lease switch'>, 'to' | 'lost'>;

interface Arrival {
  /** The name of the host that has acquired the lease, and the epoch that it got. */
  readonly host: string;
  readonly epoch: number;
  readonly timeoutMs?: number | undefined;
}

/**
 * Makes an operation that moves a lease wait for its services. A forwarded call leaves that to its caller. With
 * `isRetried`, it also waits if the target already held the lease, as after an attempt that failed.
 */
export function withArrival<Given extends MoveParams>(
  move: (context: OperationContext, given: Given) => Promise<MoveAnswer>,
  { isRetried = false } = {},
): typeof move {
  return async (context, given) => {
    const isAwaited = !given.here && !given.dryRun && !given.noWait;
    const ended = isAwaited ? failedJobs(leaseWorld(context, given)) : [];
    const answer = await move(context, given);
    const { from, to: host, epoch, name } = answer;
    if (!isAwaited || host === null) return answer;
    if (host === from && !isRetried) return answer;
    const movedMs = context.clock.monotonicMs();
    const subject = findLease(leaseWorld(context, given), name);
    if (subject.services.length === 0) return answer;
    const { timeoutMs } = given;
    const skipped = subject.services.filter((one) => ended.includes(one));
    if (skipped.length > 0)
      context.progress(
        `${warningMark}not waiting for ${listed(skipped)}: a job had already failed before the move; see \`trellis status\``,
      );
    const services = subject.services.filter((one) => !skipped.includes(one));
    const arrival = { host, epoch, timeoutMs };
    const readyMs = await waitForArrival(context, { ...subject, services }, arrival);
    const tookMs = Math.round(answer.tookMs + readyMs - movedMs);
    return { ...answer, tookMs, ...(skipped.length === 0 && { isReady: true }) };
  };
}

/** Returns the jobs that have failed, and the services that wait for them. A move is not to blame for those. */
function failedJobs(world: LeaseWorld): readonly string[] {
  const all = serviceStates(world);
  const jobs = all.flatMap(({ row, slots }) =>
    slots
      .flatMap(({ instances }) => instances)
      .some(({ isOnce, state, lastEnd }) => isOnce && state !== 'running' && lastEnd?.exitCode)
      ? row.name
      : [],
  );
  const blocked = all.flatMap(({ row, waitsFor = '' }) =>
    jobs.includes(waitsFor) ? row.name : [],
  );
  return [...jobs, ...blocked];
}

/**
 * Resolves with the monotonic time at which the services became ready. Rejects with MOVE_FAILED if one of them fails or
 * the lease leaves the host again, and otherwise with TIMED_OUT.
 */
async function waitForArrival(
  context: OperationContext,
  subject: LeaseSubject,
  first: Arrival,
): Promise<number> {
  let arrival = first;
  let { host } = first;
  const { timeoutMs } = first;
  const { clock } = context;
  let pending: readonly ServiceStatus[] = [];
  let last = { outcome: '', sinceMs: 0 };
  const check = (): number | null => {
    const world = leaseWorld(context, {});
    const own = serviceStates(world).filter(
      ({ row }) => row.enabled && subject.services.includes(row.name),
    );
    const next = plannedSuccessor(world, subject, arrival);
    if (next !== null) {
      reportStep(
        context,
        `${subject.title} has moved on to ${next.host}, because ${host} may not keep it`,
      );
      [arrival, host] = [next, next.host];
    }
    assertStillHeld(world, subject, arrival, pending);
    if (own.length === 0) return clock.monotonicMs();
    pending = own.filter((status) => !isReadyOn(host, status));
    const failed = pending.find((status) => hasFailedOn(host, status));
    const outcome = pending.length === 0 ? 'ready' : failed === undefined ? 'starting' : 'failed';
    if (last.outcome === '') reportStep(context, `waiting for ${namesOf(own)} on ${host}`);
    if (outcome !== last.outcome) last = { outcome, sinceMs: clock.monotonicMs() };
    if (outcome === 'starting' || clock.monotonicMs() - last.sinceMs < confirmMs) return null;
    if (failed === undefined) return last.sinceMs;
    throw new ClusterError('MOVE_FAILED', { name: subject.title, host, ...explain(failed) });
  };
  return await pollUntil(context, {
    timeoutMs,
    check,
    isProgressing: () => pending.some((status) => ongoingWork(status).length > 0),
    timedOut: () => {
      const { reason, todo } = pending[0] === undefined ? unconfirmed : explain(pending[0]);
      return { what: `starting ${subject.title} on ${host}`, todo: `${reason}; ${todo}` };
    },
  });
}

const unconfirmed = { reason: 'its services have only just started', todo: 'run `trellis status`' };

/** A lease that was forced onto a host which the plan rules out moves on as soon as another host has its data. */
function plannedSuccessor(
  world: LeaseWorld,
  { name }: LeaseSubject,
  { host, epoch }: Arrival,
): Arrival | null {
  const [holder, inputs] = [holderOf(world, name), world.node.leaseInputs()];
  if (holder === null || holder.epoch <= epoch || inputs === null) return null;
  const [subject, target] = [
    leaseSubjects(inputs).get(name),
    inputs.hosts.find((one) => one.name === host),
  ];
  if (subject === undefined || target === undefined || mayStay(subject, inputs, target.id))
    return null;
  return { host: hostName(world, holder.host), epoch: holder.epoch };
}

function assertStillHeld(
  world: LeaseWorld,
  subject: LeaseSubject,
  { host, epoch }: Arrival,
  pending: readonly ServiceStatus[],
): void {
  const holder = holderOf(world, subject.name);
  const next = holder === null || holder.epoch <= epoch ? host : hostName(world, holder.host);
  if (next === host) return;
  const [refusal] = candidateRows(world, subject).find((row) => row.host === host)?.reasons ?? [];
  const failed = pending.find(({ judged }) => judged.host === host && judged.isLasting !== false);
  const { reason, todo } =
    failed === undefined
      ? {
          reason: refusal?.text ?? 'the lease moved again',
          todo: `check \`trellis lease show ${subject.title}\``,
        }
      : explain(failed);
  const details = { name: subject.title, host, holder: next, todo };
  throw new ClusterError('MOVE_FAILED', { ...details, reason: `${reason}; it is now on ${next}` });
}

/** The instances on the previous holder may still be reported as running. */
function isReadyOn(host: string, { row, slots }: ServiceStatus): boolean {
  const instances = slots.flatMap((slot) => slot.instances);
  return row.healthy >= row.desired && instances.every((one) => one.host === host);
}

/** A process that exits and is restarted may only be waiting for its database. */
function hasFailedOn(host: string, { judged }: ServiceStatus): boolean {
  const { isLasting, isTrying, cannotStart } = judged;
  return (
    judged.host === host && (cannotStart === true || (isLasting === true && isTrying !== true))
  );
}

function explain(status: ServiceStatus): { readonly reason: string; readonly todo: string } {
  const { row } = status;
  return {
    reason: formatCauses(row) || `${row.name} is not ready`,
    todo: row.todo ?? nextStep(status),
  };
}

function namesOf(statuses: readonly ServiceStatus[]): string {
  return listed(statuses.map(({ row }) => row.name));
}

/** Finds running services that are meant to survive their host, but that no other host could take over now. */
import { candidateRows, isFrozen } from '../operations/leases/lease-rows.ts';
import type { CandidateRow } from '../operations/leases/lease-answers.ts';
import {
  holderOf,
  hostName,
  type LeaseSubject,
  type LeaseWorld,
} from '../operations/leases/lease-view.ts';
import { isPinnedAway } from '../../crdt/kinds/placement.ts';
import { isHostLocal } from '../plan/data/storage-files.ts';
import {
  formatRefusals,
  refusalAdvice,
  unfreezeAdvice,
  yieldedHosts,
} from './services/lease-waits.ts';
import { objectRefs, type Problem } from './problem.ts';
import { slowDeadlineMs, startDeadlineMs } from './alerts/service-progress.ts';

export interface FailoverRisk extends Problem {
  /**
   * - `parked`, `yielded`: an operator has suspended failover for maintenance. `status` fails at once.
   * - `preparing`, `refused`: no standby is ready. `status` fails when the alert is raised.
   * - `known`: a freeze or drain, or a problem that has its own finding, such as an offline host.
   */
  readonly obstacle: 'parked' | 'yielded' | 'preparing' | 'refused' | 'known';
}

const knownReasons: ReadonlySet<string> = new Set([
  'dead',
  'drained',
  'host-frozen',
  'not-in-sync',
  'engine-down',
  'guard-down',
  'gate-fault',
]);

export function failoverRisks(
  world: LeaseWorld,
  subjects: readonly LeaseSubject[] = world.subjects,
): readonly FailoverRisk[] {
  return subjects.flatMap((subject) => {
    const holder = holderOf(world, subject.name);
    const services = subject.services.filter((name) => world.view.services.get(name)?.isEnabled);
    if (holder === null || holder.state === 'stopping' || services.length === 0) return [];
    if (world.hosts.get(holder.host)?.liveness !== 'alive') return [];
    const host = hostName(world, holder.host);
    const found = obstacleOf(world, subject, holder.state === 'parked' ? host : null);
    if (found === null) return [];
    const name = subject.storage ?? services[0]!;
    return {
      ...found,
      code: 'no-failover',
      severity: 'warn',
      subject: name,
      objects: objectRefs(subject.storage === null ? 'service' : 'storage', [name]),
      text: `${name} cannot fail over from ${host} (${found.text})`,
      holdMs: found.obstacle === 'refused' ? startDeadlineMs : slowDeadlineMs,
    };
  });
}

/** Whether the risk makes `status` fail even before its alert is raised. */
export function isSuspended({ obstacle }: FailoverRisk): boolean {
  return obstacle === 'parked' || obstacle === 'yielded';
}

function obstacleOf(
  world: LeaseWorld,
  subject: LeaseSubject,
  parkedOn: string | null,
): Pick<FailoverRisk, 'obstacle' | 'text' | 'todo'> | null {
  const standbys = standbysOf(world, subject);
  if (standbys.length === 0) return null;
  if (parkedOn !== null) {
    const todo = `run \`trellis lease unpark --host ${parkedOn}\``;
    return { obstacle: 'parked', text: 'it is parked there until you unpark it', todo };
  }
  if (isFrozen(world, subject))
    return { obstacle: 'known', text: 'it is frozen', todo: unfreezeAdvice(world, subject) };
  if (standbys.some(({ mayTake }) => mayTake)) return null;
  const todo =
    refusalAdvice(world, standbys) ?? `check \`trellis ps ${subject.services[0]} --verbose\``;
  const words = { text: formatRefusals(standbys), todo };
  const yielded = yieldedHosts(world);
  if (standbys.some(({ host }) => yielded.has(host))) return { ...words, obstacle: 'yielded' };
  const reasons = standbys.flatMap((row) => row.reasons);
  if (reasons.some(({ isPreparing }) => isPreparing)) return { ...words, obstacle: 'preparing' };
  const isKnown = standbys.every((row) => row.reasons.some(({ code }) => knownReasons.has(code)));
  return { ...words, obstacle: isKnown ? 'known' : 'refused' };
}

/** Leaves out the hosts that the configuration excludes, because the service is not meant to run there. */
function standbysOf(world: LeaseWorld, subject: LeaseSubject): readonly CandidateRow[] {
  const storage = world.view.storage.get(subject.storage ?? '');
  if (storage !== undefined && isHostLocal(storage)) return [];
  const { placement } = storage ?? world.view.services.get(subject.services[0] ?? '') ?? {};
  return candidateRows(world, subject).filter(
    ({ host, isHolder, place, reasons }) =>
      !isHolder &&
      (placement === undefined || !isPinnedAway(placement, host)) &&
      (place !== null || reasons.some(({ code }) => code !== 'unfit')),
  );
}

/**
 * Pairs each instance that the plan requires for a service with the containers that hosts report for it, as input for
 * `conditions.ts`.
 */
import type { HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, Unplaceable } from '../../../crdt/plan.ts';
import { missingRoleReason } from '../../plan/placement/eligibility.ts';
import { isJob } from '../../plan/render/render-settings.ts';
import type { InstanceRow } from '../../answers/service.ts';
import { type Evaluation, type SeenSlot, type AwaitedFiles, running } from './conditions.ts';
import { formatPlacementReason } from '../../../crdt/placement-reasons.ts';
import { isComposeService } from '../../../crdt/projects/ownership.ts';
import { isRefused } from './start-failures.ts';
import { isGone } from '../alerts/alert.ts';

export function slotsOf(
  service: Service,
  seen: {
    readonly placed: readonly Placement[];
    readonly nowhere: readonly Unplaceable[];
    readonly hosts: ReadonlyMap<string, HostView>;
    /** Host names by ID, including removed hosts. */
    readonly names: ReadonlyMap<string, string>;
    readonly rows: readonly InstanceRow[];
    /** Whether instances on unreachable hosts have certainly stopped, because their lease has expired. */
    readonly isFenced: boolean;
    /** Returns the data that an instance is waiting for, given its planned host or null if it is unplaced. */
    filesAwaited(home: HostView | null): AwaitedFiles | null;
  },
): SeenSlot[] {
  const isStopped = !service.isEnabled;
  const how = {
    isStopped,
    isOnce: service.restart === 'never' || service.run !== undefined,
    isJob: isJob(service),
    isOfCompose: isComposeService(service),
  };
  const placed = seen.placed.map(({ slot, host }): SeenSlot => {
    const home = seen.hosts.get(host);
    const isUnheard = home?.liveness === 'dead' && !seen.isFenced;
    const instances = seen.rows.filter((row) => row.slot === slot);
    const runs = instances.some(({ state }) => state === 'running' || state === 'done');
    const files = runs ? null : seen.filesAwaited(home ?? null);
    return {
      instance: `${service.name}-${slot}`,
      host: { name: seen.names.get(host) ?? host.slice(0, 12), isGone: !home || isGone(home) },
      ...(isUnheard ? { isUnheard } : {}),
      whyNowhere: null,
      instances: instances.map((row) => ({ ...row, ...how, image: service.image })),
      ...(files === null ? {} : { files }),
    };
  });
  const files = seen.nowhere.length === 0 ? null : seen.filesAwaited(null);
  const nowhere = seen.nowhere.map((one): SeenSlot => ({
    instance: `${service.name}-${one.slot}`,
    host: null,
    whyNowhere: whyNowhere(service, one),
    instances: [],
    ...(isRoleless(service, one) && { missingRole: service.role }),
    hosts: [...seen.hosts.values()],
    ...(files !== null && { files }),
  }));
  return [...placed, ...nowhere];
}

/**
 * Selects the instances that explain why no host holds an exclusive service's lease: those that exited, or all of them
 * if no host can create or start the container. Returns none while some host may still succeed.
 */
export function tried(rows: readonly InstanceRow[]): readonly InstanceRow[] {
  const ended = rows
    .filter(({ lastEnd }) => lastEnd !== null)
    .map((row) => (row.state === 'standby' ? { ...row, state: 'exited' } : row));
  const isBlocked = (row: InstanceRow): boolean => isRefused(row) || 'awaitedSecrets' in row;
  return ended.length === 0 && rows.every(isBlocked) ? rows : ended;
}

function isRoleless({ role }: Pick<Service, 'role'>, { perHost }: Unplaceable): boolean {
  return perHost.every(({ reason }) => reason === missingRoleReason(role));
}

export function whyNowhere(service: Pick<Service, 'role'>, unplaceable: Unplaceable): string {
  return isRoleless(service, unplaceable)
    ? `no host has the role ${service.role}`
    : unplaceable.perHost
        .map(({ host, reason }) => `${host}: ${formatPlacementReason(reason)}`)
        .join('; ');
}

export function notPlanned({ name }: Service, wanted: number): Evaluation {
  if (wanted === 0) return running;
  const cause = `${name} has not been planned yet`;
  return { ...running, state: 'down', code: 'plan', cause, todo: 'run `trellis plan`' };
}

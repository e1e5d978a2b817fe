/**
 * May something be on a host at all, and if not, why? All reasons that people read about it complete 'h1 …', and are made here and in
 * `room.ts`. Liveness is no part of it: work stays on a dead host, but nothing new goes there.
 */
import { firstLevel } from '../../crdt/levels.ts';
import type { ImageEntry } from '../../crdt/model.ts';
import type { Role, Service } from '../../crdt/objects.ts';
import type { PlanHost } from '../../crdt/plan.ts';
import { isFor, processorIn } from '../../crdt/containers/platforms.ts';

/** A service or a storage: both belong to a role. */
export interface Placeable {
  readonly role: string;
  /** System and processor that the service is for. Absent: its image may say. */
  readonly platform?: string;
  readonly image?: string;
  readonly placement: Pick<Service['placement'], 'where'>;
  readonly needs?: number;
}

type Images = readonly Pick<ImageEntry, 'reference' | 'platform'>[];

/** Like `isEligible`, with roles that keep their hosts to themselves, and with the processors that images are for. */
export function eligibilityOf(
  roles: readonly Role[],
  images?: Images,
): (what: Placeable, host: PlanHost) => boolean {
  const dedicated = new Set(roles.filter((role) => role.isDedicated).map((role) => role.name));
  const platformOf = platformsOf(images);
  return (what, host) =>
    isEligible(what, host) &&
    runs(host, platformOf(what)) &&
    !host.roles.some((role) => role !== what.role && dedicated.has(role));
}

/** A host that has not said its processor gets the benefit of the doubt. */
function runs({ processors }: PlanHost, platform: string | undefined): boolean {
  return platform === undefined || processors === undefined || isFor(platform, processors);
}

/** System and processor that something is for, by its own word or by that of its image; undefined: any. */
export function platformsOf(images: Images = []): (what: Placeable) => string | undefined {
  const known = new Map(
    images.flatMap(({ reference, platform }) =>
      platform === undefined ? [] : [[reference, platform] as const],
    ),
  );
  return ({ platform, image = '' }) => platform ?? known.get(image);
}

/** The rules that need no look at other roles or at images. */
export function isEligible(what: Placeable, host: PlanHost): boolean {
  return (
    host.roles.includes(what.role) &&
    knowsEnough(what, host) &&
    Object.entries(what.placement.where).every(([key, value]) => host.meta[key] === value)
  );
}

/** A host of an earlier release would run it without what it does not know: on an empty directory, say. */
function knowsEnough({ needs = firstLevel }: Placeable, { level = firstLevel }: PlanHost): boolean {
  return level >= needs;
}

/** The same as a reason for people; null: the host may have it. */
export function obstaclesOf(
  roles: readonly Role[],
  images?: Images,
): (what: Placeable, host: PlanHost) => string | null {
  const mayCarry = eligibilityOf(roles, images);
  const platformOf = platformsOf(images);
  return (what, host) => (mayCarry(what, host) ? null : obstacle(what, host, platformOf(what)));
}

export function roleless(role: string): string {
  return `has no role ${role}`;
}

export const isDrainedReason = 'is drained';
export const isSilentReason = 'does not answer';

/** Why a host gets nothing new, whatever it is; null: it does. */
export function idleReason(host: Pick<PlanHost, 'isAlive' | 'isDrained'>): string | null {
  if (!host.isAlive) return isSilentReason;
  return host.isDrained ? isDrainedReason : null;
}

function obstacle(what: Placeable, host: PlanHost, platform: string | undefined): string {
  if (!host.roles.includes(what.role)) return roleless(what.role);
  if (!knowsEnough(what, host)) return 'runs an earlier release, which does not know all of it';
  const obstacles = [
    ...(platform === undefined || runs(host, platform)
      ? []
      : [`is ${host.processors?.[0]}, not ${processorIn(platform)}`]),
    ...Object.entries(what.placement.where)
      .filter(([key, value]) => host.meta[key] !== value)
      .map(([key, value]) => `${key} is ${host.meta[key] ?? 'not set'}, not ${value}`),
  ];
  return obstacles.length === 0 ? 'has a dedicated role' : obstacles.join(', and ');
}

/** False until the inventory of the host has arrived. */
export function isKnown(host: PlanHost): boolean {
  return host.cpu > 0 || host.memoryBytes > 0;
}

/**
 * Decides whether a service or storage may be placed on a host, and explains why not with a phrase such as 'is drained'
 * that follows the host name in messages. Being reachable does not affect eligibility: a dead host keeps its assigned
 * instances but gets no new ones.
 */
import { firstLevel } from '../../../crdt/levels.ts';
import type { Role, Service, ImageEntry } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { matchesPlatform, architectureIn } from '../../../crdt/containers/platforms.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/** A service or a storage. Each is assigned to a role. */
export interface Placeable extends Pick<Service, 'follows' | 'hostPaths'> {
  /** Always present in a storage. */
  readonly isExclusive?: boolean;
  readonly role: string;
  /** The OS and CPU architecture that the service requires. If omitted, the image's platform is used when known. */
  readonly platform?: string;
  readonly image?: string;
  readonly source?: string;
  readonly placement: Pick<Service['placement'], 'where'>;
  readonly needs?: number;
}

type Images = readonly Pick<ImageEntry, 'reference' | 'project' | 'notFor' | 'platform'>[];

/**
 * Returns a function that checks whether a service or storage may be placed on a host. In addition to the rules of
 * `isEligible`, it checks dedicated roles and the CPU architecture of images.
 */
export function eligibilityOf(
  roles: readonly Role[],
  images?: Images,
): (what: Placeable, host: PlanHost) => boolean {
  const dedicated = new Set(roles.filter((role) => role.isDedicated).map((role) => role.name));
  const platformOf = platformsOf(images);
  return (what, host) =>
    isEligible(what, host) &&
    supportsPlatform(host, platformOf(what)) &&
    !host.roles.some((role) => role !== what.role && dedicated.has(role));
}

/** A host that has not reported its CPU architecture is assumed to be compatible. */
function supportsPlatform({ processors }: PlanHost, platform: string | undefined): boolean {
  return (
    platform === undefined || processors === undefined || matchesPlatform(platform, processors)
  );
}

/** Returns a function that looks up the platform required by a service or its image. Undefined means any platform. */
export function platformsOf(images: Images = []): (what: Placeable) => string | undefined {
  return ({ platform, image = '', source }) =>
    platform ?? imageOf({ image, source }, images)?.platform;
}

/**
 * Whether a host has the role, metadata and feature level that a service or storage requires. Dedicated roles and CPU
 * architecture are not checked here.
 */
export function isEligible(what: Placeable, host: PlanHost): boolean {
  return (
    host.roles.includes(what.role) &&
    hasRequiredLevel(what, host) &&
    !(isRented(host) && isStateful(what)) &&
    Object.entries(what.placement.where).every(([key, value]) => host.meta[key] === value)
  );
}

/** Whether the object is a storage, needs a lease, or can write files on its host. */
export function isStateful({ isExclusive, follows, hostPaths = {} }: Placeable): boolean {
  return (
    (isExclusive ?? follows) !== undefined ||
    Object.values(hostPaths).some((path) => !/(:|:.*,)ro(,|$)|\.sock(:|$)/.test(path))
  );
}

/**
 * Whether a host's release supports all settings of a service or storage. An older release would ignore unknown
 * settings, and might for example start the service on an empty directory.
 */
function hasRequiredLevel(
  { needs = firstLevel }: Placeable,
  { level = firstLevel }: PlanHost,
): boolean {
  return level >= needs;
}

/** Returns a function that explains why a host is ineligible, or returns null if it is eligible. */
export function obstaclesOf(
  roles: readonly Role[],
  images?: Images,
): (what: Placeable, host: PlanHost) => string | null {
  const mayCarry = eligibilityOf(roles, images);
  const platformOf = platformsOf(images);
  return (what, host) => (mayCarry(what, host) ? null : obstacle(what, host, platformOf(what)));
}

/**
 * Returns the reason given for a host that lacks a role. Stored plans contain this text and are compared with it, so it
 * must not change.
 */
export function missingRoleReason(role: string): string {
  return `has no role ${role}`;
}

export const isDrainedReason = 'is drained';
export const unreachableReason = 'is unreachable';

/** Explains why a host accepts no new placements at all, or returns null if it accepts them. */
export function idleReason(
  host: Pick<PlanHost, 'isAlive' | 'isDrained' | 'withheld'>,
): string | null {
  if (!host.isAlive) return unreachableReason;
  return host.isDrained ? isDrainedReason : (host.withheld ?? null);
}

function obstacle(what: Placeable, host: PlanHost, platform: string | undefined): string {
  if (!host.roles.includes(what.role)) return missingRoleReason(what.role);
  if (!hasRequiredLevel(what, host))
    return 'runs an older release that does not support all required features';
  if (isRented(host) && isStateful(what))
    return 'is rented, so it gets no storage, exclusive services or writable host paths';
  const obstacles = [
    ...(platform === undefined || supportsPlatform(host, platform)
      ? []
      : [`is ${host.processors?.[0]}, not ${architectureIn(platform)}`]),
    ...Object.entries(what.placement.where)
      .filter(([key, value]) => host.meta[key] !== value)
      .map(([key, value]) => `${key} is ${host.meta[key] ?? 'not set'}, not ${value}`),
  ];
  return obstacles.length === 0
    ? 'has a dedicated role, which cannot be combined with other roles'
    : obstacles.join(', and ');
}

export function hasInventory(host: PlanHost): boolean {
  return host.cpu > 0 || host.memoryBytes > 0;
}

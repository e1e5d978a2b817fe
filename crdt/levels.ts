/**
 * Feature levels. A level is one number that identifies what a release supports. Hosts report theirs, and documents,
 * plans and individual objects record the level they need. No host writes a field above the environment's level, so
 * hosts on two releases can work together. To add a field, see `daemon/docs/internals/compatibility.md`.
 */
import { isHostAddress } from './addresses/host-address.ts';
import type { Shape } from './kinds/field.ts';
import { objectKinds, tableOf, type ObjectKind } from './kinds/kinds.ts';
import { segmentsOf, type LeafPut, type LeafReader, type LeafValue } from './document/leaves.ts';
import { isServiceNumber } from './addresses/numbers.ts';
import { pluginSchemas } from '../plugins/generated/schema.ts';
import { hostServiceOf, hostServicesLevel } from './containers/host-services.ts';
import { approvalLevel } from './approval.ts';
import { memoized } from './memoized.ts';
import { parseImageKey } from './stored-images.ts';

/** The feature level assumed for a host, document, plan or object that does not specify one. */
export const firstLevel: number = 1;

/** The feature level of this release. Raise it once per release, when the first new field is added. */
export const knownLevel: number = 10;

/** The first feature level at which every host can require a joining host to prove that it has the invite code. */
export const provenInvitesLevel = 3;

/** The first feature level at which every service has its own IP address; see `service-address.ts`. */
export const serviceAddressLevel = 4;

/**
 * The first feature level at which a port that one service publishes on a single host can be used by another service on
 * other hosts.
 */
export const narrowPortsLevel = 4;

/** The first feature level at which the planner places a service on the host that was chosen to initialize its storage. */
export const plannedInitLevel = 4;

/**
 * The first feature level at which the planner counts CPU and memory in whole units and can move instances to free
 * capacity for others.
 */
export const preemptionLevel = 5;

/** The first feature level at which replicated storage can use btrfs snapshots. */
export const snapshotsLevel = 7;

/**
 * The first feature level at which only admins can give containers root-level access to a host. From this level on, no
 * host signs such a change for a non-admin, so hosts can safely reject any that they receive.
 */
export const privilegesLevel = 7;

/** The first feature level that allows more ports per service, longer health checks and a wider range of variable names. */
export const raisedLimitsLevel = 7;

/** The maximum number of ports per service in environments whose feature level is below `raisedLimitsLevel`. */
export const earlierPortsMax = 64;

/**
 * The first feature level at which, in a two-host environment where only one host votes on leases, exclusive services
 * prefer to run on that host.
 */
export const soleVoterLevel = 7;

/** The first feature level with the private network, and with names for hosts and roles. */
export const networkLevel = 7;

/** The first feature level with disk reservations and rented hosts. */
export const capacityLevel = 7;

/** The first feature level at which the voters store which copies of a replicated storage are current. */
export const copySetsLevel = 8;

/** The first feature level at which hosts apply `Rules` to the edits that they receive, and check a second factor. */
export const permissionsLevel = 8;

/** The first feature level at which builds from Git have limits on CPU and memory. */
export const buildLimitsLevel = 9;

/** The first feature level at which hosts check the owners of resources in the edits that they receive. */
export const ownersLevel = 9;

/** The first feature level at which projects have their own images, are isolated, and publish ports only in their role. */
export const boundariesLevel = 10;

/** Returns the directories that links may lead to, or undefined while no admin can allow any, so that existing links work. */
export function linkTargets(view: {
  readonly needs?: number;
  readonly allowedPaths?: readonly string[];
}): readonly string[] | undefined {
  return levelOf(view.needs) < permissionsLevel ? undefined : (view.allowedPaths ?? []);
}

interface FieldLevel {
  /** The kind of object that has the field, such as 'service', or 'settings' for an environment setting. */
  readonly of: string;
  /**
   * The path of the field, including everything below it. '*' matches any name, and [] means the entire object, for a
   * new kind of object.
   */
  readonly path: readonly string[];
  readonly level: number;
  /**
   * If older releases support some values of the field, selects the values that need this feature level. By default all
   * values need it.
   */
  readonly isFor?: (value: LeafValue, leaf: readonly string[]) => boolean;
}

/**
 * The fields that were added after the first release. Object fields declare their level in the `kinds/` tables, and
 * environment settings are listed here, as in `{ of: 'settings', path: ['gates'], level: 5 }`. Keep an entry as long as
 * environments below its level may exist.
 */
const fieldLevels: readonly FieldLevel[] = [
  { of: 'settings', path: ['addresses'], level: serviceAddressLevel },
  { of: 'settings', path: ['exposed'], level: serviceAddressLevel },
  ...['images', 'exposed', 'pushed'].map((group): FieldLevel => ({
    of: 'settings',
    path: [group, '*'],
    level: boundariesLevel,
    isFor: (_, [, key = '']) => parseImageKey(key).project !== undefined,
  })),
  { of: 'settings', path: ['window'], level: 5 },
  { of: 'settings', path: ['approval'], level: approvalLevel },
  { of: 'settings', path: ['approvals'], level: approvalLevel },
  { of: 'settings', path: ['acme', 'dnsSecret'], level: 7 },
  { of: 'settings', path: ['dns'], level: 9 },
  { of: 'settings', path: ['failover'], level: 7 },
  { of: 'settings', path: ['seenBy'], level: 7 },
  { of: 'settings', path: ['outgoing'], level: 7 },
  { of: 'settings', path: ['hosts', '*', 'drain'], level: 5 },
  { of: 'settings', path: ['build'], level: buildLimitsLevel },
  { of: 'settings', path: ['grants', '*', 'service'], level: ownersLevel },
  { of: 'settings', path: ['deployments', '*', 'awaitsIsolation'], level: boundariesLevel },
  ...pluginSchemas.flatMap(({ settings: { privileges = {}, level = firstLevel } = {} }) =>
    Object.keys(privileges).map((at) => ({
      of: 'settings',
      path: segmentsOf(at).slice(0, 1),
      level,
    })),
  ),
  { of: 'service', path: ['ports', '*', 'host'], level: 4, isFor: isServiceNumber },
  { of: 'service', path: ['publish', '*'], level: 4, isFor: isHostAddress },
  {
    of: 'service',
    path: ['image'],
    level: hostServicesLevel,
    isFor: (image) => hostServiceOf(image) !== null,
  },
  raised(['health', 'retries'], (value) => Number(value) > 100),
  raised(['health', 'intervalMs'], (value) => Number(value) > 3_600_000),
  raised(['health', 'timeoutMs'], (value) => Number(value) > 3_600_000),
  raised(['env', '*'], (_, [, name = '']) => !/^[A-Za-z_][\w.-]*$/.test(name)),
  ...objectKinds.flatMap(levelsOf),
];

function raised(path: readonly string[], isFor: NonNullable<FieldLevel['isFor']>): FieldLevel {
  return { of: 'service', path, level: raisedLimitsLevel, isFor };
}

function levelsOf(of: ObjectKind): readonly FieldLevel[] {
  const { fields, notes, level } = tableOf(of);
  const whole = level === undefined ? [] : [{ path: [], level }];
  return [...whole, ...levelsIn(fields), ...levelsIn(notes ?? {})].map((field) => ({
    of,
    ...field,
  }));
}

interface Levelled {
  readonly level?: number | undefined;
  readonly form?: Pick<Shape, 'parts' | 'isList'>;
}

function levelsIn(fields: Readonly<Record<string, Levelled>>): readonly Omit<FieldLevel, 'of'>[] {
  return Object.entries(fields).flatMap(([name, { level, form }]) => {
    const below = levelsIn(form?.parts ?? {}).map((part) => ({
      ...part,
      path: [name, ...(form?.isList === true ? ['*'] : []), ...part.path],
    }));
    return level === undefined ? below : [{ path: [name], level }, ...below];
  });
}

export const levelPointer = '/needs';

export function levelPut(level: number): LeafPut {
  return { object: 'settings', pointer: levelPointer, value: level };
}

/** Returns the first writes of a new environment, which encrypts its traffic if all releases can. */
export function newEnvironmentPuts(level: number): readonly LeafPut[] {
  const encrypt = { object: 'settings', pointer: '/network/encrypt', value: 'on' } as const;
  return [levelPut(level), ...(level < networkLevel ? [] : [encrypt])];
}

/** Parses a feature level. Returns `firstLevel` for invalid values. */
export function levelOf(value: unknown): number {
  return Number.isSafeInteger(value) && (value as number) > firstLevel
    ? (value as number)
    : firstLevel;
}

/**
 * Returns `{ needs }` with the feature level that an object's fields require, or an empty object if every release
 * supports them.
 */
export function needsOf(
  kind: string,
  leaves: ReadonlyMap<string, LeafValue>,
  fields: readonly FieldLevel[] = fieldLevels,
): { needs?: number } {
  const own = fieldsByKind(fields).get(kind);
  if (own === undefined) return {};
  let needs = firstLevel;
  for (const [pointer, value] of leaves)
    if (value !== null) needs = Math.max(needs, levelOfLeaf(own, pointer, value));
  return needs === firstLevel ? {} : { needs };
}

export interface NeededLevel {
  readonly level: number;
  /** The field that requires the level, as shown in messages: 'service site: /mounts/data'. */
  readonly field: string;
}

/**
 * Returns the highest feature level that a set of writes requires and the field responsible, or null if every release
 * supports them.
 */
export function levelOfPuts(
  puts: readonly LeafPut[],
  reader: LeafReader,
  fields: readonly FieldLevel[] = fieldLevels,
): NeededLevel | null {
  const written = new Map(puts.map((put) => [`${put.object}${put.pointer}`, put.value]));
  const stringLeaf = (object: LeafPut['object'], pointer: string): string => {
    const value = written.get(`${object}${pointer}`) ?? reader.leaf(object, pointer);
    return typeof value === 'string' ? value : '';
  };
  let needed: NeededLevel | null = null;
  for (const { object, pointer, value } of puts) {
    // Removing a field is safe for every release.
    if (value === null || object === 'names') continue;
    const kind = object === 'settings' ? object : stringLeaf(object, '/kind');
    const own = fieldsByKind(fields).get(kind);
    const level = own === undefined ? firstLevel : levelOfLeaf(own, pointer, value);
    if (level <= (needed?.level ?? firstLevel)) continue;
    const name = object === 'settings' ? '' : ` ${stringLeaf(object, '/name')}`;
    needed = { level, field: `${kind}${name}: ${pointer}` };
  }
  return needed;
}

/**
 * The fields of one object kind that require a feature level. For quick filtering, `heads` is the set of their first
 * path segments, or null if any segment can match.
 */
interface KindFields {
  readonly fields: readonly FieldLevel[];
  readonly heads: ReadonlySet<string> | null;
}

const fieldsByKind = memoized((all: readonly FieldLevel[]): ReadonlyMap<string, KindFields> => {
  const kinds = [...Map.groupBy(all, ({ of }) => of)].map(([kind, fields]) => {
    const heads = new Set(fields.map(({ path }) => path[0] ?? '*'));
    return [kind, { fields, heads: heads.has('*') ? null : heads }] as const;
  });
  return new Map(kinds);
});

/**
 * Returns the feature level that a stored field requires. It is called for every field of every object, so it first
 * rules out most fields by their first path segment.
 */
function levelOfLeaf({ fields, heads }: KindFields, pointer: string, value: LeafValue): number {
  const end = pointer.indexOf('/', 1);
  if (heads?.has(pointer.slice(1, end < 0 ? undefined : end)) === false) return firstLevel;
  const leaf = segmentsOf(pointer);
  const above = fields.filter(
    ({ path, isFor }) =>
      isFor?.(value, leaf) !== false &&
      path.every(
        (part, index) => leaf[index] !== undefined && (part === '*' || part === leaf[index]),
      ),
  );
  return Math.max(firstLevel, ...above.map(({ level }) => level));
}

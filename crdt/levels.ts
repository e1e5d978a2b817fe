/**
 * The level: what a release knows, as one number. Hosts say theirs, an environment's document says what it needs, and so do
 * plans and single objects of them. Below the level of an environment nobody writes a field that came with a higher one, so
 * that hosts of two releases work side by side. How to add a field: `daemon/docs/releases.md`.
 */
import { isHostAddress } from './addresses/host-address.ts';
import { firewallGroup } from './firewall-settings.ts';
import type { Shape } from './kinds/field.ts';
import { objectKinds, tableOf } from './kinds/kinds.ts';
import type { ObjectKind } from './kinds/kinds.ts';
import { sitesLevel } from './kinds/site.ts';
import { siteSettingGroups } from './sites/site-settings.ts';
import type { LeafPut, LeafReader, LeafValue } from './document/leaves.ts';
import { isServiceNumber } from './addresses/numbers.ts';
import { segmentsOf } from './document/pointer.ts';

/** Of a host, document, plan or object that does not say. */
export const firstLevel: number = 1;

/** Level of this release. Raised once for a release, with the first field that it adds. */
export const knownLevel: number = 7;

/** From here on every host can ask whoever joins to prove that it has the code. */
export const provenInvitesLevel = 3;

/** From here on every service has an address of its own, see `service-address.ts`. */
export const serviceAddressLevel = 4;

/** From here on a port that is open on one host alone leaves the number to another service on all other hosts. */
export const narrowPortsLevel = 4;

/** Work that needs this is planned on the host where its storage is to begin. */
export const plannedBeginLevel = 4;

/** From here on a plan counts room in whole numbers, and moves instances to make room for others. */
export const roomMadeLevel = 5;

/** From here on hosts close ports, see `firewall-settings.ts`. */
export const firewallLevel = 6;

/** From here on replicated storage may use btrfs snapshots. */
export const snapshotsLevel = 7;

/** From here on no host signs an edit or plan in which an operator grants privileges, so hosts refuse those that they receive. */
export const privilegesLevel = 7;

/** From here on a service may have more ports, longer health checks and more kinds of variable names. */
export const raisedLimitsLevel = 7;

/** Ports of one service below `raisedLimitsLevel`. */
export const earlierPortsMax = 64;

/** From here on, exclusive work on two hosts prefers the only voter. */
export const soleVoterLevel = 7;

interface FieldLevel {
  /** Kind of object, as its leaf /kind says, or 'settings'. */
  readonly of: string;
  /** Of the leaf, and of everything below it; '*' is any name. [] is the whole object: a new kind. */
  readonly path: readonly string[];
  readonly level: number;
  /** Only these values need it; earlier releases know the others. Absent: all. */
  readonly isFor?: (value: LeafValue, leaf: readonly string[]) => boolean;
}

/**
 * Fields that the first release did not know. Those of objects say so in the tables of `kinds/`; settings of the environment have a
 * line here, as `{ of: 'settings', path: ['gates'], level: 5 }`. It stays for as long as there may be environments below its level.
 */
const fieldLevels: readonly FieldLevel[] = [
  { of: 'settings', path: ['addresses'], level: serviceAddressLevel },
  { of: 'settings', path: ['exposed'], level: serviceAddressLevel },
  { of: 'settings', path: ['window'], level: 5 },
  { of: 'settings', path: ['hosts', '*', 'drain'], level: 5 },
  ...siteSettingGroups.map((group) => ({ of: 'settings', path: [group], level: sitesLevel })),
  { of: 'settings', path: [firewallGroup], level: firewallLevel },
  { of: 'service', path: ['ports', '*', 'host'], level: 4, isFor: isServiceNumber },
  { of: 'service', path: ['publish', '*'], level: 4, isFor: isHostAddress },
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

/** Where an environment's document keeps its level. */
export const levelPointer = '/needs';

/** For edits: raises the level of the environment whose document they change. */
export function levelPut(level: number): LeafPut {
  return { object: 'settings', pointer: levelPointer, value: level };
}

/** `firstLevel` for anything that is no level. */
export function levelOf(value: unknown): number {
  return Number.isSafeInteger(value) && (value as number) > firstLevel
    ? (value as number)
    : firstLevel;
}

/** To spread into an object of `kind`: what its leaves need; nothing where every release knows them. */
export function needsOf(
  kind: string,
  leaves: ReadonlyMap<string, LeafValue>,
  fields: readonly FieldLevel[] = fieldLevels,
): { needs?: number } {
  const own = fieldsOfKind(fields, kind);
  if (own.fields.length === 0) return {};
  let needs = firstLevel;
  for (const [pointer, value] of leaves)
    if (value !== null) needs = Math.max(needs, levelOfLeaf(own, pointer, value));
  return needs === firstLevel ? {} : { needs };
}

export interface NeededLevel {
  readonly level: number;
  /** For people: 'service site: /mounts/data'. */
  readonly field: string;
}

/** The highest level that these writes need, and the field that needs it; null where every release knows them. */
export function levelOfPuts(
  puts: readonly LeafPut[],
  reader: LeafReader,
  fields: readonly FieldLevel[] = fieldLevels,
): NeededLevel | null {
  const written = new Map(puts.map((put) => [`${put.object}${put.pointer}`, put.value]));
  const textOf = (object: LeafPut['object'], pointer: string): string => {
    const value = written.get(`${object}${pointer}`) ?? reader.leaf(object, pointer);
    return typeof value === 'string' ? value : '';
  };
  let needed: NeededLevel | null = null;
  for (const { object, pointer, value } of puts) {
    // To take a field away harms nobody.
    if (value === null || object === 'names') continue;
    const kind = object === 'settings' ? object : textOf(object, '/kind');
    const level = levelOfLeaf(fieldsOfKind(fields, kind), pointer, value);
    if (level <= (needed?.level ?? firstLevel)) continue;
    const name = object === 'settings' ? '' : ` ${textOf(object, '/name')}`;
    needed = { level, field: `${kind}${name}: ${pointer}` };
  }
  return needed;
}

/** Fields of one kind of object, and what their paths begin with; null: with anything. */
interface KindFields {
  readonly fields: readonly FieldLevel[];
  readonly heads: ReadonlySet<string> | null;
}

const knownFields = new WeakMap<readonly FieldLevel[], Map<string, KindFields>>();

function fieldsOfKind(all: readonly FieldLevel[], kind: string): KindFields {
  const known = knownFields.get(all) ?? new Map<string, KindFields>();
  knownFields.set(all, known);
  const found = known.get(kind);
  if (found !== undefined) return found;
  const fields = all.filter(({ of }) => of === kind);
  const heads = fields.map(({ path }) => path[0] ?? '*');
  const made = { fields, heads: heads.includes('*') ? null : new Set(heads) };
  known.set(kind, made);
  return made;
}

/** Asked for every leaf of every object, and most leaves begin like none of the fields. */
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

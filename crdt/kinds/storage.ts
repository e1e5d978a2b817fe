/** Declares storage: a directory on the hosts of a role that is active on one of them at a time. */
import { needsAdmin, unlistedPathGrants } from '../privileges/host-paths.ts';
import { formatSize, parseSize } from '../durations.ts';
import { choice, scalarText, valueOf, reportInvalid } from '../file/field-reader.ts';
import type { FieldReader } from '../file/field-reader.ts';
import { join } from '../file/file-tree.ts';
import type { HostId } from '../ids.ts';
import type { LeafValue } from '../document/leaves.ts';
import type { Storage, StorageInit } from '../objects.ts';
import { storagePathProblem } from '../storage-path.ts';
import { backupForm } from './backup.ts';
import type { Form, Kind, ObjectSpec, Named } from './field.ts';
import { flag, isText, isWhole, mark, nameOf, oneLeaf, oneOf, time, whole } from './forms.ts';
import { leaseForm, type LeaseSpec } from './lease.ts';
import { placementDefault, placementForm, type PlacementSpec } from './placement.ts';
import type { Rules } from '../privileges/privilege.ts';
import type { StorageFields } from '../plugin-schema.ts';
import { named, references } from '../privileges/references.ts';
import { standbysMax } from '../replica-hosts.ts';

type Redeclared = keyof Named | 'isShared' | 'lease' | 'placement';

/** A storage as the user defined it. A complete `Storage` is also a valid spec. */
export interface StorageSpec extends ObjectSpec, Partial<Omit<Storage, Redeclared>> {
  readonly role: string;
  readonly path: string;
  readonly isShared?: boolean;
  readonly lease?: LeaseSpec;
  readonly placement?: PlacementSpec;
}

export const storageMax = 1_000;

export const volumeBytes = { min: 64 * 2 ** 20, max: 4 * 2 ** 40 } as const;

const isVolumeSize = (bytes: unknown): bytes is number =>
  isWhole(bytes) && bytes >= volumeBytes.min && bytes <= volumeBytes.max && bytes % 2 ** 20 === 0;

const volumeSize = oneLeaf<number>({
  type: 'a size from 64Mi to 4Ti',
  schema: { type: ['string', 'integer'] },
  read: (node, path, errors) => {
    const bytes = Math.ceil((parseSize(valueOf(node)) ?? 0) / 2 ** 20) * 2 ** 20;
    return isVolumeSize(bytes)
      ? bytes
      : reportInvalid(node, path, errors, "must be a size from 64Mi to 4Ti, such as '20Gi'");
  },
  isGood: isVolumeSize,
  print: formatSize,
});

const isStandbys = (value: unknown): value is number | 'all' =>
  value === 'all' || (isWhole(value) && value >= 1 && value <= standbysMax);

const standbys = oneLeaf<number | 'all'>({
  type: `a whole number from 1 to ${standbysMax}, or all`,
  schema: { anyOf: [{ type: 'integer', minimum: 1, maximum: standbysMax }, { const: 'all' }] },
  read: (node, path, errors) => {
    const text = String(valueOf(node));
    const value = /^\d+$/.test(text) ? Number(text) : text;
    return isStandbys(value)
      ? value
      : reportInvalid(
          node,
          path,
          errors,
          `must be a whole number from 1 to ${standbysMax}, or all`,
        );
  },
  isGood: isStandbys,
});

const drivers = ['local', 'sync', 'iscsi'] as const;

const driver: Form<Storage['driver']> = {
  ...oneOf(drivers),
  read: (node, path, errors) => {
    if (valueOf(node) !== 'external') return choice(node, path, errors, drivers);
    errors.notSupported(node, path, 'driver external (storage managed by another system)');
    return undefined;
  },
};

/**
 * The `path` field of a storage. It is also validated in the stored configuration and in plans, which may come from a
 * release with fewer checks.
 */
const directory: Form<string> = oneLeaf({
  type: 'an absolute path that is not used by the system or other software',
  schema: { type: 'string', pattern: '^/' },
  read: (node, path, errors) => {
    const text = scalarText(node, path, errors);
    const problem = text === undefined ? null : storagePathProblem(text);
    return problem === null ? text : reportInvalid(node, path, errors, problem);
  },
  isGood: isText,
  fault: storagePathProblem,
});

/**
 * The `begin` field, which records the host whose files initialize a storage. The host ID and its use counter are
 * stored as one list, so that they change together. An invalid value is treated as unset.
 */
const begin: Form<StorageInit> = {
  type: 'a host',
  schema: {},
  leaves: '',
  read: () => undefined,
  store: (leaves, at, spec) => leaves.set(at, beginLeaf(spec)),
  find: (leaves, at) => {
    const [host = '', text] = leaves.texts(at) ?? [];
    const use = Number(text);
    return host !== '' && isWhole(use) && use > 0 ? { host: host as HostId, use } : undefined;
  },
  print: () => undefined,
  fits: (value) => {
    const { host, use } = (value ?? {}) as Partial<StorageInit>;
    return isText(host) && isWhole(use);
  },
};

export function beginLeaf({ host, use }: StorageInit): LeafValue {
  return [host, String(use)];
}

export const storageKind: Kind<Omit<Storage, keyof StorageFields>, StorageSpec, 'storage'> = {
  section: 'storage',
  isRemovalHarmless: true,
  about: 'Directories on the hosts of a role. Services use them through `follows`.',
  countMax: storageMax,
  nameRefersTo: named('storage'),
  storedLast: ['lease'],
  notes: {
    origin: { level: 2 },
    profiles: { level: 4 },
    secretChoices: { level: 7 },
    volumeNames: { level: 8 },
  },
  fields: {
    role: {
      title: 'role',
      promotion: 'travels',
      about: 'The role whose hosts store the directory.',
      example: 'db',
      form: nameOf('role'),
      isRequired: true,
      refersTo: named('role'),
      privilege: 'none',
    },
    driver: {
      title: 'driver',
      promotion: 'travels',
      about:
        "Whether the files are replicated. `local`: the files stay on one host, and so do the services that follow the storage. `sync`: the role's other hosts keep replicas, and the most recent one takes over on failure; requires `exclusive: true`. `iscsi` (experimental): every write goes to the pools of two hosts, so a failover loses none; requires `exclusive: true` and `size`.",
      example: 'sync',
      form: driver,
      default: 'local',
      refersTo: (text) => references('storage driver', text === 'iscsi' ? text : null),
      privilege: 'none',
    },
    path: {
      title: 'path',
      promotion: 'initial',
      about: 'The path of the directory on the hosts. Trellis creates it for new storage.',
      example: '/srv/shop',
      form: directory,
      isRequired: true,
      refersTo: named('storage path'),
      privilege: (path: string, { backup }: Partial<StorageSpec>, rules: Rules) => {
        if (!needsAdmin(path)) return unlistedPathGrants(path, rules);
        const grant = { what: 'is a system directory', item: path };
        const what = 'sends a system directory to a repository';
        return backup === undefined ? [grant] : [grant, { what, item: backup.repository }];
      },
    },
    sizeBytes: {
      title: 'volume size',
      promotion: 'initial',
      inFile: 'size',
      about: 'The size of a volume with `driver: iscsi`. Raising it grows the volume.',
      example: '20Gi',
      form: volumeSize,
      level: 7,
      refersTo: 'none',
      privilege: 'none',
    },
    copies: {
      title: 'number of copies',
      promotion: 'initial',
      about: 'The number of copies of a new volume with `driver: iscsi`. Defaults to 2.',
      example: '1',
      form: whole({ min: 1, max: 2 }),
      level: 7,
      refersTo: 'none',
      privilege: 'none',
    },
    standbys: {
      title: 'number of standbys',
      promotion: 'initial',
      about:
        'The number of hosts that keep a replica of storage with `driver: sync`, in different sites if possible. Defaults to 2 for a new Compose project, and otherwise to all hosts of the role.',
      example: '2',
      form: standbys,
      level: 9,
      change: 'nothing',
      refersTo: 'none',
      privilege: 'none',
    },
    dataDisk: {
      title: 'data disk requirement',
      promotion: 'initial',
      about:
        'Checks that the path is on a data disk, and not on the root file system, tmpfs or an overlay. `required`: a host without one does not use the storage. `recommended`: such a host causes a warning.',
      example: 'required',
      form: oneOf(['required', 'recommended'] as const),
      level: 7,
      refersTo: 'none',
      privilege: 'none',
    },
    isShared: {
      title: 'shared file system',
      promotion: 'travels',
      inFile: 'shared',
      about:
        'Declares that all hosts see the same files at the path, as on a network file system. By default each host has its own directory.',
      example: 'true',
      form: mark,
      level: 2,
      refersTo: 'none',
      privilege: 'none',
    },
    isExclusive: {
      title: 'exclusivity',
      promotion: 'travels',
      inFile: 'exclusive',
      about:
        'Uses a lease to keep the storage, and all services that follow it, active on one host at a time.',
      example: 'true',
      form: flag,
      default: false,
      refersTo: 'none',
      privilege: 'none',
    },
    lease: {
      title: 'lease settings',
      promotion: 'initial',
      about: "The storage's lease settings. Requires `exclusive: true`.",
      example: '{ profile: wan }',
      form: leaseForm,
      refersTo: 'parts',
      privilege: 'parts',
    },
    placement: {
      title: 'placement',
      promotion: 'initial',
      about: "Which of the role's hosts are preferred. Requires `exclusive: true`.",
      example: '{ where: { dc: east } }',
      form: placementForm,
      default: placementDefault,
      refersTo: 'parts',
      privilege: 'parts',
    },
    replication: {
      title: 'replication method',
      promotion: 'initial',
      about:
        "The replication method for new storage with `driver: sync`. `snapshots`: btrfs snapshots, if all of the role's hosts support them. `rsync`: a plain directory. Use `trellis storage convert` to change the method of existing storage. Defaults to `snapshots`.",
      example: 'rsync',
      form: oneOf(['snapshots', 'rsync'] as const),
      level: 7,
      refersTo: 'none',
      privilege: 'none',
    },
    intervalMs: {
      title: 'replication interval',
      promotion: 'initial',
      inFile: 'interval',
      about:
        'How often changes are replicated. A longer interval makes writes faster, but a failover loses more of them. Defaults to 1s.',
      example: '10s',
      form: time({ minMs: 1_000, maxMs: 300_000 }),
      level: 7,
      refersTo: 'none',
      privilege: 'none',
    },
    keepHourly: {
      title: 'number of hourly snapshots',
      promotion: 'initial',
      about: 'The number of hourly snapshots that each host keeps. Defaults to 24.',
      example: '6',
      form: whole({ min: 0, max: 168 }),
      level: 7,
      refersTo: 'none',
      privilege: 'none',
    },
    keepDaily: {
      title: 'number of daily snapshots',
      promotion: 'initial',
      about: 'The number of daily snapshots that each host keeps. Defaults to 7.',
      example: '30',
      form: whole({ min: 0, max: 90 }),
      level: 7,
      refersTo: 'none',
      privilege: 'none',
    },
    backup: {
      title: 'backup settings',
      promotion: 'stays',
      about: 'Backs the storage up to a repository on a schedule.',
      example: '{ repository: offsite }',
      form: backupForm,
      level: 7,
      change: 'nothing',
      refersTo: 'parts',
      privilege: 'parts',
    },
    begin: {
      title: 'host with the initial files',
      promotion: 'stays',
      inFile: null,
      about: 'The host whose files initialize the storage. Set by `trellis storage init`.',
      form: begin,
      level: 2,
      refersTo: 'none',
      privilege: 'none',
    },
  },
  check: checkCombinations,
  judge: (storage, leaves) => {
    const { driver: by, isExclusive, isShared } = storage;
    for (const [, words] of volumeErrors(storage)) leaves.refuse(words);
    if (by === 'sync' && !isExclusive)
      leaves.refuse('/driver is sync, which requires /isExclusive');
    if (by === 'sync' && isShared === true)
      leaves.refuse('/driver is sync, which cannot be combined with /isShared');
  },
};

function checkCombinations(spec: Partial<StorageSpec>, file: FieldReader): void {
  const { fields, path, errors } = file;
  const report = (field: string, words: string): void => {
    const entry = fields.get(field);
    if (entry !== undefined)
      errors.add(entry.value, join(path, field), `${path}.${field}: ${words}`);
  };
  // An invalid size has been reported already.
  if (spec.sizeBytes !== undefined || !fields.has('size'))
    for (const [field, words] of volumeErrors(spec)) report(field, words);
  if (spec.driver === 'sync' && spec.isShared === true)
    report(
      'shared',
      'shared storage cannot be replicated with sync; remove one of the two settings',
    );
  if (spec.driver === 'sync' && spec.isExclusive !== true)
    report(
      'driver',
      'sync replication requires the storage to be active on one host at a time; set `exclusive: true`',
    );
  if (spec.driver !== 'sync') file.report('standbys', 'requires `driver: sync`');
  if (spec.isExclusive !== true)
    for (const field of ['lease', 'placement']) file.report(field, 'requires `exclusive: true`');
}

/** Returns the fields that do not fit the choice of `driver: iscsi`, each with the reason. */
function volumeErrors(spec: Partial<StorageSpec>): readonly (readonly [string, string])[] {
  const { sizeBytes: size, copies, isShared: shared, backup, dataDisk, lease } = spec;
  const given = (fields: object): string[] =>
    Object.entries(fields).flatMap(([name, value]) => (value ? name : []));
  if (spec.driver !== 'iscsi')
    return given({ size, copies }).map((name) => [name, `${name} requires \`driver: iscsi\``]);
  const { replication, intervalMs: interval, keepHourly, keepDaily } = spec;
  const errors = given({
    shared,
    backup,
    dataDisk,
    replication,
    interval,
    keepHourly,
    keepDaily,
  }).map((name): [string, string] => [name, `${name} cannot be combined with \`driver: iscsi\``]);
  if (size === undefined || spec.isExclusive !== true)
    errors.push(['driver', 'an iSCSI volume needs a `size`, such as 20Gi, and `exclusive: true`']);
  if ((lease?.onLoss ?? 'stop') !== 'stop')
    errors.push(['lease', 'an iSCSI volume needs `onLoss: stop`']);
  return errors;
}

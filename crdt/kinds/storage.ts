/** Declares storage: a directory on the hosts of a role that is active on one of them at a time. */
import { needsAdmin } from '../privileges/host-paths.ts';
import { choice, scalarText, valueOf, wrong } from '../file/field-reader.ts';
import type { FieldReader } from '../file/field-reader.ts';
import { join } from '../file/file-tree.ts';
import type { HostId } from '../ids.ts';
import type { LeafValue } from '../document/leaves.ts';
import type { Storage, StorageBegin } from '../objects.ts';
import { storagePathProblem } from '../storage-path.ts';
import type { Form, Kind, SaidObject } from './field.ts';
import { flag, isText, isWhole, mark, nameOf, oneLeaf, oneOf, time, whole } from './forms.ts';
import { leaseForm } from './lease.ts';
import type { LeaseSpec } from './lease.ts';
import { placementDefault, placementForm } from './placement.ts';
import type { PlacementSpec } from './placement.ts';

type ReplicationField = 'replication' | 'intervalMs' | 'keepHourly' | 'keepDaily';

/** A storage as the user defined it. A complete `Storage` is also a valid spec. */
export interface StorageSpec
  extends
    SaidObject,
    Partial<Pick<Storage, 'driver' | 'isExclusive' | 'begin' | ReplicationField>> {
  readonly role: string;
  readonly path: string;
  readonly isShared?: boolean;
  readonly lease?: LeaseSpec;
  readonly placement?: PlacementSpec;
}

/** The maximum number of storage objects per file and per environment. */
export const storageMax = 1_000;

const drivers = ['local', 'sync'] as const;

const driver: Form<Storage['driver']> = {
  ...oneOf(drivers),
  read: (node, path, errors) => {
    if (valueOf(node) !== 'external') return choice(node, path, errors, drivers);
    errors.notSupported(node, path, 'driver external (storage that another system moves)');
    return undefined;
  },
};

/** The `path` field. It is also validated in documents and plans, which may come from a release with fewer checks. */
const directory: Form<string> = oneLeaf({
  type: 'an absolute path that neither the system nor others use',
  schema: { type: 'string', pattern: '^/' },
  read: (node, path, errors) => {
    const text = scalarText(node, path, errors);
    const problem = text === undefined ? null : storagePathProblem(text);
    return problem === null ? text : wrong(node, path, errors, problem);
  },
  isGood: isText,
  fault: storagePathProblem,
});

/**
 * The `begin` field, stored as one atomic list of a host ID and a use counter. An invalid value is treated as unset.
 */
const begin: Form<StorageBegin> = {
  type: 'a host',
  schema: {},
  leaves: '',
  read: () => undefined,
  store: (leaves, at, said) => leaves.set(at, beginLeaf(said)),
  find: (leaves, at) => {
    const [host = '', text] = leaves.texts(at) ?? [];
    const use = Number(text);
    return host !== '' && isWhole(use) && use > 0 ? { host: host as HostId, use } : undefined;
  },
  print: () => undefined,
  fits: (value) => {
    const { host, use } = (value ?? {}) as Partial<StorageBegin>;
    return isText(host) && isWhole(use);
  },
};

export function beginLeaf({ host, use }: StorageBegin): LeafValue {
  return [host, String(use)];
}

export const storageKind: Kind<Storage, StorageSpec, 'storage'> = {
  section: 'storage',
  about: 'Directories on the hosts of a role, which services `follow`.',
  countMax: storageMax,
  storedLast: ['lease'],
  notes: { origin: { level: 2 }, profiles: { level: 4 } },
  fields: {
    role: {
      title: 'role',
      about: 'The role of the hosts that have the directory.',
      example: 'db',
      form: nameOf('role'),
      isRequired: true,
      privilege: 'none',
    },
    driver: {
      title: 'driver',
      about:
        'Whether other hosts have copies of the files. `local`: the files stay on their host, and so do the services that follow the storage. `sync`: the other hosts of the role keep copies, and the newest takes over; needs `exclusive: true`.',
      example: 'sync',
      form: driver,
      default: 'local',
      privilege: 'none',
    },
    path: {
      title: 'path',
      about: 'The directory on the hosts. Trellis creates it for new storage.',
      example: '/srv/shop',
      form: directory,
      isRequired: true,
      privilege: (path: string) =>
        needsAdmin(path) ? [{ what: 'is a system directory', item: path }] : [],
    },
    isShared: {
      title: 'whether all hosts see the same files',
      inFile: 'shared',
      about:
        'Says that all hosts see the same directory under the path, as on a network file system. Absent: each has its own.',
      example: 'true',
      form: mark,
      level: 2,
      privilege: 'none',
    },
    isExclusive: {
      title: 'whether it may run twice',
      inFile: 'exclusive',
      about:
        'Makes the storage, and all services that follow it, active on one host at a time, under a lease.',
      example: 'true',
      form: flag,
      default: false,
      privilege: 'none',
    },
    lease: {
      title: 'lease settings',
      about: 'Settings of its lease. Needs `exclusive: true`.',
      example: '{ profile: wan }',
      form: leaseForm,
      privilege: 'parts',
    },
    placement: {
      title: 'choice of hosts',
      about: 'Which hosts of the role are preferred. Needs `exclusive: true`.',
      example: '{ where: { dc: east } }',
      form: placementForm,
      default: placementDefault,
      privilege: 'parts',
    },
    replication: {
      title: 'replication method',
      about:
        'The replication method of new storage with `driver: sync`. `snapshots`: btrfs snapshots, if all hosts of the role support them. `rsync`: a plain directory. `trellis storage convert` changes the method of existing storage. Absent: `snapshots`.',
      example: 'rsync',
      form: oneOf(['snapshots', 'rsync'] as const),
      level: 7,
      privilege: 'none',
    },
    intervalMs: {
      title: 'replication interval',
      inFile: 'interval',
      about:
        'How often changes are replicated. A longer interval makes writes faster, and a failover loses more of them. Absent: 1s.',
      example: '10s',
      form: time({ minMs: 1_000, maxMs: 300_000 }),
      level: 7,
      privilege: 'none',
    },
    keepHourly: {
      title: 'number of hourly snapshots',
      about: 'How many hourly snapshots each host keeps. Absent: 24.',
      example: '6',
      form: whole({ min: 0, max: 168 }),
      level: 7,
      privilege: 'none',
    },
    keepDaily: {
      title: 'number of daily snapshots',
      about: 'How many daily snapshots each host keeps. Absent: 7.',
      example: '30',
      form: whole({ min: 0, max: 90 }),
      level: 7,
      privilege: 'none',
    },
    begin: {
      title: 'host with the files that count',
      inFile: null,
      about: 'Set by `trellis storage begin`: the host that has the files.',
      form: begin,
      level: 2,
      privilege: 'none',
    },
  },
  check: checkTogether,
  judge: ({ driver: by, isExclusive, isShared }, leaves) => {
    if (by === 'sync' && !isExclusive) leaves.refuse('/driver is sync, which needs /isExclusive');
    if (by === 'sync' && isShared === true)
      leaves.refuse('/driver is sync, which copies what /isShared says is everywhere already');
  },
};

function checkTogether(said: Partial<StorageSpec>, { fields, path, errors }: FieldReader): void {
  const report = (field: string, words: string): void => {
    const entry = fields.get(field);
    if (entry !== undefined)
      errors.add(entry.value, join(path, field), `${path}.${field}: ${words}`);
  };
  if (said.driver === 'sync' && said.isShared === true)
    report('shared', 'sync copies what each host has of its own; leave one of the two out');
  if (said.driver === 'sync' && said.isExclusive !== true)
    report('driver', 'sync copies from the host where it is active; write `exclusive: true`');
  for (const field of ['lease', 'placement'] as const) {
    const at = fields.get(field)?.at;
    if (said.isExclusive !== true && at !== undefined)
      errors.add(at, join(path, field), `${path}.${field} needs \`exclusive: true\``);
  }
}

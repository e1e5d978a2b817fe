import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import { storageTable } from '../../../plugins/storage/cli/views.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import type { InstanceRow, ServiceRow } from '../../../daemon/answers/service.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import type { MoveAnswer } from '../../../daemon/answers/lease.ts';
import { forceActiveOperation } from '../../../daemon/operations/leases/force-active.ts';
import { leaseOperations } from '../../../daemon/operations/leases/lease.ts';
import { roleOperations } from '../../../daemon/operations/hosts/role.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { serviceProblems } from '../../../daemon/health/alerts/service-problems.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { StorageRow } from '../../../plugins/storage/operations/storage-answers.ts';
import { storageOperations } from '../../../plugins/storage/operations/storage.ts';
import { FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation, session } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';

/** The calls made to the local host's storage plugin. */
const asked: string[] = [];
let mountError: string | null = null;
const plugin = {
  accept: async (id: string) => void asked.push(`accept ${id}`),
  removeAside: async (path: string, name: string) => {
    const call = `remove ${path} ${name}`;
    const isThere = !asked.includes(call);
    if (isThere) asked.push(call);
    return isThere;
  },
  restoreAside: async (id: string, name: string) => void asked.push(`restore ${id} ${name}`),
  problemOf: () => null,
  activate: async () => {
    if (mountError !== null) throw new Error(mountError);
  },
  startingEmpty: (id: string, takeOver: () => Promise<unknown>) => {
    asked.push(`empty ${id}`);
    return takeOver();
  },
  flush: async () => {
    asked.push('flush');
    return [];
  },
};
const tools = { plugin: () => plugin } as unknown as HostTools;
const all = [
  ...storageOperations(tools),
  ...applyOperations,
  ...hostOperations(tools),
  ...roleOperations,
  ...serviceOperations,
  ...leaseOperations,
  forceActiveOperation(tools),
];

const file = `apiVersion: trellis/v1
roles: { db: {} }
storage:
  dbdata: { role: db, driver: sync, exclusive: true, path: /srv/db }
`;

test('storage ls shows the primary and the lag of each replica', async () => {
  const node = new FakeNode(['h1', 'h2', 'h3', 'h4']);
  for (const host of node.hostList.slice(0, 3)) host.roles = ['db'];
  const leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  await runOperation(all, 'desired/apply', { text: file }, { node, leases });
  const id = node.envView().storage.get('dbdata')?.id;
  const copy = (changes: object): StorageFact =>
    ({
      v: 1,
      storage: [{ name: 'dbdata', id, epoch: 3, version: 9, reason: null, bytes: 7, ...changes }],
    }) as unknown as StorageFact;
  leases.hold(`storage/prod/${id}`, 3, { title: 'storage dbdata' });
  node.setFact('storage', 'h1', copy({ state: 'active', lagMs: 0, isInSync: true }));
  node.setFact('storage', 'h2', copy({ state: 'replica', lagMs: 900, isInSync: true, version: 8 }));
  const before = (await runOperation(all, 'storage/ls', {}, { node, leases })) as StorageRow[];
  expect(before[0]?.hosts[1]).toMatchObject({ host: 'h2', lagMs: 900 });
  node.host('h2').liveness = 'dead';

  const rows = (await runOperation(all, 'storage/ls', {}, { node, leases })) as StorageRow[];
  expect(rows).toMatchObject([
    { name: 'dbdata', driver: 'sync', lease: 'storage dbdata', active: 'h1', epoch: 3 },
  ]);
  expect(rows[0]?.hosts).toMatchObject([
    { host: 'h1', state: 'active', isAlive: true, epoch: 3, version: 9, lagMs: 0, bytes: 7 },
    { host: 'h2', state: 'replica', isAlive: false, version: 8, lagMs: null, isInSync: true },
    { host: 'h3', state: 'unknown', lagMs: null, isInSync: false, ageMs: null },
  ]);
});

test('apply warns about hosts with too little space for a replica', async () => {
  const node = new FakeNode(['h1', 'h2', 'h3']);
  for (const host of node.hostList) host.roles = ['db'];
  const leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  const disk = (mount: string, freeBytes: number): object => ({
    mount,
    freeBytes,
    totalBytes: 1e11,
  });
  node.setFact('inventory', 'h2', { filesystems: [disk('/', 9e10), disk('/srv', 5e9)] });
  node.setFact('inventory', 'h3', { filesystems: [disk('/', 9e10), disk('/srv/dbx', 0)] });
  const apply = async (): Promise<readonly string[]> => {
    const answer = await runOperation(all, 'desired/apply', { text: file }, { node, leases });
    return (answer as ApplyAnswer).plan?.warnings ?? [];
  };
  expect(await apply()).toEqual([]);
  const id = node.envView().storage.get('dbdata')?.id;
  const row = { name: 'dbdata', id, epoch: 1, version: 1, bytes: 4e10, reason: null };
  node.setFact('storage', 'h1', { v: 1, storage: [{ ...row, state: 'active' }] });
  expect(await apply()).toEqual([
    'h2 does not have enough space to replicate dbdata: rsync needs up to 80 GB more in /srv, but only 3.9 GB is available; free up space there',
  ]);
});

test('restores quarantined data on its host once nothing writes to the storage', async () => {
  asked.length = 0;
  const node = new FakeNode(['h1', 'h2']);
  for (const host of node.hostList) host.roles = ['db'];
  const leases = new FakeLeases(node, ['h1', 'h2']);
  const text = `${file}services:
  pg: { role: db, image: demo/pg:1, follows: dbdata }
`;
  const run = (name: string, given: object): Promise<unknown> =>
    runOperation(all, name, given, { node, leases });
  await run('desired/apply', { text });
  const id = node.envView().storage.get('dbdata')?.id ?? '';
  const aside = { storage: id, path: '/srv/db', name: 'aside-copy-3-41', atMs: 5, bytes: 7 };
  node.setFact('storage', 'h1', { v: 1, storage: [], asides: [aside] });
  const given = { name: 'dbdata', aside: 'aside-copy-3-41' };
  const refusal = async (): Promise<string> => {
    const error = await run('storage/restore', given).catch((thrown: unknown) => thrown);
    return (error as { details: { todo: string } }).details.todo;
  };
  leases.setFact('h2', { held: [{ name: `storage/prod/${id}`, epoch: 4, state: 'active' }] });
  expect(await refusal()).toBe(
    'run these commands in order: `trellis lease switch dbdata --to h1`, `trellis service stop pg --wait`, `trellis storage restore dbdata aside-copy-3-41 --host h1`, `trellis service start pg`; newer writes are then quarantined, not lost',
  );
  leases.setFact('h2', { held: [] });
  expect(await refusal()).toContain(
    'in order: `trellis lease force-active dbdata --host h1 --empty`, `trellis service stop pg',
  );
  leases.hold(`storage/prod/${id}`, 5, { title: 'storage dbdata' });
  expect(await refusal()).toContain('`trellis service stop pg --wait`');
  await run('service/stop', { service: 'pg' });
  const { plan } = (await run('storage/restore', { ...given, dryRun: true })) as EditAnswer;
  expect(plan?.[0]).toMatch(
    /^restore aside-copy-3-41 of \/srv\/db .* on h1, and quarantine the current contents of \/srv\/db$/,
  );
  expect(asked).toEqual([]);
  await run('storage/restore', given);
  expect(asked).toEqual([`restore ${id} aside-copy-3-41`, 'flush']);
});

describe('a service whose data is on a dead host', () => {
  const repository =
    'secrets: { pw: {} }\nrepositories:\n  offsite: { url: /srv/backups, passwordSecret: pw }\n';
  const says = async (driver: 'sync' | 'local', other: object | null, more = '') => {
    const node = new FakeNode(['h1', 'h2']);
    // Only h1 has the role during planning, so that the service is placed there.
    node.host('h1').roles = ['db'];
    const leases = new FakeLeases(node, ['h1', 'h2']);
    const text = `${file.replace('driver: sync', `driver: ${driver}${more}`)}${more.includes('backup') ? repository : ''}services:
  pg: { role: db, image: demo/pg:1, follows: dbdata }
`;
    await runOperation(all, 'desired/apply', { text }, { node, leases });
    node.host('h2').roles = ['db'];
    const id = node.envView().storage.get('dbdata')?.id;
    const row = { name: 'dbdata', id, reason: null, bytes: 7, hasFiles: true, use: 4 };
    const set = (host: string, changes: object): void =>
      node.setFact('storage', host, { v: 1, storage: [{ ...row, ...changes }] });
    set('h1', { state: 'active', epoch: 3, version: 9, lagMs: 0, isInSync: true });
    if (other !== null) set('h2', { state: 'replica', epoch: 3, version: 2, use: 0, ...other });
    node.setInstances('h1', [{ instance: 'pg-0' }]);
    node.host('h1').liveness = 'dead';
    const [service] = (await runOperation(all, 'service/ls', {}, { node, leases })) as ServiceRow[];
    const rows = (await runOperation(all, 'service/ps', {}, { node, leases })) as InstanceRow[];
    return { service, rows, troubles: serviceProblems(node, leases) };
  };

  test('is explained by status, ps and alerts with the host, path, age of the newest replica and next command', async () => {
    const {
      service,
      rows,
      troubles: problems,
    } = await says('sync', { lagMs: 180_000, isInSync: false });
    expect(service).toMatchObject({
      // With only two hosts, neither can tell whether the other is down or partitioned.
      condition: 'unknown',
      cause:
        'pg-0 is waiting for h1, which is unreachable and has its data (/srv/db); the most recent replica is on h2: it is 3 min behind the last write',
      todo: 'bring h1 back online, or give up later writes, and continue from the replica on h2: `trellis lease force-active dbdata --host h2`',
    });
    expect(rows).toMatchObject([{ instance: 'pg-0', host: 'h1', cause: service?.cause }]);
    expect(problems).toMatchObject([{ text: service?.cause, todo: service?.todo }]);
  });

  test('is also explained if no replica exists or the storage is not replicated', async () => {
    const copied = await says('sync', null);
    expect(copied.service?.todo).toContain('force-active dbdata --host HOST --empty');
    expect(copied.service?.cause).toContain('not known yet whether there is a replica on h2');
    expect(copied.service?.todo).toContain('wait for h2');
    const empty = await says('sync', { state: 'absent', epoch: 0, version: 0, hasFiles: false });
    expect(empty.service?.cause).toContain('no other host has a replica');
    const { service: local } = await says('local', { lagMs: null, hasFiles: false });
    expect(local?.cause).toContain('no other host has a replica');
    expect(local?.todo).toContain('`trellis storage init dbdata --on HOST`');
  });

  test('is told to start from quarantined data, then from a backup, and only then empty', async () => {
    const none = { state: 'absent', epoch: 0, version: 0, hasFiles: false };
    const quarantined = { name: 'aside-2', epoch: 2, version: 9, writtenAtMs: 86_400_000 };
    const backup = ', backup: { repository: offsite }';
    const { service } = await says('sync', { ...none, quarantined }, backup);
    expect(service?.cause).toContain('the quarantined data aside-2, last updated at 1970-01-02');
    expect(service?.todo).toMatch(
      /force-active dbdata --host h2`; .*backup restore dbdata` afterward$/,
    );
    expect((await says('sync', none, backup)).service?.todo).toMatch(
      /restore a backup: .*--host h2 --empty` and then `trellis backup restore dbdata`; to start with empty/,
    );
  });

  test('is not reported as waiting if a replica can take over', async () => {
    const { service, rows } = await says('sync', { lagMs: 300, isInSync: true });
    expect(service?.cause).toContain('no other host has taken over');
    expect(rows).toEqual([]);
  });
});

describe('files that exist on only one host', () => {
  let node: FakeNode;
  let leases: FakeLeases;

  beforeEach(() => {
    asked.length = 0;
    node = new FakeNode(['h1', 'h2', 'h3']);
    for (const host of node.hostList) host.roles = ['db'];
    node.doc.edit(session.id, 'level', [levelPut(knownLevel)]);
    leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  });

  const run = <T>(name: string, given: object = {}, options: RunOptions = {}): Promise<T> =>
    runOperation(all, name, given, { node, leases, ...options }) as Promise<T>;
  const yaml = (more = '', isExclusive = false): string => `apiVersion: trellis/v1
roles: { db: {} }
services: { pg: { role: db, image: x, follows: data${isExclusive ? ', exclusive: true' : ''} } }
storage: { data: { role: db, path: /srv/pg${more} } }
`;
  const idOf = (name: string): string => node.envView().storage.get(name)?.id ?? '';
  const says = (host: string, row: object, more: object = {}): void => {
    const one = {
      name: 'data',
      id: idOf('data'),
      state: 'absent',
      epoch: 0,
      version: 0,
      reason: null,
    };
    node.setFact('storage', host, { v: 1, storage: [{ ...one, ...row }], ...more });
  };
  const placeOf = (): string | undefined => {
    const host = node.committed?.plan.placements[0]?.host;
    return node.hostList.find(({ id }) => id === host)?.name;
  };
  /** Makes the given hosts report existing files at the storage path. */
  const having = (...hosts: readonly string[]): RunOptions => ({
    remote: (id) =>
      Promise.resolve({
        hasFiles: hosts.includes(node.hostList.find((one) => one.id === id)?.name ?? ''),
      }),
  });

  test.each(['h1', 'h2', 'h3'])(
    'make apply initialize the storage on that host: %s',
    async (host) => {
      await run('desired/apply', { text: yaml() }, having(host));
      expect(placeOf()).toBe(host);
    },
  );

  test('make apply fail if several hosts have files, until one host is named', async () => {
    await expect(run('desired/apply', { text: yaml() }, having('h1', 'h3'))).rejects.toThrow(
      'h1 and h3 have files in /srv/pg, where storage data would be initialized; choose whose files to use with `--init-on HOST`',
    );
    expect(node.envView().storage.size).toBe(0);
    await run('desired/apply', { text: yaml(), beginOn: 'h3' }, having('h1', 'h3'));
    expect(placeOf()).toBe('h3');
  });

  test('make a removed and reapplied storage wait for that host while it is offline', async () => {
    const source = 'a.yaml';
    await run('desired/apply', { text: yaml(), source }, having('h2'));
    const id = idOf('data');
    node.setFact('storage-epochs', 'h1', { v: 1, epochs: {}, uses: { [id]: 1 } });
    const nothing = 'apiVersion: trellis/v1\n';
    const takeAway = () => run('desired/apply', { text: nothing, source, prune: true });
    await takeAway();
    expect(idOf('data')).toBe('');
    // All hosts respond, so the storage is initialized from their current files.
    for (const { name } of node.hostList) node.setFact('storage', name, { v: 1, storage: [] });
    await run('desired/apply', { text: yaml(), source }, having());
    expect(idOf('data')).not.toBe(id);
    await takeAway();
    node.host('h2').liveness = 'dead';
    await run('desired/apply', { text: yaml(), source }, having());
    expect(idOf('data')).toBe(id);
    await takeAway();
    await run('desired/apply', { text: yaml(), source, beginOn: 'h1' }, having());
    expect(idOf('data')).toBe(id);
    await takeAway();
    await run('desired/apply', { text: yaml(), source, beginOn: 'h1', empty: true }, having());
    expect([idOf('data') === id, placeOf()]).toEqual([false, 'h1']);
  });

  test('are overridden by the host that an operator names, unless that host has no files', async () => {
    node.setFact('storage-epochs', 'h2', { v: 1, epochs: {}, uses: { ['ab'.repeat(8)]: 4 } });
    await expect(
      run('desired/apply', { text: yaml(), beginOn: 'h2' }, having('h3')),
    ).rejects.toThrow(
      'h2 has no files in /srv/pg, where storage data would be initialized, but there are files on h3; use those files with `--init-on h3`',
    );
    await run('desired/apply', { text: yaml(), beginOn: 'h3' }, having('h3', 'h1'));
    expect(node.envView().storage.get('data')?.begin).toEqual({ host: node.host('h3').id, use: 5 });
  });

  test('block a drain with advice on what to do, unless --partly is given', async () => {
    await run('desired/apply', { text: yaml() }, having('h2'));
    await expect(run('host/drain', { host: 'h2' })).rejects.toThrow(
      /the data of pg \(\/srv\/pg\) exists only on h2; stop it while h2 is offline \(`trellis service stop pg`\), or leave it there with --partly; .*`driver: sync`.*`shared: true`/,
    );
    await expect(run('role/rm', { roles: ['db'], hosts: ['h2'] })).rejects.toThrow(
      /pg runs on h2, and its data in \/srv\/pg exists only on that host/,
    );
    await run('host/drain', { host: 'h1' });
    await run('host/drain', { host: 'h2', partly: true });
    expect(placeOf()).toBe('h2');
    await run('host/undrain', { host: 'h2' });
    await run('service/stop', { service: 'pg' });
    await run('host/drain', { host: 'h2' });
  });

  test('make storage without a lease active on the host that used it last', async () => {
    await run('desired/apply', { text: yaml() }, having());
    says('h1', { use: 3, hasFiles: true });
    says('h2', { use: 1, hasFiles: true });
    const [row] = await run<StorageRow[]>('storage/ls');
    expect(row?.hosts.map(({ state }) => state)).toEqual(['active', 'absent', 'unknown']);
  });

  test('cause a warning only for changes that affect them', async () => {
    await run('desired/apply', { text: yaml() }, having('h2'));
    const warns = (answer: { plan: { warnings: readonly string[] } | null }) =>
      answer.plan?.warnings.join() ?? '';
    const only = 'pg: only h2 has the files';
    expect(warns(await run<ApplyAnswer>('desired/apply', { text: yaml() }))).toContain(only);
    const other = 'apiVersion: trellis/v1\nservices: { wiki: { role: db, image: x } }\n';
    const answer = await run<ApplyAnswer>('desired/apply', { text: other, source: 'other' });
    expect(warns(answer)).not.toContain(only);
    expect((await run<EditAnswer>('service/restart', { service: 'wiki' })).warnings).toEqual([]);
  });

  test('also block a drain if they are in a volume declared by the image', async () => {
    const text = `apiVersion: trellis/v1
roles: { db: {} }
services: { pg: { role: db, image: x } }
`;
    await run('desired/apply', { text });
    const host = placeOf() ?? '';
    node.setFact('docker', host, {
      engine: { state: 'ok' },
      instances: [],
      volumes: [
        { name: 'v', service: 'pg', instance: 'pg-0', path: '/data', isUsed: true, hasData: true },
      ],
    });
    await expect(run('host/drain', { host })).rejects.toThrow(
      `the data of pg (the anonymous volume /data) exists only on ${host}; stop it while`,
    );
    await expect(run('role/rm', { roles: ['db'], hosts: [host] })).rejects.toThrow(
      `pg runs on ${host}, and its data in the anonymous volume /data exists only on that host`,
    );
    // If that host dies, the service is reported as waiting for it.
    node.host(host).liveness = 'dead';
    const [row] = await run<{ cause: string; todo: string }[]>('service/ls');
    expect(row).toMatchObject({
      cause: `pg-0 is waiting for ${host}, which is unreachable and has its data (the anonymous volume /data); no other host has a replica`,
      todo: `bring ${host} back online, or abandon the data: \`trellis host remove ${host} --force\``,
    });
  });

  test('block a lease switch with advice on what to do', async () => {
    await run('desired/apply', { text: yaml(', exclusive: true', true) }, having());
    const lease = `storage/prod/${idOf('data')}`;
    const { id } = node.host('h1');
    leases.hold(lease, 3, { title: 'storage data', candidates: [id] });
    says('h1', { use: 2, hasFiles: true, state: 'active' });
    for (const host of ['h2', 'h3']) says(host, { use: 0, hasFiles: false });
    await expect(run('lease/switch', { name: 'data', to: 'h2' })).rejects.toThrow(
      /it does not have the files of data: they are on h1; .*`driver: sync`/,
    );
    await expect(run('lease/switch', { name: 'data' })).rejects.toMatchObject({
      code: 'NO_CANDIDATE',
    });
    expect(leases.commands).toEqual([]);
  });

  test('are taken from the host named in `storage init`, which explains what happens to the others', async () => {
    await run('desired/apply', { text: yaml() }, having('h2'));
    says('h2', { use: 4, hasFiles: true });
    says('h1', { use: 0, hasFiles: true });
    const { plan } = await run<EditAnswer>('storage/begin', {
      name: 'data',
      on: 'h1',
      dryRun: true,
    });
    expect(plan).toEqual([
      'pg will start on h1 in /srv/pg, with the existing files',
      'the files in /srv/pg on h2 are kept but not used',
      'change storage data on all hosts with the role db: changed: host with the initial files',
      'move pg-0 from h2 to h1: its storage was initialized from the files on h1',
      '1 instance moves, 1 storage changes; no downtime',
    ]);
    expect(placeOf()).toBe('h2');
    const unseen = run('storage/begin', { name: 'data', on: 'h1', seenPlan: '0'.repeat(12) });
    await expect(unseen).rejects.toMatchObject({ code: 'STALE' });
    expect(asked).toEqual([]);
    await run('storage/begin', { name: 'data', on: 'h1' });
    expect(placeOf()).toBe('h1');
    expect(asked).toEqual([`accept ${idOf('data')}`]);
    await expect(run('storage/begin', { name: 'nope', on: 'h1' })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });

  test('are listed with their size when quarantined, even for removed storage, and can be discarded by name', async () => {
    await run('desired/apply', { text: yaml() }, having());
    const aside = { name: 'aside-3', atMs: 1_700_000_000_000, bytes: 5_000_000 };
    const asides = [
      { ...aside, storage: idOf('data'), path: '/srv/pg' },
      { ...aside, storage: 'gone', path: '/srv/old', bytes: null },
    ];
    says('h1', { use: 1, hasFiles: true }, { asides });
    says('h2', {}, { asides: asides.slice(0, 1) });
    const rows = await run<StorageRow[]>('storage/ls');
    expect(rows.map(({ name, hosts }) => [name, hosts.map((one) => one.asides.length)])).toEqual([
      ['data', [1, 1, 0]],
      ['/srv/old', [1]],
    ]);
    expect(rows[0]?.hosts[0]?.asides).toEqual([
      {
        name: 'aside-3',
        at: '2023-11-14T22:13:20.000Z',
        bytes: 5_000_000,
        path: '/srv/.pg.trellis/aside-3',
        reason: 'data of a previous primary, with writes that were not replicated',
      },
    ]);
    const given = { name: 'data', aside: 'aside-3' };
    await expect(run('storage/discard', given)).rejects.toMatchObject({ code: 'AMBIGUOUS' });
    const { plan } = await run<EditAnswer>('storage/discard', {
      ...given,
      host: 'h1',
      dryRun: true,
    });
    expect(plan?.[0]).toMatch(
      /permanently delete aside-3 of \/srv\/pg .*5 MB.* from h1; this data may exist nowhere else/,
    );
    expect(asked).toEqual([]);
    await run('storage/discard', { ...given, host: 'h1' });
    await expect(run('storage/discard', { ...given, host: 'h1' })).rejects.toThrow(
      'nothing was deleted',
    );
    await run('storage/discard', { name: '/srv/old', aside: 'aside-3' });
    expect(asked).toEqual(['remove /srv/pg aside-3', 'remove /srv/old aside-3']);
  });

  test('are still listed after their storage is removed, until the path is reused', async () => {
    says('h1', {}, { left: [{ storage: 'gone', path: '/srv/pg' }, { path: 7 }] });
    const rows = await run<StorageRow[]>('storage/ls');
    expect(rows).toMatchObject([
      { id: '', path: '/srv/pg', hosts: [{ host: 'h1', isLeft: true, hasFiles: true }] },
    ]);
    const style = { good: String, bad: String, warn: String, dim: String, bold: String };
    const text = storageTable(rows as never, { style, params: {} });
    expect(text).toMatch(/\/srv\/pg +h1 +unused +the data is kept but no longer used/);
    expect(text).toContain('`find /srv/pg -mindepth 1 -delete` on its host');
    await run('desired/apply', { text: yaml() }, having());
    expect((await run<StorageRow[]>('storage/ls')).map(({ name }) => name)).toEqual(['data']);
  });

  test('are listed with their age by force-active, which uses older or no data only on request', async () => {
    await run('desired/apply', { text: yaml(', exclusive: true, driver: sync', true) });
    const copy = { state: 'replica', hasFiles: true, isInSync: false };
    says('h1', { use: 0, hasFiles: false });
    says('h2', { ...copy, epoch: 4, version: 7, lagMs: 90_000_000 });
    says('h3', { ...copy, epoch: 4, version: 9, lagMs: 30_000 });
    const force = (given: object) =>
      run<MoveAnswer>('lease/force-active', { name: 'pg', ...given });
    await expect(force({ dryRun: true })).rejects.toThrow(
      "h1 has none of the storage's data; h3 has a replica at epoch 4, 30 s behind, h2 has a replica at epoch 4, 25 h behind; choose one of those hosts with `--host h3`, or start with empty storage using `--empty`",
    );
    const { plan } = await force({ dryRun: true, host: 'h2' });
    expect(plan?.slice(-2)).toEqual([
      'the storage starts from the data on h2: a replica at epoch 4, 25 h behind',
      'h3 has a replica at epoch 4, 30 s behind; data that exists only there will be quarantined on that host',
    ]);
    says('h1', { ...copy, epoch: 4, version: 8, lagMs: 60_000 });
    await expect(force({ dryRun: true })).rejects.toThrow(/h3 has a newer replica than h1/);
    await force({ confirm: 'pg', empty: true, noWait: true });
    expect(leases.commands).toMatchObject([{ kind: 'force-active' }]);
    expect(asked.at(-1)).toMatch(/^empty /);
  });

  test('are not replaced by force-active --empty if they are in sync', async () => {
    await run('desired/apply', { text: yaml(', exclusive: true, driver: sync', true) });
    says('h1', { state: 'replica', hasFiles: true, isInSync: true, epoch: 4, lagMs: 0 });
    const given = { name: 'pg', empty: true, dryRun: true };
    const { plan } = await run<MoveAnswer>('lease/force-active', given);
    expect(plan?.at(-1)).toMatch(/^the storage starts from the data on h1/);
  });

  test('fail force-active with the cause if they cannot be mounted', async () => {
    await run('desired/apply', { text: yaml(', exclusive: true, driver: sync', true) });
    leases.answer = () => ({ isOk: true, epoch: 5 });
    mountError = 'wrong fs type';
    onTestFinished(() => void (mountError = null));
    await expect(run('lease/force-active', { name: 'pg', confirm: 'pg' })).rejects.toThrow(
      'did not become ready on h1: its data cannot be mounted: wrong fs type',
    );
  });
});

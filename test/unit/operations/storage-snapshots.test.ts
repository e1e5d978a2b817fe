import { beforeEach, describe, expect, test } from 'vitest';
import { levelPut } from '../../../crdt/levels.ts';
import storageCommands from '../../../plugins/storage/commands.ts';
import type { Run } from '../../../daemon/commands/spec.ts';
import { noteLines } from '../../../daemon/commands/views/parts.ts';
import {
  convertSummary,
  rollbackSummary,
  snapshotSummary,
  snapshotTable,
  storageTable,
} from '../../../plugins/storage/cli/views.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { PlanAnswer } from '../../../daemon/answers/edit.ts';
import type {
  RollbackAnswer,
  SnapshotsAnswer,
} from '../../../plugins/storage/operations/storage-answers.ts';
import { mountNotes } from '../../../plugins/storage/operations/sole-copies.ts';
import { storageOperations } from '../../../plugins/storage/operations/storage.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { ListedSnapshot } from '../../../plugins/storage/host/btrfs/replicator.ts';
import { createSnapshot, type KeepReason } from '../../../plugins/storage/host/btrfs/snapshots.ts';
import type { RunningStorage } from '../../../plugins/storage/host/running-storage.ts';
import { assertDescribed } from '../api/openapi-assertions.ts';
import { FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation, session, type RunOptions } from './fake-node.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { quarantineProblems } from '../../../plugins/storage/operations/quarantined-data.ts';
import { snapshotsCheck } from '../../../daemon/operations/doctor/doctor-host.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';
import { makeStyle, type View } from '../../../daemon/commands/terminal.ts';

const text = `apiVersion: trellis/v1
roles: { db: {} }
services: { pg: { role: db, image: x, follows: shop } }
storage: { shop: { role: db, driver: sync, exclusive: true, path: /srv/shop } }
`;
const hosts = ['h1', 'h2', 'h3'];
const style = makeStyle(false);

let node: FakeNode;
let leases: FakeLeases;
let id: string;
let stored: Record<string, ListedSnapshot[]>;
/** The changes requested from the storage plugins, in order. */
let calls: string[];
let progress: string[];
let convert: () => Promise<void>;

function snapshot(time: string, reason: KeepReason, label = ''): ListedSnapshot {
  const atMs = Date.parse(`2026-01-05T${time}Z`);
  const kind = label === '' ? 'auto' : 'manual';
  return { ...createSnapshot({ atMs, storage: id, epoch: 3, version: 1, kind, label }), reason };
}

function reportStorage(host: string, row: object, fact: object = {}): void {
  const state = host === 'h2' ? 'active' : 'replica';
  const usual = { name: 'shop', id, state, epoch: 3, version: 9, bytes: 4e9, lagMs: 0 };
  const storage = [{ ...usual, isInSync: true, reason: null, method: 'snapshots', ...row }];
  node.setFact('storage', host, { v: 1, storage, ...fact });
}

function pluginOn(host: string): Partial<RunningStorage> {
  return {
    facts: () => node.fact('storage' as Topic, node.host(host).node)?.value as never,
    snapshots: () => stored[host] ?? [],
    takeSnapshot: async (_id, label) => {
      if (label === 'twice') throw new Error('a snapshot named twice already exists');
      return snapshot('15:00:00', 'manual', label);
    },
    removeSnapshot: async (_id, name) => {
      if (host !== 'h2' && stored[host]?.at(-1)?.name === name)
        throw new Error('it is the replica');
      calls.push(`${host} remove ${name.slice(9, 15)}`);
      return true;
    },
    rollBack: async (_id, name) => {
      calls.push(`${host} roll back ${name.slice(9, 15)}`);
      return snapshot('15:30:00', 'before-rollback');
    },
    flush: async () => [],
    convert: (_id, to) => {
      calls.push(`${host} convert ${to}`);
      return convert();
    },
  };
}

/** Runs an operation on `host`. Only h1, where the operator is logged in, can forward calls to other hosts. */
async function runAs(
  host: string,
  name: string,
  given: unknown,
  options: RunOptions = {},
): Promise<unknown> {
  const self = { node: node.host(host).node, host: node.host(host).id };
  const tools = { plugin: () => pluginOn(host) } as unknown as HostTools;
  const answer = await runOperation(
    [...storageOperations(tools), ...applyOperations],
    name,
    given,
    {
      node: new Proxy(node, { get: (_, key) => (key === 'self' ? self : bound(key)) }),
      ...options,
      leases,
      onProgress: (line) => progress.push(line),
      remote: (target, { group, command, params }) => {
        if (host !== 'h1') throw new Error('a remote call cannot be passed on');
        const other = node.hostList.find((one) => one.id === target)?.name ?? '';
        return runAs(other, `${group}/${command}`, JSON.parse(JSON.stringify(params)));
      },
    },
  );
  assertDescribed(name, answer);
  return answer;
}

function bound(key: string | symbol): unknown {
  const value: unknown = Reflect.get(node, key);
  return typeof value === 'function' ? value.bind(node) : value;
}

const run = <T>(command: string, given: object = {}): Promise<T> =>
  runAs('h1', `storage/${command}`, { name: 'shop', ...given }) as Promise<T>;
const shown = (view: View, data: unknown): string => view(data as never, { style, params: {} });

/** h2 is the primary, and the commands run on h1. */
beforeEach(async () => {
  [calls, progress] = [[], []];
  node = new FakeNode(hosts);
  for (const host of node.hostList) host.roles = ['db'];
  leases = new FakeLeases(node, hosts);
  await runOperation(applyOperations, 'desired/apply', { text }, { node, leases });
  id = node.envView().storage.get('shop')?.id ?? '';
  leases.setFact('h2', { held: [{ name: `storage/prod/${id}`, epoch: 3, state: 'active' }] });
  for (const host of hosts) reportStorage(host, {});
  const [manual, latest] = [snapshot('12:30:00', 'manual', 'v1'), snapshot('14:10:00', 'latest')];
  stored = {
    h1: [manual, snapshot('13:59:59', 'latest')],
    h2: [manual, snapshot('13:59:59', 'hourly'), snapshot('14:09:59', 'replication'), latest],
    h3: [snapshot('10:59:59', 'hourly'), manual, latest],
  };
});

describe('storage snapshots', () => {
  test('merges the lists of all hosts, and hides transfer bases', async () => {
    expect(shown(snapshotTable, await run('snapshots')).split('\n')).toEqual([
      'ID                    LABEL  TIME                  KEPT AS  HOSTS',
      '20260105T105959.000Z         2026-01-05 10:59:59Z  hourly   h3',
      '20260105T123000.000Z  v1     2026-01-05 12:30:00Z  manual   h1, h2, h3',
      '20260105T135959.000Z         2026-01-05 13:59:59Z  hourly   h1, h2',
      '20260105T141000.000Z         2026-01-05 14:10:00Z  latest   h2, h3',
    ]);
    expect((await run<SnapshotsAnswer>('snapshots', { all: true })).snapshots).toHaveLength(5);
  });

  test.each([
    ['snapshots', {}],
    ['snapshot', {}],
    ['snapshot', { rm: 'v1' }],
    ['rollback', { to: 'v1' }],
  ])('%s %o rejects rsync storage and suggests converting it', async (command, given) => {
    reportStorage('h2', { method: undefined });
    await expect(run(command, given)).rejects.toThrow('run `trellis storage convert shop`');
  });
});

describe('storage snapshot', () => {
  test('takes the snapshot on the primary, and passes on errors', async () => {
    expect(shown(snapshotSummary, await run('snapshot', { label: 'v2' }))).toBe(
      'created snapshot 20260105T150000.000Z (v2) of shop on h2',
    );
    await expect(run('snapshot', { label: 'twice' })).rejects.toThrow('already exists');
    await expect(run('snapshot', { label: '../x' })).rejects.toThrow('letters');
  });

  test('--rm deletes on the primary first, and names unreachable hosts', async () => {
    node.host('h3').liveness = 'dead';
    await run('snapshot', { rm: 'v1', dryRun: true });
    expect(calls).toEqual([]);
    const answer = await run('snapshot', { rm: 'v1' });
    expect(calls).toEqual(['h2 remove 123000', 'h1 remove 123000']);
    expect(shown(snapshotSummary, answer)).toMatch(/from h2, h1\nh3 is not responding and may/);
  });

  test('--rm waits until a standby has a newer replica', async () => {
    stored['h3']?.pop();
    const removing = run('snapshot', { rm: 'v1' });
    await expect.poll(() => calls).toHaveLength(2);
    stored['h3']?.push(snapshot('15:00:00', 'latest'));
    expect(await removing).toMatchObject({ unreachable: [] });
    expect(calls.at(-1)).toBe('h3 remove 123000');
  });
});

describe('storage rollback', () => {
  test.each([
    ['v1', '123000'],
    ['20260105T135959.000Z', '135959'],
    ['2026-01-05T13:59:59Z', '135959'],
    ['2026-01-05T13:59:58Z', '123000'],
  ])('--to %s', async (to, time) => {
    const answer = await run('rollback', { to });
    expect(calls).toEqual([`h2 roll back ${time}`]);
    expect(shown(rollbackSummary, answer)).toContain(
      '`trellis storage rollback shop --to 20260105T153000.000Z`',
    );
  });

  test('asks for confirmation of one snapshot, and then uses exactly that one', async () => {
    const client = { call: (_call: string, params: object) => run('rollback', params) };
    const cli = { client, command: {}, params: { to: '2026-01-05T13:00Z' } } as unknown as Run;
    const { lines, params } = await storageCommands['storage rollback'].confirm!(cli);
    expect(lines.join('\n')).toMatch(/snapshot v1 \(2026-01-05 12:30:00 UTC\)[^]*stop pg/);
    expect([params, calls]).toEqual([{ to: '20260105T123000.000Z' }, []]);
  });

  test.each([
    ['2026-01-05T11:30Z', 'run `trellis lease switch shop --to h3` first'],
    ['2026-01-05T09:00Z', 'no snapshot from 2026-01-05T09:00:00.000Z or earlier'],
    ['25:61', '25:61 is not a valid time'],
    ['v7', 'no snapshot named v7'],
    // The ID of an expired snapshot is not read as a time.
    ['20260105T140000.000Z', 'no snapshot named'],
  ])('rejects --to %s', async (to, message) => {
    await expect(run<RollbackAnswer>('rollback', { to })).rejects.toThrow(message);
    expect(calls).toEqual([]);
  });
});

describe('storage convert', () => {
  beforeEach(() => {
    for (const host of hosts) reportStorage(host, { method: 'rsync' });
  });

  test('forwards progress, and reports where the old files are kept', async () => {
    // An earlier failure on the primary must not block the next attempt.
    reportStorage('h2', { method: 'rsync', snapshotProblem: 'the disk was full' });
    convert = async () => {
      reportStorage('h2', { method: 'rsync', progress: 'verifying the copied files' });
      await expect.poll(() => progress).toEqual(['verifying the copied files']);
      const quarantined = { storage: id, path: '/srv/shop', atMs: 1, bytes: 1 };
      reportStorage('h2', {}, { asides: [{ ...quarantined, name: 'aside-before-convert' }] });
      for (const host of ['h1', 'h3']) reportStorage(host, {});
    };
    expect(shown(convertSummary, await run('convert', { dryRun: true }))).toContain('stop pg');
    expect(shown(convertSummary, await run('convert'))).toContain(
      '`trellis storage discard shop aside-before-convert --host h2`',
    );
    expect(shown(convertSummary, await run('convert'))).toContain('already');
    expect(calls).toEqual(['h2 convert snapshots']);
  });

  test('ends only when the services are ready again and the standbys have switched', async () => {
    node.setInstances('h2', [{ instance: 'pg-0' }]);
    convert = async () => reportStorage('h2', {});
    const steps = [
      () => node.setInstances('h2', [{ instance: 'pg-0', sinceMs: 2_000, health: 'starting' }]),
      () => node.setInstances('h2', [{ instance: 'pg-0', sinceMs: 2_000, health: 'healthy' }]),
      () => ['h1', 'h3'].forEach((host) => reportStorage(host, { reason: 'refused' })),
      () => ['h1', 'h3'].forEach((host) => reportStorage(host, {})),
    ];
    const clock = new ManualClock();
    let isDone = false;
    const done = runAs('h1', 'storage/convert', { name: 'shop' }, { clock }).then(
      () => (isDone = true),
    );
    for (const step of steps) {
      await clock.advance(1_000);
      expect(isDone).toBe(false);
      step();
    }
    await clock.advance(1_000);
    await done;
    expect(progress).toEqual(['waiting for pg to start again']);
  });

  test('fails if a host cannot use snapshots, or the feature level is too low', async () => {
    reportStorage('h3', { method: 'rsync', snapshotProblem: 'the kernel has no loop devices' });
    await expect(run('convert')).rejects.toThrow('h3: the kernel has no loop devices');
    node.doc.edit(session.id, 'level', [levelPut(6)]);
    await expect(run('convert')).rejects.toThrow('`trellis env set level 7`');
    expect(calls).toEqual([]);
  });
});

test('storage ls shows the replication method and the progress of an initial copy', async () => {
  reportStorage('h3', { state: 'absent', epoch: 0, progress: 'initial copy: 1 GB of about 4 GB' });
  const table = shown(storageTable, await runAs('h1', 'storage/ls', {}));
  expect(table).toMatch(/shop +snapshots +h1[^]*h3 .*initial copy: 1 GB of about 4 GB/);
});

describe('plan', () => {
  const plan = (given: object = { text }): Promise<PlanAnswer> =>
    runAs('h1', 'plan/show', given) as Promise<PlanAnswer>;
  const notes = async (given?: object): Promise<string> =>
    noteLines(await plan(given), style, '').join('\n');
  const fresh = { text: text.replaceAll('shop', 'wiki').replace('pg', 'web') };

  test('shows the replication method, and why snapshots are not used', async () => {
    expect(await notes({})).toBe('storage shop: replicated with snapshots');
    expect(await notes(fresh)).toMatch(
      /^storage wiki: will be replicated with snapshots if .*, and otherwise with rsync; existing/,
    );
    reportStorage('h2', { method: 'rsync' });
    expect(await notes()).toMatch(/rsync; .*`trellis storage convert shop`\n.*200,000 files/);
    reportStorage('h3', {}, { snapshotProblem: 'no btrfs' });
    expect(await notes(fresh)).toMatch(/will be replicated with rsync; .*\(h3: no btrfs\)/);
    node.doc.edit(session.id, 'level', [levelPut(6)]);
    expect(await notes(fresh)).toContain('`trellis env set level 7`');
  });

  test('notes that network volumes are not replicated', async () => {
    const volumes = "image: x, networkVolumes: { /media: ':/media nfs addr=192.0.2.3' }";
    expect(await notes({ text: text.replace('image: x', volumes) })).toContain(
      'storage shop: replicated with snapshots; files on NFS and CIFS volumes are not replicated',
    );
  });

  test('checks the disk space that the replication method needs', async () => {
    const warnings = async (gigabytes: number, poolGigabytes?: number): Promise<string> => {
      const root = { mount: '/', freeBytes: gigabytes * 1e9 + 2 ** 30, totalBytes: 1e11 };
      const freeBytes = (poolGigabytes ?? 0) * 1e9;
      const pool = { mount: '/var/lib/trellis-pool/mnt', freeBytes, totalBytes: 1e10 };
      const filesystems = poolGigabytes === undefined ? [root] : [root, pool];
      node.setFact('inventory', 'h3', { filesystems });
      return (await plan()).warnings.join('\n');
    };
    expect(await warnings(1)).toBe('');
    reportStorage('h3', { state: 'absent', epoch: 0, bytes: 0 });
    expect(await warnings(4.5)).toContain(
      'snapshots need 5 GB more in /, but only 4.5 GB is available',
    );
    expect([await warnings(6), await warnings(4.5, 2)]).toEqual(['', '']);
    reportStorage('h2', { method: 'rsync' });
    expect(await warnings(6)).toContain('rsync needs up to 8 GB more');
    reportStorage('h3', { method: 'rsync' });
    expect(await warnings(3)).toContain('rsync needs up to 4 GB more');
  });
});

test('doctor reports why this host cannot use snapshots, with the fix', () => {
  const check = () =>
    snapshotsCheck(node, { installCommand: (names) => `apt install ${names.join(' ')}` });
  expect(check().result).toBe('ok');
  reportStorage('h1', { method: 'rsync' }, { snapshotProblem: 'btrfs-progs is not installed' });
  expect(check()).toMatchObject({ result: 'warn', detail: 'btrfs-progs is not installed' });
  expect(check().todo).toMatch(/^apt install btrfs-progs; .*storage convert/);
});

test('leave reports where the files of a primary remain', () => {
  expect(mountNotes(node, node.host('h1'))).toEqual([]);
  expect(mountNotes(node, node.host('h2')).join()).toMatch(
    /in \/srv\/shop, which \/etc\/fstab mounts/,
  );
});

test('a quarantined snapshot is called the possibly last copy only if no other host can have it', async () => {
  const aside = 'aside-snapshot-monday';
  const asides = [{ storage: id, path: '/srv/shop', name: aside, atMs: 1, bytes: 1 }];
  const expectBoth = async (words: string): Promise<void> => {
    expect(quarantineProblems(node)[0]?.text).toContain(words);
    const preview = await runAs('h1', 'storage/discard', {
      name: 'shop',
      aside,
      host: 'h1',
      dryRun: true,
    });
    expect(JSON.stringify(preview)).toContain(words);
  };
  reportStorage('h1', {}, { asides });
  await expectBoth('`trellis storage snapshots shop` lists');
  for (const host of hosts) reportStorage(host, { method: 'rsync' }, { asides });
  await expectBoth('of the same name is on h2 and h3');
  for (const host of ['h2', 'h3']) reportStorage(host, { method: 'rsync' });
  await expectBoth('may exist nowhere else');
});

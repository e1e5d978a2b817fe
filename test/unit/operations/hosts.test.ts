import { beforeEach, describe, expect, test } from 'vitest';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import type { HostRow, RoleRow } from '../../../daemon/answers/host.ts';
import type { InstanceRow } from '../../../daemon/answers/service.ts';
import type { StatusAnswer } from '../../../daemon/answers/overview.ts';
import { unknownRoles } from '../../../daemon/operations/cluster/invite.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { conflictsOperations } from '../../../daemon/operations/history/conflicts.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import { roleOperations } from '../../../daemon/operations/hosts/role.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { serviceProblems } from '../../../daemon/health/alerts/service-problems.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { planLines } from '../../../daemon/commands/views/parts.ts';
import { FakeNode, runOperation, type RunOptions } from './fake-node.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';

const removed: string[] = [];
const tools = {
  removeMember: (_session, member) => {
    removed.push(member.host);
    return Promise.resolve();
  },
  rescanInventory: () => Promise.resolve({ v: 1 } as never),
} as Partial<HostTools> as HostTools;

const all: readonly Operation[] = [
  ...hostOperations(tools),
  ...roleOperations,
  ...serviceOperations,
  ...applyOperations,
  ...conflictsOperations,
];

let node: FakeNode;
beforeEach(() => {
  removed.length = 0;
  node = new FakeNode(['h1', 'h2', 'h3']);
});

function run<T>(name: string, given: object = {}, options: RunOptions = {}): Promise<T> {
  return runOperation(all, name, given, { node, ...options }) as Promise<T>;
}

const applySite = () =>
  run('desired/apply', {
    text: 'apiVersion: trellis/v1\nroles: { web: { minHosts: 1 } }\nservices:\n  site: { role: web, image: x, count: { perRole: { min: 2, max: 2 } } }\n',
  });

async function states(): Promise<string[]> {
  return (await run<HostRow[]>('host/ls')).map(({ name, state }) => `${name} ${state}`);
}

describe('hosts', () => {
  test('get their state from liveness first, and then from their own status fact', async () => {
    expect(await states()).toEqual(['h1 ready', 'h2 ready', 'h3 ready']);
    node.host('h2').liveness = 'dead';
    node.setHostFact('h3', { isReady: false });
    expect(await states()).toEqual(['h1 ready', 'h2 dead', 'h3 joining']);
    node.host('h2').liveness = 'left';
    expect(await states()).toEqual(['h1 ready', 'h3 joining']);
  });

  test('are listed with the documented fields, and as spare if they have no roles', async () => {
    node.host('h1').roles = ['web'];
    const [first, second] = await run<HostRow[]>('host/ls');
    expect([first?.spare, second?.spare]).toEqual([false, true]);
    for (const field of [
      'id',
      'name',
      'state',
      'env',
      'roles',
      'addresses',
      'version',
      'lastSeenMs',
      'meta',
      'inventory',
    ])
      expect(first).toHaveProperty(field);
  });

  test('are shown as draining until all moved instances have stopped there', async () => {
    for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['web'];
    await applySite();
    node.runEverything();
    const placed = node.committed?.plan.placements[0];
    const name = node.hostList.find(({ id }) => id === placed?.host)?.name ?? '';
    const answer = await run<EditAnswer>('host/drain', { host: name });
    expect(answer.hash).not.toBe(null);
    expect(await states()).toContain(`${name} draining`);
    node.runEverything();
    expect(await states()).toContain(`${name} drained`);
    await run('host/undrain', { host: name });
    expect(await states()).toContain(`${name} ready`);
  });

  test('finish drain --wait as soon as their instances run elsewhere', async () => {
    for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['web'];
    await applySite();
    node.runEverything();
    // Two of the three hosts run instances. Which two depends on IDs that are random in each test run.
    const placed = node.committed?.plan.placements[0];
    const from = node.hostList.find(({ id }) => id === placed?.host)?.name ?? '';
    for (const { name } of node.hostList) if (name !== from) node.setInstances(name, []);
    const drain = (timeoutMs: number) => {
      const onProgress = (text: string): void => {
        if (text === `${from} is draining`) queueMicrotask(() => node.setInstances(from, []));
      };
      return run('host/drain', { host: from, wait: true, timeoutMs }, { onProgress });
    };
    await expect(drain(50)).rejects.toThrow(/waiting for site/);
    node.runEverything();
    await drain(5_000);
  });

  test('have metadata that can be set and removed, including metadata from their invitation', async () => {
    node.host('h2').meta = { dc: 'west' };
    await run('host/set', { host: 'h2', pairs: ['rack=4', 'dc='] });
    const rows = await run<HostRow[]>('host/ls');
    expect(rows[1]?.meta).toEqual({ rack: '4' });
    await expect(run('host/set', { host: 'h2', pairs: ['=x'] })).rejects.toMatchObject({
      code: 'USAGE',
    });
  });

  test.each([true, false])(
    'warn when one with roles becomes a witness (dry run: %s)',
    async (dryRun) => {
      node.host('h2').roles = ['web'];
      const set = (host: string, pair: string) => run('host/set', { host, pairs: [pair], dryRun });
      expect(await set('h2', 'witness=true')).toMatchObject({
        warnings: [expect.stringContaining('`trellis host set h2 witness=`')],
      });
      expect(await set('h2', 'witness=')).toMatchObject({ warnings: [] });
      expect(await set('h3', 'witness=true')).toMatchObject({ warnings: [] });
    },
  );

  test('must have unique names', async () => {
    await expect(run('host/rename', { host: 'h2', name: 'h1' })).rejects.toMatchObject({
      code: 'CONFLICT',
    });
    await run('host/rename', { host: 'h2', name: 'web-1' });
    expect(await states()).toContain('web-1 ready');
    await expect(run('host/show', { host: 'h2' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
  });

  test('keep their pinned and preferred services when they are renamed', async () => {
    const text = `apiVersion: trellis/v1
roles: { web: {} }
services:
  a: { role: web, image: x, exclusive: true, placement: { policy: pinned, hosts: [h2] } }
  b: { role: web, image: x, exclusive: true, placement: { policy: order, hosts: [h1, h2] } }
  c: { role: web, image: x, exclusive: true, placement: { policy: order, hosts: [h1] } }
`;
    await run('desired/apply', { text });
    await run('host/rename', { host: 'h2', name: 'web-1' });
    const hosts = [...node.envView().services.values()].map(({ placement }) => placement.hosts);
    expect(hosts).toEqual([['web-1'], ['h1', 'web-1'], ['h1']]);
  });

  test('need --force to be removed while alive, and can never remove themselves', async () => {
    await expect(run('host/remove', { host: 'h2' })).rejects.toMatchObject({ code: 'CONFLICT' });
    await expect(run('host/remove', { host: 'h1', force: true })).rejects.toMatchObject({
      code: 'CONFLICT',
    });
    node.host('h2').liveness = 'dead';
    const dry = await run<EditAnswer>('host/remove', { host: 'h2', dryRun: true });
    expect([dry.plan?.[0], removed]).toEqual([`remove host h2 (${node.host('h2').id}), dead`, []]);
    const answer = await run('host/remove', { host: 'h2' });
    expect(answer).toMatchObject({ hash: null, removed: 'h2' });
    node.host('h3').liveness = 'left';
    await run('host/remove', { host: 'h3' });
    expect(removed).toEqual([node.host('h2').id, node.host('h3').id]);
  });

  test('can be waited for until they reach a state or the wait times out', async () => {
    node.setHostFact('h2', { isReady: false });
    const waiting = run('host/wait', { host: 'h2', state: 'ready', timeoutMs: 5_000 });
    node.setHostFact('h2', { isReady: true });
    expect(await waiting).toMatchObject({ host: 'h2', state: 'ready' });
    const never = run('host/wait', { host: 'h9', timeoutMs: 20 });
    // The error code lets a script distinguish an unknown host from a timeout.
    await expect(never).rejects.toMatchObject({ code: 'NOT_FOUND' });
    const late = run('host/wait', { host: 'h2', state: 'drained', timeoutMs: 20 });
    await expect(late).rejects.toMatchObject({ code: 'TIMED_OUT' });
  });

  test('are named in progress messages when they are waited for by ID', async () => {
    const progress: string[] = [];
    node.setHostFact('h2', { isReady: true });
    await run(
      'host/wait',
      { host: node.host('h2').id, state: 'ready' },
      { onProgress: (text) => void progress.push(text) },
    );
    expect(progress).toEqual(['h2 is ready']);
  });

  test('are rescanned individually by name', async () => {
    const calls: unknown[] = [];
    const remote: NonNullable<RunOptions['remote']> = (host, call) => {
      calls.push([host, call.group, call.command]);
      return Promise.resolve({ host: 'h2' });
    };
    expect(await run('host/rescan', {}, { remote })).toMatchObject({
      host: 'h1',
      inventory: { v: 1 },
    });
    await run('host/rescan', { host: 'h2' }, { remote });
    expect(calls).toEqual([[node.host('h2').id, 'host', 'rescan']]);
  });
});

describe('roles', () => {
  test('can be added to and removed from hosts, and services are placed immediately', async () => {
    await applySite();
    expect(node.committed?.plan.placements).toEqual([]);
    await run('role/add', { roles: ['web'], hosts: ['h1', 'h2'] });
    expect(node.committed?.plan.placements.length).toBe(2);
    expect(await run<RoleRow[]>('role/ls')).toMatchObject([
      { name: 'web', live: 2, services: ['site'] },
    ]);
    await run('role/rm', { roles: ['web'], hosts: ['h2'] });
    expect(node.hosts()[1]?.roles).toEqual([]);
  });

  test('can all be added to a host, except for some, with --all-but', async () => {
    for (const role of ['web', 'lb', 'db']) await run('role/create', { role });
    await run('role/add', { allBut: ['lb'], hosts: ['h2'] });
    expect(node.hosts()[1]?.roles).toEqual(['db', 'web']);
    await expect(run('role/add', { hosts: ['h2'] })).rejects.toMatchObject({ code: 'USAGE' });
  });

  test('that are dedicated cannot share a host with other roles', async () => {
    await run('role/create', { role: 'lb', isDedicated: true });
    await run('role/create', { role: 'web' });
    await run('role/add', { roles: ['lb'], hosts: ['h1'] });
    await expect(run('role/add', { roles: ['web'], hosts: ['h1'] })).rejects.toMatchObject({
      code: 'CONFLICT',
    });
  });

  test('can be assigned before they are created, with a warning', async () => {
    const answer = await run<EditAnswer>('role/add', { roles: ['web'], hosts: ['h1'] });
    expect(answer.warnings?.join()).toContain('role web does not exist yet');
    await expect(run('role/rm', { roles: ['wbe'], hosts: ['h1'] })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });

  test.each(['add', 'rm'])('are not confused with host names by `role %s`', async (command) => {
    await expect(run(`role/${command}`, { roles: ['h2', 'web'] })).rejects.toMatchObject({
      code: 'USAGE',
      message: expect.stringContaining(`trellis role ${command} web --host h2`) as string,
    });
    expect(await run<RoleRow[]>('role/ls')).toEqual([]);
    await run('role/add', { roles: ['h2'], hosts: ['h2'] });
    expect(node.hosts()[1]?.roles).toEqual(['h2']);
  });

  test('cannot be deleted while in use', async () => {
    await applySite();
    await expect(run('role/delete', { role: 'web' })).rejects.toMatchObject({ code: 'CONFLICT' });
    await run('role/create', { role: 'old' });
    await run('role/add', { roles: ['old'], hosts: ['h1'] });
    await run('role/delete', { role: 'old' });
    expect((await run<RoleRow[]>('role/ls')).map(({ name }) => name)).toEqual(['web']);
  });
});

describe('status and ps', () => {
  const status = (): StatusAnswer => statusOf(node, 1_000_000);

  test('report ok only when every slot has a healthy instance', async () => {
    for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['web'];
    expect(status()).toMatchObject({ ok: true, differences: [] });
    await applySite();
    expect(status().differences).toEqual(['service site: 0 of 2 instances running']);
    node.runEverything();
    expect(status()).toMatchObject({
      ok: true,
      services: [{ desired: 2, running: 2, healthy: 2 }],
    });
    const owner = node.hostList.find(({ id }) => id === node.committed?.plan.placements[0]?.host);
    node.setInstances(owner?.name ?? '', [{ instance: 'site-0', health: 'starting' }]);
    expect(status().differences).toEqual([
      `service site: 1 of 2 instances healthy (the health check of site-0 on ${owner?.name} has not passed yet)`,
    ]);
  });

  test('report instances as unknown, not stopped, when their engine is unresponsive', async () => {
    node.host('h1').roles = ['web'];
    await applySite();
    node.runEverything();
    const reason = 'no answer within 10 s';
    node.setInstances('h1', [{ instance: 'site-0', state: 'unknown', reason }]);
    expect(status().differences[0]).toMatch(
      /^service site: 0 of \d instances known to be running \(the status of site-0 on h1 is unknown: no answer within 10 s\)$/,
    );
  });

  test('show a dead host as a difference, mark its instances as unknown, and count their replacements', async () => {
    for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['web'];
    await applySite();
    node.runEverything();
    const [placement] = node.committed?.plan.placements ?? [];
    const dead = node.hostList.find(({ id }) => id === placement?.host);
    const spare = node.hostList.find(({ id }) =>
      node.committed?.plan.placements.every(({ host }) => host !== id),
    );
    if (dead === undefined || spare === undefined) throw new Error('no such hosts');
    dead.liveness = 'dead';
    expect(status().differences).toContain(
      `service site: 1 of 2 instances known to be running (the status of site-0 is unknown: ${dead.name} is unreachable, and no other host has taken over)`,
    );
    node.setInstances(spare.name, [{ instance: 'site-0' }]);
    const [difference, ...others] = status().differences;
    expect(others).toEqual([]);
    expect(difference).toMatch(
      new RegExp(`^host ${dead.name} is dead: last seen \\d{4}-\\d\\d-\\d\\d [0-9:]{8}Z$`),
    );
    expect((await run<object[]>('service/ps', {})).length).toBe(2);
    const everything = await run<{ state: string }[]>('service/ps', { all: true });
    expect(everything.filter(({ state }) => state === 'unknown').length).toBe(1);
    dead.liveness = 'alive';
    expect(status().differences).toEqual([
      `site-0 on ${spare.name} is running but is not part of the plan`,
    ]);
  });

  test('show a crash-looping service as a difference, even while it is briefly running', async () => {
    node.host('h1').roles = ['web'];
    await run('desired/apply', {
      text: 'apiVersion: trellis/v1\nservices: { crash: { role: web, image: x } }\n',
    });
    const lastEnd = { atMs: 60_900, exitCode: 127, text: 'executable not found: httpdd' };
    const crash = { instance: 'crash-0', restarts: 3, lastEnd, sinceMs: 60_950 };
    node.setInstances('h1', [crash]);
    const cause =
      'crash-0 on h1 has exited 3 times, most recently with executable not found: httpdd';
    expect(status().differences).toEqual([`service crash: 0 of 1 instances running (${cause})`]);
    expect((await run<InstanceRow[]>('service/ps'))[0]).toMatchObject({
      state: 'running',
      condition: 'failing',
      cause,
    });
    node.setInstances('h1', [{ ...crash, lastEnd: { ...lastEnd, atMs: 52_900 }, sinceMs: 53_000 }]);
    expect(status().differences).toEqual([
      `service crash: running, but has exited repeatedly (${cause})`,
    ]);
    expect(status().services[0]).toMatchObject({ condition: 'failing', running: 1 });
    const long = { lastEnd: { ...lastEnd, atMs: 39_900 }, sinceMs: 40_000 };
    node.setInstances('h1', [{ ...crash, ...long }]);
    expect(status()).toMatchObject({ ok: true, services: [{ condition: 'running', cause: null }] });
  });

  test('show the protocol of a UDP port', async () => {
    node.host('h1').roles = ['web'];
    const ports =
      'ports: [{ name: voice, container: 9, protocol: udp }, { name: web, container: 9 }]';
    const text = `apiVersion: trellis/v1\nservices: { game: { role: web, image: x, ${ports} } }\n`;
    await run('desired/apply', { text });
    const port = { container: 9, host: null, number: null };
    const reported = [
      { ...port, name: 'voice' },
      { ...port, name: 'web' },
    ];
    node.setInstances('h1', [{ instance: 'game-0', ports: reported }]);
    const [row] = await run<InstanceRow[]>('service/ps');
    expect(row?.ports).toEqual([{ ...port, name: 'voice', protocol: 'udp' }, reported[1]]);
  });

  test('show a difference when another process uses the port of a running service', async () => {
    node.host('h1').roles = ['web'];
    const text = 'apiVersion: trellis/v1\nservices: { site: { role: web, image: x } }\n';
    await run('desired/apply', { text });
    node.runEverything();
    const message = 'port tcp/80 is in use by nginx (process 8): site/http is not reachable on it';
    const faults = [{ item: 'site/http', code: 'PORT_TAKEN', message }, null];
    node.setFact('names', 'h1', { faults });
    expect(status().differences).toEqual([
      `service site: outdated (site-0 on h1 is running, but ${message})`,
    ]);
    node.setFact('names', 'h1', { faults: 'none' });
    expect(status().ok).toBe(true);
  });

  test('accept a stopped service once none of its instances run', async () => {
    node.host('h1').roles = ['web'];
    node.host('h2').roles = ['web'];
    await applySite();
    node.runEverything();
    await run('service/stop', { service: 'site' });
    expect(status().ok).toBe(false);
    node.runEverything();
    expect(status().services[0]).toMatchObject({ enabled: false, desired: 0, running: 0 });
    const before = node.committed?.inputs.services[0]?.restarts;
    await run('service/start', { service: 'site' });
    await run('service/restart', { service: 'site' });
    expect(node.committed?.inputs.services[0]).toMatchObject({
      isEnabled: true,
      restarts: (before ?? 0) + 1,
    });
  });

  test('show an exclusive service as running on the lease holder and as standby elsewhere', async () => {
    for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['web'];
    await run('desired/apply', {
      text: 'apiVersion: trellis/v1\nservices: { db: { role: web, image: x, exclusive: true } }\n',
    });
    const lease = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
    const made = { instance: 'db-0', state: 'created' as const };
    for (const name of ['h1', 'h2', 'h3']) node.setInstances(name, [made]);
    // Ignore the difference about the lease holder, because this test gives `status` no lease API.
    const differences = () =>
      status().differences.filter((text) => !text.startsWith('exclusive service'));
    expect(differences()).toEqual([
      expect.stringContaining(
        'service db: 0 of 1 instances running (db is waiting for a host to start it',
      ),
    ]);
    // If the service failed to start and has no holder, `ps` shows the same cause as `status`.
    const lastEnd = { atMs: 1, exitCode: 3, text: 'exit code 3' };
    node.setInstances('h1', [{ ...made, state: 'exited', lastEnd }]);
    const cause = 'db-0 on h1 exited: exit code 3';
    expect(differences()).toEqual([`service db: 0 of 1 instances running (${cause})`]);
    expect((await run<InstanceRow[]>('service/ps', { service: 'db' }))[0]).toMatchObject({
      state: 'standby',
      condition: 'failing',
      cause,
    });
    node.setInstances('h1', [made]);
    node.holders.set(lease, { host: node.host('h2').id, epoch: 7 });
    expect(differences()).toEqual(['service db: 0 of 1 instances running']);
    node.setInstances('h2', [{ instance: 'db-0' }]);
    expect(differences()).toEqual([]);
    expect(status()).toMatchObject({
      services: [{ desired: 1, running: 1, healthy: 1 }],
    });
    const rows = await run<InstanceRow[]>('service/ps', { service: 'db' });
    expect(rows.map(({ host, state, epoch }) => [host, state, epoch])).toEqual([
      ['h1', 'standby', null],
      ['h2', 'running', 7],
      ['h3', 'standby', null],
    ]);
    node.holders.set(lease, { host: node.host('h1').id, epoch: 8 });
    expect(differences()).toEqual([
      'service db: 0 of 1 instances running',
      'db-0 on h2 is running but is not part of the plan',
    ]);
    await expect(run('service/scale', { service: 'db', count: '2' })).rejects.toMatchObject({
      code: 'CONFLICT',
    });
  });

  test('describe plan steps for leased services without naming a host that the lease may not choose', async () => {
    for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['web'];
    const text = (image: string): string => `apiVersion: trellis/v1
services: { db: { role: web, image: ${image}, follows: shop } }
storage: { shop: { role: web, driver: sync, exclusive: true, path: /srv/shop } }
`;
    const steps = async (image: string): Promise<readonly string[]> => {
      const { plan } = await run<ApplyAnswer>('desired/apply', { text: text(image) });
      return planLines(plan!, makeStyle(false)).filter((line) => !line.startsWith('warning'));
    };
    expect(await steps('x')).toEqual([
      'db            starts on an automatically selected host  the service is new',
      'storage shop  starts on an automatically selected host  the storage is new',
    ]);
    const home = node.committed?.plan.placements[0]?.host;
    const holder = node.hostList.find(({ id }) => id !== home)!;
    const id = node.envView().storage.get('shop')?.id ?? '';
    node.holders.set(`storage/prod/${id}`, { host: holder.id, epoch: 1 });
    expect(await steps('y')).toEqual([
      'db  image x → y  down while it restarts: it is exclusive; rolls back to x if it does not become ready, on data that the new image may have migrated',
    ]);
  });

  test("blame a project's missing image, and not its lease", async () => {
    for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['web'];
    await run('desired/apply', {
      text: `apiVersion: trellis/v1
services:
  db: { role: web, image: x, follows: shop }
  web: { role: web, image: 'nginx:alpin', follows: shop }
storage: { shop: { role: web, driver: sync, exclusive: true, path: /srv/shop } }
`,
    });
    const reason = 'IMAGE_UNAVAILABLE: image nginx:alpin is unavailable: manifest unknown';
    const db = { instance: 'db-0', state: 'created' as const };
    const web = { instance: 'web-0', containerId: '' };
    for (const name of ['h1', 'h2', 'h3'])
      node.setInstances(name, [db, { ...web, state: 'failed', reason }]);
    const cause = 'web-0 on h1 cannot start: image nginx:alpin is unavailable: manifest unknown';
    const announced = (): readonly string[] => status().differences;
    expect(announced()).toEqual([
      'service db: 0 of 1 instances running (db must start together with web, which cannot start)',
      `service web: 0 of 1 instances running (${cause})`,
    ]);
    expect(serviceProblems(node, null)).toMatchObject([{ service: 'web', text: cause }]);
    expect(serviceProblems(node, null)[0]?.todo).toContain('trellis image push nginx:alpin`');
    // The advice is the same while the container of the previous image keeps running.
    for (const name of ['h1', 'h2', 'h3'])
      node.setInstances(name, [db, { ...web, image: 'nginx:1', state: 'failed', reason }]);
    expect(serviceProblems(node, null)[0]?.todo).toContain('trellis image push nginx:alpin`');
    // No failure is shown while one host is still pulling the image, because that pull may succeed.
    node.setInstances('h2', [db, { ...web, state: 'pulling' }]);
    expect(announced()[1]).toBe(
      'service web: 0 of 1 instances running (h2 is pulling image nginx:alpin)',
    );
  });

  test('show storage without a holder as a difference, and storage in use cannot be deleted', async () => {
    for (const name of ['h1', 'h2']) node.host(name).roles = ['db'];
    const text = (services: string, storage: string) =>
      `apiVersion: trellis/v1\nservices: {${services}}\nstorage: {${storage}}\n`;
    const db = ' db: { role: db, image: x, follows: data } ';
    const data = ' data: { role: db, driver: sync, exclusive: true, path: /srv/data } ';
    const answer = await run<ApplyAnswer>('desired/apply', { text: text(db, data) });
    expect(answer.plan?.steps.map(({ kind, service }) => `${kind} ${service}`)).toEqual([
      'start data',
      'start db',
    ]);
    const unheld = 'exclusive storage data has no holder: see `trellis lease show storage data`';
    expect(status().differences).not.toContain(unheld);
    await expect(
      run('desired/apply', { text: text(db, ''), prune: true, source: 'file' }),
    ).rejects.toThrow('there is no storage named data');
    await run('desired/apply', { text: text('', data), prune: true, source: 'file' });
    expect(status().differences).toContain(unheld);
    const id = node.envView().storage.get('data')?.id ?? '';
    node.holders.set(`storage/prod/${id}`, { host: node.host('h1').id, epoch: 1 });
    expect(status().differences).not.toContain(unheld);
    await expect(run('role/delete', { role: 'db' })).rejects.toThrow('is used by storage data');
    const gone = await run<ApplyAnswer>('desired/apply', {
      text: text('', ''),
      prune: true,
      source: 'file',
    });
    expect(gone.pruned).toEqual(['storage data']);
    expect(node.committed?.inputs).not.toHaveProperty('storage');
  });

  test('count only recent alarms', () => {
    const alarm = {
      host: node.self.host,
      seq: 1,
      kind: 'x.y',
      severity: 'alarm',
      text: 'trouble',
    } as const;
    node.eventList.push({ ...alarm, atWallMs: 990_000 });
    expect(status().differences).toEqual(['alarm on h1: trouble']);
    expect(statusOf(node, 2_000_000).ok).toBe(true);
    // An alarm about a service that no longer exists is ignored.
    node.eventList.length = 0;
    const details = { lease: 'service/prod/0123456789abcdef' };
    node.eventList.push({ ...alarm, atWallMs: 990_000, details });
    expect(status().ok).toBe(true);
  });

  test('clear an alarm about other hosts when they are back online', () => {
    const alarm = (kind: string, host = node.self.host) =>
      ({ host, seq: 1, kind, severity: 'alarm', text: kind, atWallMs: 990_000 }) as const;
    const h2 = node.host('h2').id;
    node.eventList.push(alarm('failover.brake'), alarm('failover.isolated'));
    node.eventList.push(alarm('lease.daemon-down', h2));
    expect(status().differences).toEqual([]);
    node.host('h2').liveness = 'dead';
    expect(status().alarms.map(({ kind }) => kind)).toEqual(['lease.daemon-down']);
    node.host('h3').liveness = 'dead';
    expect(status().alarms).toHaveLength(3);
  });

  test('reject an unknown service', async () => {
    await expect(run('service/ps', { service: 'nope' })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
    await expect(run('service/show', { service: 'nope' })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
    await expect(run('service/scale', { service: 'nope', count: '1' })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });
});

describe('conflicts', () => {
  beforeEach(async () => {
    await applySite();
    const service = node.envView().services.get('site');
    const value = (image: string) => ({
      value: image,
      operator: 'ada',
      session: 's' as never,
      hash: 'h' as never,
      atWallMs: 0,
    });
    node.conflictList.push({
      id: 'abcdef012345',
      doc: 'env/prod',
      object: service?.id ?? 'names',
      subject: 'service site',
      pointer: '/image',
      values: [value('x'), value('y')],
    });
  });

  test.each([
    ['2', 'y'],
    ['y', 'y'],
    ['"y"', 'y'],
    ['=y', 'y'],
    ['1', 'x'],
  ])('pick %s selects %s', async (choice, image) => {
    await run('conflicts/pick', { id: 'abcdef', choice });
    expect(node.envView().services.get('site')?.image).toBe(image);
    expect(node.picked).toEqual(['abcdef012345']);
  });

  test('hide a picked password in the history', async () => {
    const [conflict] = node.conflictList;
    if (conflict === undefined) throw new Error('there is a conflict');
    node.conflictList[0] = { ...conflict, pointer: '/env/PASSWORD' };
    await run('conflicts/pick', { id: 'abcdef', choice: '2' });
    expect(node.historyList[0]?.message).toBe('pick "(hidden)" for service site /env/PASSWORD');
  });

  test('accept only the offered values', async () => {
    await expect(run('conflicts/pick', { id: 'abcdef', choice: '3' })).rejects.toMatchObject({
      code: 'INVALID',
    });
    await expect(run('conflicts/pick', { id: '999999', choice: '1' })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });
});

test('rejects member operations before the host is in a cluster, and for another environment', async () => {
  await expect(run('host/ls', {}, { node: null })).rejects.toMatchObject({
    code: 'NOT_INITIALISED',
  });
  await expect(run('host/ls', { env: 'uat' })).rejects.toThrow(
    'run the command on a host in that environment',
  );
});

test('an invitation accepts a role that only services name', async () => {
  const own = new FakeNode(['h1']);
  const text = 'apiVersion: trellis/v1\nservices: { pg: { role: db, image: x } }\n';
  own.host('h1').roles = ['db'];
  await runOperation(applyOperations, 'desired/apply', { text }, { node: own });
  expect(unknownRoles(own, ['db', 'bd'])).toEqual([expect.stringContaining('role bd ')]);
});

import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { PluginErrors } from '../../../daemon/member/problems/plugin-errors.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { OperationHooks } from '../../../daemon/operations/operation-hooks.ts';
import { operationHookOwners, operationHooks } from '../../../plugins/generated/hooks.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { findingsIn } from '../../../daemon/health/findings/findings.ts';
import type { Finding } from '../../../daemon/answers/finding.ts';
import { alertOperations } from '../../../daemon/operations/overview/alert.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { statusIn } from '../../../daemon/health/status.ts';
import { createChosenConfig } from '../operations/fake-leases.ts';
import { runOperation } from '../operations/fake-node.ts';
import { FakeCluster } from './fake-cluster.ts';

let world: FakeCluster;
beforeEach(async () => {
  world = await FakeCluster.make();
});

const findings = (): readonly Finding[] => findingsIn(world.look());
const ids = (): string[] => findings().map(({ id }) => id);
const finding = (id: string): Finding | undefined => findings().find((one) => one.id === id);
const names = (one: Finding | undefined, kind: string): string[] =>
  (one?.objects ?? []).flatMap((object) => (object.kind === kind ? [object.name] : [])).toSorted();

const crash = {
  restarts: 6,
  lastEnd: { atMs: 60_900, exitCode: 1, text: 'exit code 1' },
  sinceMs: 60_950,
};

test('has no findings in a healthy cluster', () => {
  expect(findings()).toEqual([]);
});

test('reports quarantined data as one finding per storage, with sizes and hosts, and keeps status ok', () => {
  const { storage } = world.node.envView();
  const id = storage.get('shopdata')?.id ?? '';
  const quarantined = { storage: id, path: '/srv/shop', atMs: 1_000, name: 'aside-copy-3-41' };
  const row = { id, name: 'shopdata', state: 'replica', epoch: 3, version: 1, isInSync: false };
  const say = (host: string, ...asides: object[]): void =>
    world.node.setFact('storage', host, { v: 1, storage: [row], asides });
  say('h2', { ...quarantined, bytes: 1_200_000_000 });
  say('h3', { ...quarantined, bytes: 1_300_000_000, atMs: 2_000 });
  // This data belongs to the previous storage at this path. It is deleted automatically once a replica exists again.
  say('h4', { ...quarantined, bytes: 9, name: 'aside-copy-abcdefgh-3-41' });
  say('h5', { ...quarantined, bytes: null, storage: 'gone', path: '/srv/old' });
  expect(findings()).toMatchObject([
    {
      id: 'set-aside:shopdata',
      severity: 'warn',
      since: '1970-01-01T00:00:02.000Z',
      text: expect.stringMatching(
        /: aside-copy-3-41 \(h3, 1\.3 GB\), aside-copy-3-41 \(h2, 1\.2 GB\)$/,
      ) as string,
      todo: 'list the quarantined files with `trellis storage files shopdata aside-copy-3-41 --host h3`, or start a scratch project on them with `trellis storage clone shopdata aside-copy-3-41 --host h3`; then restore it with `trellis storage restore shopdata aside-copy-3-41 --host h3`, or delete it permanently with `trellis storage discard shopdata aside-copy-3-41 --host h3`',
    },
    {
      id: 'set-aside:/srv/old',
      todo: 'list the quarantined files with `trellis storage files /srv/old aside-copy-3-41 --host h5`; then delete it permanently with `trellis storage discard /srv/old aside-copy-3-41 --host h5`',
    },
  ]);
  const status = statusIn(world.look());
  expect([status.ok, status.alerts, status.setAside?.length]).toEqual([true, [], 2]);
});

test('ranks a missing storage directory first, as one finding with replica ages and `lease switch` as the first remedy', async () => {
  const id = world.node.envView().storage.get('shopdata')?.id;
  const row = { id, name: 'shopdata', epoch: 4, version: 9, bytes: 7, reason: null };
  const say = (host: string, changes: object): void =>
    world.node.setFact('storage', host, { v: 1, storage: [{ ...row, ...changes }] });
  const home = world.homeOf('shop-0');
  const [near = '', far = ''] = ['h2', 'h3', 'h4', 'h5'].filter((name) => name !== home);
  say(home, { state: 'active', lagMs: 0, isInSync: true, isLost: true });
  say(near, { state: 'replica', version: 8, lagMs: 45_100, isInSync: false });
  say(far, { state: 'replica', version: 7, lagMs: 60_000, isInSync: false });
  world.say('shop', { ...crash, state: 'exited' });
  world.say('queue', { health: 'unhealthy' });
  world.say('site', { ...crash, state: 'exited' });
  for (const service of ['shop', 'queue', 'site']) world.alert('service-down', service);
  world.alert('no-copy', 'shopdata');
  world.alert('host-fault', `storage shopdata on ${home}`);
  expect(ids()).toEqual(['storage-lost:shopdata', 'service-down:site']);
  const [lost] = findings();
  expect(lost?.text).toBe(
    `its directory /srv/shop on ${home} is missing · the replica on ${near} is 45 s behind the last write, the replica on ${far} is 60 s behind the last write`,
  );
  expect(lost?.todo).toBe(
    `continue from the most recent replica: \`trellis lease switch shopdata\`; or restore the directory; or start with empty storage: \`mkdir /srv/shop\` on ${home}`,
  );
  expect(names(lost, 'service')).toEqual(['queue', 'shop']);
});

describe('a dead host', () => {
  test('is one finding that lists its services and when it became unreachable', () => {
    const home = world.homeOf('site-0');
    world.node.kill(home);
    expect(ids()).toEqual([`daemon-down:${home}`]);
    const [host] = findings();
    expect(host).toMatchObject({ subject: home, kind: 'host', since: '1970-01-12T13:46:26.000Z' });
    expect(names(host, 'service')).toContain('site');
    expect(host?.text).toContain('site');
    expect(host?.text).toContain('site is failing over');
  });

  test('is reported with the services that failed over and those that are down', () => {
    const home = world.homeOf('db-0');
    world.node.kill(home);
    expect(findings()[0]?.text).toContain('db');
    // No host has taken over the service within the alert delay.
    world.alert('service-down', 'db', 10_000);
    expect(findings()[0]).toMatchObject({ severity: 'bad', rank: 1, subject: home });
    expect(findings()[0]?.text).toMatch(/db is down/);
    expect(ids()).toEqual([`daemon-down:${home}`]);
  });

  test('that was a voter comes with advice to replace the voters before removing it', () => {
    const gone = world.node.host('h2');
    world.leases.chosen = createChosenConfig([gone.id]);
    for (const { name } of world.node.hostList)
      world.leases.setFact(name, { chosen: world.leases.chosen });
    world.node.kill('h2');
    world.leases.unreachableVoters.add(gone.id);
    const force = '`trellis env force-voters --voters h1,h3,h4 --dead h2`';
    expect(finding('daemon-down:h2')?.todo).toContain(
      `If it is permanently lost: first ${force}, then \`trellis host remove h2\``,
    );
    // The operator removes the host without replacing the voters first.
    world.node.hostList.splice(1, 1);
    world.node.formerList.push({ id: gone.id, name: 'h2' });
    expect(finding('no-quorum:prod')?.todo).toBe(
      'replace the voters with `trellis env force-voters --voters h1,h3,h4`',
    );
  });

  test('does not have its services reported as down while most hosts are unreachable', () => {
    for (const name of ['h2', 'h3', 'h4', 'h5']) world.node.kill(name);
    for (const name of ['h2', 'h3']) world.leases.unreachableVoters.add(world.node.host(name).id);
    for (const name of ['db', 'shopdata', 'vault']) world.hold(name, null);
    world.event({
      kind: 'failover.brake',
      text: '4 of 4 other hosts became unreachable at the same time',
    });
    world.event({ kind: 'failover.isolated', text: 'no other host is reachable' });
    for (const name of ['site', 'agent', 'wiki']) world.alert('service-down', name);
    const conditions = world.look().services.map(({ row }) => row.condition);
    expect([...new Set(conditions)]).toEqual(['unknown']);
    const hosts = ['h2', 'h3', 'h4', 'h5'].map((name) => `daemon-down:${name}`);
    expect(ids().toSorted()).toEqual([...hosts, 'no-quorum:prod']);
    const texts = findings()
      .map(({ text }) => text)
      .join('\n');
    expect(texts).toContain('h1 can reach only 1 of 5 hosts and may itself be disconnected');
    expect(texts).toContain('the status of db, queue and shop is unknown');
    expect(texts).not.toMatch(/(is|are) down|not running: |running on other hosts/);
  });

  test('accounts for a role with too few hosts, which is otherwise a separate finding', () => {
    world.node.kill('h2');
    world.node.kill('h3');
    expect(names(finding('daemon-down:h2'), 'role')).toEqual(['web']);
    expect(ids()).not.toContain('role-short:web');
    for (const name of ['h4', 'h5']) world.node.host(name).roles = ['db'];
    expect(ids()).toContain('role-short:web');
  });

  test('keeps the same time of death across polls and after a daemon restart', () => {
    world.node.kill('h4');
    const since = finding('daemon-down:h4')?.since;
    for (const ms of [1, 700, 59_000]) {
      world.node.pass(ms);
      // Advance only the wall clock, to simulate the time that a poll takes.
      world.node.wallMs += 3;
      expect(finding('daemon-down:h4')?.since).toBe(since);
    }
    world.node.silentForMs.set('h3', null);
    world.node.host('h3').liveness = 'dead';
    expect(finding('daemon-down:h3')?.since).toBe(null);
    world.event({ kind: 'host.dead', text: 'host h3 is dead', severity: 'warn', atWallMs: 5_000 });
    expect(finding('daemon-down:h3')?.since).toBe(new Date(5_000).toISOString());
    world.node.eventList.length = 0;
    expect(finding('daemon-down:h3')?.since).toBe(new Date(5_000).toISOString());
  });
});

describe('service findings', () => {
  test('show the number of running instances, the cause and the next step', () => {
    world.say('site', { ...crash, state: 'exited' }, world.homeOf('site-1'));
    world.alert('service-down', 'site', 120_000);
    expect(findings()).toMatchObject([
      {
        id: 'service-down:site',
        severity: 'bad',
        rank: 3,
        subject: 'site',
        text: `2 of 3 stable · site-1 on ${world.homeOf('site-1')} has exited 6 times, most recently with exit code 1`,
        todo: 'check `trellis logs site`',
        since: new Date(world.node.wallMs - 120_000).toISOString(),
      },
    ]);
  });

  test('group a service whose image is unavailable with all services that depend on it', async () => {
    const text = `apiVersion: trellis/v1
services:
  ghost: { role: web, image: nope:1, count: { perRole: 1 } }
  front: { role: web, image: x, count: { perRole: 1 }, waitFor: { ghost: started } }
  proxy: { role: web, image: x, count: { perRole: 1 }, waitFor: { front: started } }
`;
    await runOperation(applyOperations, 'desired/apply', { text }, { node: world.node });
    world.settle();
    world.say('ghost', { state: 'failed', reason: 'IMAGE_UNAVAILABLE: nope:1 is unavailable' });
    world.say('front', { state: 'waiting', reason: 'waits for ghost' });
    world.say('proxy', { state: 'waiting', reason: 'waits for front' });
    expect(ids()).toEqual(['service-down:ghost']);
    expect(names(findings()[0], 'service')).toEqual(['front', 'ghost', 'proxy']);
    expect(findings()[0]?.text).toMatch(
      /nope:1 is unavailable · front and proxy are waiting for it$/,
    );
  });

  test('have no start time until a host has raised an alert', () => {
    world.say('site', { ...crash, state: 'exited' });
    const before = findings();
    expect(before).toMatchObject([{ id: 'service-down:site', rank: 2, since: null }]);
    world.node.pass(400);
    expect(findings()).toEqual(before);
  });

  test('are merged into one finding when the container engine is unresponsive', () => {
    const home = world.homeOf('site-0');
    for (const service of ['site', 'agent'])
      world.say(service, { state: 'unknown', reason: 'no answer within 10 s' }, home);
    const [first, ...others] = findings();
    expect(others).toEqual([]);
    expect(first).toMatchObject({ id: `host-fault:engine on ${home}`, subject: home });
    expect(names(first, 'service')).toEqual(['agent', 'site']);
    // The engine may only be restarting.
    expect(world.look().alerts).toEqual([]);
  });

  test('rank an exclusive service that runs nowhere first, identified by its lease and with the cause', () => {
    world.conflict('service site', '/image');
    world.hold('shopdata', null);
    const reason = 'IMAGE_UNAVAILABLE: image demo/shop:1 is unavailable';
    world.say('shop', { state: 'failed', reason });
    world.say('queue', { state: 'created' });
    const [first] = findings();
    expect(first).toMatchObject({ id: 'all-failed:storage shopdata', rank: 1, subject: 'shop' });
    expect(first?.text).toContain('is unavailable');
    expect(names(first, 'service')).toEqual(['queue', 'shop']);
    expect(ids()).toHaveLength(2);
  });

  test('explain how to unfreeze a lease that an operator has frozen', async () => {
    await world.freeze('db');
    world.hold('db', null);
    world.say('db', { state: 'created' });
    expect(findings()).toMatchObject([{ id: 'service-down:db', severity: 'bad' }]);
    expect(findings()[0]?.todo).toContain('trellis lease unfreeze db');
  });

  test('are merged into one finding for all leases when there is no quorum', () => {
    for (const name of ['h2', 'h3']) world.leases.unreachableVoters.add(world.node.host(name).id);
    for (const name of ['db', 'shopdata', 'vault']) world.hold(name, null);
    expect(ids()).toEqual(['no-quorum:prod']);
    expect(names(findings()[0], 'service')).toEqual(['db', 'queue', 'shop']);
  });
});

describe('a process that listens on none of its declared ports', () => {
  const idlePort = 'nothing listens on port 8081, only on port 80';

  test('causes a warning, but no alert and no difference in status', () => {
    world.say('site', { idlePort });
    const seen = world.look();
    expect(seen.alerts).toEqual([]);
    expect(statusIn(seen)).toMatchObject({ ok: true, differences: [] });
    const row = seen.services.find((one) => one.row.name === 'site')?.row;
    expect(row).toMatchObject({ condition: 'running', running: 3, healthy: 3 });
    expect(row?.cause).toMatch(/^site-\d on h\d is running, but nothing listens on port 8081/);
    expect(findings()).toMatchObject([
      { id: 'idle-port:site', severity: 'warn', rank: 7, subject: 'site', text: row?.cause },
    ]);
  });

  test('is not reported if another instance of the service is listening', () => {
    world.say('site', { idlePort }, world.homeOf('site-1'));
    expect(findings()).toEqual([]);
  });
});

describe('a container that the kernel holds up', () => {
  const kernelProblem = { code: 'pids', text: 'it is at its limit' };

  test('causes only a warning while it can work', () => {
    world.say('site', { kernelProblem });
    expect(statusIn(world.look())).toMatchObject({ ok: true, differences: [] });
    expect(findings()).toMatchObject([
      { id: 'kernel-limit:site', severity: 'warn', todo: expect.stringContaining('`pidsMax`') },
    ]);
  });

  test.each([
    { kernelProblem: { ...kernelProblem, isBlocking: true as const } },
    { kernelProblem, health: 'unhealthy' as const },
  ])('makes status fail and names the cause with %j', (fields) => {
    world.say('site', fields);
    expect(statusIn(world.look()).ok).toBe(false);
    expect(findings()).toMatchObject([
      {
        text: expect.stringContaining(kernelProblem.text),
        todo: expect.stringContaining('`pidsMax`'),
      },
    ]);
  });

  test('is not said to have exited while it is paused', () => {
    world.say('site', { state: 'exited', reason: 'PAUSED', reasonCode: 'paused' });
    expect(statusIn(world.look()).ok).toBe(false);
    expect(findings()[0]?.text).toMatch(/site-\d on h\d is paused/);
  });
});

test('no project counts as protected while the protection hook of a plugin throws', async () => {
  const text = `apiVersion: trellis/v1
roles: { web: {}, db: {} }
services: { site: { role: web, image: demo/site:1, count: { perRole: 2 } } }`;
  world = await FakeCluster.make(text);
  const clock = new ManualClock();
  world.node.pluginCalls = new PluginErrors(clock, silentLog);
  const states = (): string[] => world.look().protection.map(({ state }) => state);
  expect(states()).toEqual(['protected']);
  let isBroken = true;
  const protection = (): never[] => {
    if (isBroken) throw new TypeError('no team');
    return [];
  };
  const hooks = operationHooks as unknown as OperationHooks[];
  hooks.push({ protection });
  operationHookOwners.push('teams');
  onTestFinished(() => {
    hooks.pop();
    operationHookOwners.pop();
  });
  expect(states()).toEqual(['unprotected']);
  expect(ids()).toEqual(['plugin-error:teams on h1']);
  isBroken = false;
  await clock.advance(1_000);
  expect([states(), ids()]).toEqual([['protected'], []]);
});

test('treats a crash-looping service as down even while it is briefly running', () => {
  world.say('site', { ...crash, state: 'exited' });
  const down = findings();
  expect(down[0]).toMatchObject({ rank: 2 });
  world.say('site', crash);
  world.say('site', { state: 'running' });
  expect(findings()).toEqual(down);
});

test('keeps one finding for a process that exits every 20 s, and clears it when the container is recreated', () => {
  const lastEnd = { atMs: 0, exitCode: 1, text: 'exit code 1', runsMs: [20_000, 20_000] };
  const seen = new Set<string>();
  for (let restarts = 5; restarts < 8; restarts++) {
    world.say('site', { state: 'failed', reason: 'CRASH_LOOP: exit code 1', restarts, lastEnd });
    seen.add(ids().join());
    // The hosts publish their status at 61 s on their own clocks.
    for (const ranMs of [1_000, 6_000, 19_000]) {
      world.say('site', { state: 'running', sinceMs: 61_000 - ranMs });
      seen.add(ids().join());
    }
  }
  expect([...seen]).toEqual(['service-down:site']);
  expect(findings()[0]?.text).toMatch(
    /^0 of 3 stable · .* has exited 7 times, most recently after 20 s, /,
  );
  world.node.runEverything();
  expect(ids()).toEqual([]);
});

test('groups changes in progress into one lowest-ranked finding', async () => {
  world.say('site', { health: 'starting' });
  world.node.setHostFact('h5', { isReady: false });
  await world.stop('wiki');
  expect(findings()).toMatchObject([
    {
      id: 'under-way:prod',
      rank: 8,
      text: 'site is not ready yet · the health check of site-2 on h2 has not passed yet · wiki is stopping · h5 is starting',
      todo: 'follow it with `trellis ps site`; an alert is raised if it stops making progress',
    },
  ]);
});

test('reports unplanned configuration changes, with the pending steps and the unplanned services', async () => {
  await world.edit(
    'apiVersion: trellis/v1\nservices: { mail: { role: web, image: demo/mail:1 } }\n',
  );
  expect(findings()).toMatchObject([{ id: 'plan-waiting:prod', rank: 6 }]);
  expect(findings()[0]?.text).toContain('1 step is waiting');
  expect(names(findings()[0], 'service')).toEqual(['mail']);
});

test('reports a conflict with its authors, dated at the second edit', () => {
  world.conflict('service site', '/image');
  expect(findings()).toMatchObject([
    {
      subject: 'site',
      text: 'image has a conflict: anna and ben set 2 different values concurrently',
      since: new Date(world.node.wallMs - 3_599_000).toISOString(),
    },
  ]);
  expect(findings()[0]?.todo).toContain(
    `trellis conflicts pick ${world.node.conflictList[0]?.id} N`,
  );
});

test('merges an alarm from many hosts into one finding, and attaches a lease alarm to its service', () => {
  for (const host of ['h1', 'h2', 'h3'])
    world.event(
      { kind: 'failover.brake', text: '9 of 20 other hosts became unreachable at the same time' },
      host,
    );
  // Use an alarm that stays active. All hosts in this test are online, so the failover alarms count as resolved.
  world.event({ kind: 'plugin.disabled', text: 'plugin names is off: no tool' }, 'h2');
  world.event({ kind: 'plugin.disabled', text: 'plugin names is off: no tool' }, 'h3');
  expect(findings()).toMatchObject([{ id: 'event:plugin.disabled', subject: 'h2 and h3' }]);
  world.say('db', { ...crash, state: 'exited' });
  const details = { lease: world.leaseOf('db') };
  world.event({ kind: 'lease.start-failed', text: 'db-0 did not start here', details });
  expect(ids()).toEqual(['service-down:db', 'event:plugin.disabled']);
  expect(names(findings()[0], 'event')).toHaveLength(1);
});

describe('a service that can run on only one host', () => {
  const text = (more: string) => `apiVersion: trellis/v1
services: { home: { role: web, image: x, follows: home, hostPaths: { /run/dbus: /run/dbus, /photos: /mnt/photos } } }
storage: { home: { role: web, driver: sync, exclusive: true, path: /srv/home${more} } }
`;

  test('is reported if it is pinned to a host whose paths it uses', async () => {
    world = await FakeCluster.make(text(', placement: { policy: pinned, hosts: [h3] }'));
    expect(finding('bound:storage home')?.text).toBe('stays on h3 because it mounts /mnt/photos');
  });
});

test('status and ps explain why no host takes over a service from a dead host', async () => {
  const work = (name: string) =>
    `${name}: { role: db, image: x, exclusive: true, ports: [{ name: https, container: 443, host: 443 }] }`;
  world = await FakeCluster.make(`apiVersion: trellis/v1
services: { ${work('caddy')}, ${work('traefik')} }
`);
  const [home, other] = [world.homeOf('caddy-0'), world.homeOf('traefik-0')];
  world.node.kill(home);
  world.hold('caddy', null);
  const unfit = [{ name: world.leaseOf('caddy'), why: 'this host is no candidate' }];
  world.leases.setFact(other, { leasePort: 7441, unfit });
  const why = `${other}: it already uses port 443, which caddy needs, for traefik`;
  const { differences } = statusIn(world.look());
  expect(differences.find((line) => line.startsWith('service caddy:'))).toContain(why);
  const reported: string[] = [];
  const { node, leases } = world;
  const onProgress = (line: string): void => void reported.push(line);
  const context = { node, leases, onProgress };
  const rows = await runOperation(serviceOperations, 'service/ps', { service: 'caddy' }, context);
  expect(rows).toMatchObject([{ instance: 'caddy-0', host: home, state: 'unknown' }]);
  expect(reported.join()).toContain(why);
});

test('reports a lost quorum as soon as its hosts are dead, before the guard notices', () => {
  for (const name of ['h2', 'h3']) world.node.kill(name);
  world.hold('shopdata', null);
  const { row } = world.look().services.find((one) => one.row.name === 'shop')!;
  expect(row).toMatchObject({ condition: 'unknown', causes: [{ code: 'quorum' }] });
});

test('status names the dependency that a service is waiting for', async () => {
  world = await FakeCluster.make(`apiVersion: trellis/v1
services:
  db: { role: db, image: x }
  shop: { role: db, image: y, waitFor: { db: healthy } }
`);
  world.say('db', { state: 'failed', reason: 'IMAGE_UNAVAILABLE: image x is unavailable: no' });
  world.say('shop', { state: 'waiting' });
  const { differences } = statusIn(world.look());
  expect(differences).toContain('service shop: 0 of 1 instances running (shop is waiting for db)');
});

describe('an acknowledgment', () => {
  const ack = (given: object): Promise<unknown> =>
    runOperation(alertOperations, 'alert/ack', given, {
      node: world.node,
      leases: world.leases,
      clock: {
        monotonicMs: () => 0,
        wallMs: () => world.node.wallMs,
        setTimer: () => ({ cancel: () => undefined }),
      },
    });

  test('accepts the ID of any finding, and lasts until the problem recurs', async () => {
    world.node.kill('h4');
    world.conflict('service site', '/image');
    await ack({ id: 'daemon-down:h4' });
    expect(finding('daemon-down:h4')?.acknowledged).toMatchObject({ operator: 'ada' });
    expect(finding('conflict:5d41402abbbb')?.acknowledged).toBe(null);
    await ack({ all: true });
    expect(findings().filter(({ acknowledged }) => acknowledged === null)).toEqual([]);
    expect(await ack({ all: true })).toMatchObject({ hash: null, acknowledged: [] });
    world.node.pass(60_000);
    world.node.silentForMs.set('h4', 7_000);
    expect(finding('daemon-down:h4')?.acknowledged).toBe(null);
  });

  test('of a finding also covers the alerts for the same problem, and vice versa', async () => {
    world.alert('host-fault', 'disk on h2');
    await ack({ id: 'host-fault:disk on h2' });
    expect(finding('host-fault:disk on h2')?.acknowledged).not.toBe(null);
    const home = world.homeOf('db-0');
    world.node.kill(home);
    world.alert('service-down', 'db', 10_000);
    expect(await ack({ id: `daemon-down:${home}` })).toMatchObject({
      acknowledged: [`daemon-down:${home}`, 'service-down:db'],
    });
    expect(finding(`daemon-down:${home}`)?.acknowledged).not.toBe(null);
    // The service goes down again after the finding was acknowledged.
    world.node.pass(20_000);
    world.node.setFact('alerts', 'h1', { v: 1, alerts: [] });
    world.alert('service-down', 'db', 10_000);
    expect(finding(`daemon-down:${home}`)?.acknowledged).toBe(null);
  });

  test("of a finding without a start time lasts until the finding's text changes", async () => {
    for (const name of ['h2', 'h3']) world.node.host(name).roles = ['db'];
    expect(finding('role-short:web')).toMatchObject({ since: null, acknowledged: null });
    await ack({ id: 'role-short:web' });
    expect(finding('role-short:web')?.acknowledged).toMatchObject({ operator: 'ada' });
    world.node.host('h4').roles = ['db'];
    expect(finding('role-short:web')?.acknowledged).toBe(null);
  });

  test('is rejected for changes in progress', async () => {
    world.say('site', { health: 'starting' });
    await expect(ack({ id: 'under-way:prod' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
    expect(await ack({ all: true })).toMatchObject({ acknowledged: [] });
  });
});

test('a removed host reports only its own removal', () => {
  world.node.excluded = { how: 'removed', reason: 'sold' };
  world.node.kill('h4');
  expect(findings()).toMatchObject([{ subject: 'h1', severity: 'bad' }]);
  expect(findings()[0]?.text).toContain('sold');
});

test('keeps the same finding when a host with an unreachable daemon is declared dead', () => {
  world.node.silentForMs.set('h4', 6_000);
  world.alert('daemon-down', 'h4', 1_000);
  const before = finding('daemon-down:h4');
  expect(before).toMatchObject({ subject: 'h4', text: 'daemon-down of h4', todo: 'look at it' });
  expect(before?.since).toBe(new Date(world.node.wallMs - 6_000).toISOString());
  world.node.host('h4').liveness = 'dead';
  world.node.pass(300);
  expect(finding('daemon-down:h4')?.since).toBe(before?.since);
  expect(ids().filter((id) => id.includes('h4'))).toHaveLength(1);
});

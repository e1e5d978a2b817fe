import { beforeEach, describe, expect, test } from 'vitest';
import { alertsFact, alertsOfAll } from '../../../daemon/health/alerts/alert.ts';
import { AlertTracker } from '../../../daemon/health/alerts/alert-tracker.ts';
import { ServiceAlerts } from '../../../daemon/health/alerts/service-alerts.ts';
import { watchedServices } from '../../../daemon/health/alerts/service-problems.ts';
import { findingsIn } from '../../../daemon/health/findings/findings.ts';
import { statusIn } from '../../../daemon/health/status.ts';
import { ChannelQueue, type Item } from '../../../plugins/notifications/queue.ts';
import { FakeCluster } from '../live/fake-cluster.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

let world: FakeCluster;
let alerts: ServiceAlerts;

beforeEach(async () => {
  alerts = new ServiceAlerts();
  world = await FakeCluster.make(`apiVersion: trellis/v1
services:
  db: { role: db, image: db, exclusive: true }
  migrate: { role: web, image: web, restart: never }
  web: { role: web, image: web, waitFor: { db: healthy, migrate: done } }
`);
  world.say('migrate', { state: 'exited', isDone: true });
});

/** Lets time pass, publishes the alerts that are due, and returns their services. */
function after(seconds: number): readonly string[] {
  const { node, leases } = world;
  const look = () => alerts.look(watchedServices(node, leases), new Map(), node.wallMs);
  look();
  node.pass(seconds * 1_000);
  const due = look();
  node.setFact('alerts', 'h1', alertsFact(due.map((one) => ({ ...one, sinceWallMs: 1 }))));
  return due.map(({ subject }) => subject);
}

const status = () => statusIn(world.look());
const rowOf = (name: string) => status().services.find((one) => one.name === name);

describe('a service without a ready instance', () => {
  test('is down at once, and raises an alert after 40 s even if the cause is unknown', () => {
    world.say('db', { state: 'created' });
    expect(rowOf('db')).toMatchObject({ state: 'down', causes: [{ code: 'unknown' }] });
    expect(rowOf('db')?.causes?.[0]?.text).toMatch(/^db has not started on h\d yet$/);
    expect(status().findings?.[0]?.todo).not.toContain('no action');
    expect([after(39), after(1)]).toEqual([[], ['db']]);
    expect(status().findings).toMatchObject([{ severity: 'bad', down: ['db'] }]);
    expect(world.look().everywhere.find(({ service }) => service === 'db')?.condition).toBe('down');
  });

  test('raises no alert while the image of its dependency downloads, but does when that stalls', () => {
    world.say('web', { state: 'waiting' });
    for (let mib = 0; mib < 30; mib++) {
      world.say('db', { state: 'pulling', progress: `${mib} MiB` });
      expect(after(30)).toEqual([]);
    }
    expect(rowOf('web')?.causes?.map(({ code }) => code)).toEqual(['dependency', 'image']);
    expect(after(10)).toEqual(['db', 'web']);
    expect(status().findings).toMatchObject([{ down: ['db', 'web'] }]);
  });

  test('makes no progress by going round in circles', () => {
    const due = (['waiting', 'created', 'waiting', 'created'] as const).map((state) => {
      world.say('db', { state });
      return after(15);
    });
    expect(due).toEqual([[], [], [], ['db']]);
  });

  test('gets time for a migration, and again for its own start', () => {
    world.node.runEverything();
    world.say('web', { state: 'waiting' });
    expect(after(500)).toEqual([]);
    world.say('migrate', { state: 'exited', isDone: true });
    expect([after(30), after(10)]).toEqual([[], ['web']]);
  });

  test('is reported as better when it is back but its finding remains', () => {
    world.say('db', { state: 'created' });
    after(40);
    const queue = new ChannelQueue();
    const input = {
      channel: { severity: 'warn', afterMs: 0 },
      muted: new Set<string>(),
      seenByOthers: new Set<string>(),
      sentByOthersMs: 0,
      openMax: 10,
      delayMs: 0,
      nowMs: 0,
      wallMs: 0,
    } as const;
    const findings = findingsIn(world.look());
    const entries = queue.look({ ...input, findings, entries: [] }).items;
    expect(queue.look({ ...input, findings, entries }).items).toEqual([]);
    const back = findings.map(({ down: _down, outage: _outage, ...rest }) => rest);
    const { items } = queue.look({ ...input, findings: back, entries });
    expect(items).toMatchObject([{ reason: 'better', isResolved: false }]);
    expect(queue.look({ ...input, findings: back, entries: [...entries, ...items] }).items).toEqual(
      [],
    );
  });

  test('is not resolved for a channel when only its cause is gone', () => {
    const queue = new ChannelQueue();
    const sent: Item[] = [];
    const send = (seconds: number): readonly string[] => {
      after(seconds);
      const { wallMs } = world.node;
      const { items } = queue.look({
        channel: { severity: 'bad', afterMs: 0 },
        findings: findingsIn(world.look()),
        entries: sent,
        muted: new Set(),
        seenByOthers: new Set(),
        sentByOthersMs: 0,
        openMax: 10,
        delayMs: 0,
        nowMs: wallMs,
        wallMs,
      });
      queue.delivered(items);
      sent.push(...items);
      return items.map(({ reason }) => reason);
    };
    const home = world.homeOf('db-0');
    world.node.kill(home);
    send(30);
    expect(sent[0]?.text).toMatch(new RegExp(`^db.* down: ${home}`));
    world.node.host(home).liveness = 'alive';
    world.say('db', { state: 'created' });
    expect([...send(1), ...send(200)]).not.toContain('resolved');
    world.say('db', { state: 'running' });
    expect([...send(1), ...send(200)]).toContain('resolved');
  });
});

test('an instance that waits for a failed migration shows that failure', () => {
  const lastEnd = { atMs: 1, exitCode: 3, text: 'exit code 3' };
  world.node.runEverything();
  world.say('migrate', { state: 'exited', lastEnd });
  world.say('web', { isDue: true });
  expect(world.look().everywhere.find(({ service }) => service === 'web')).toMatchObject({
    condition: 'outdated',
    cause: expect.stringContaining('exit code 3') as string,
  });
  expect(status().findings).toMatchObject([{ todo: 'check `trellis logs migrate`' }]);
});

test('a missing image has the same remedy for an exclusive service as for any other', () => {
  world.hold('db', null);
  world.say('db', { state: 'failed', reason: 'IMAGE_UNAVAILABLE: image db is unavailable: no' });
  world.alert('all-failed', 'service db');
  const remedy = { todo: expect.stringContaining('trellis image push db') as string };
  expect(status().alerts).toMatchObject([remedy, remedy]);
});

describe('status fails although all services are up', () => {
  test('if a service is parked', () => {
    expect(status().ok).toBe(true);
    const held = [{ name: world.leaseOf('db'), epoch: 4, state: 'parked' }];
    world.leases.setFact(world.homeOf('db-0'), { held });
    expect(status()).toMatchObject({ ok: false, failover: [{ summary: 'db is parked' }] });
    expect(status().findings?.[0]?.todo).toContain('trellis lease unpark');
  });

  test('if all standbys have yielded', () => {
    const unfit = [{ name: world.leaseOf('db'), why: 'it has yielded' }];
    for (const name of ['h2', 'h3', 'h4', 'h5'].filter((one) => one !== world.homeOf('db-0'))) {
      expect(status().ok).toBe(true);
      world.leases.setFact(name, { unfit, yieldsUntilWallMs: 5_000 });
      world.node.setFact('lease', name, world.leases.factList.get(world.node.host(name).node));
      expect(status().failover?.at(-1)?.summary).toBe(`${name} has yielded`);
    }
    expect(status().ok).toBe(false);
    expect(status().findings?.[0]?.todo).toContain('trellis lease yield --undo');
  });
});

test('an alert about stalled work is raised only while its stage stays the same', () => {
  const tracker = new AlertTracker();
  const alert = { id: 'stalled:a', kind: 'stalled', subject: 'a', text: '', todo: '', holdMs: 1 };
  const counts = ['1 GB', '2 GB', '2 GB', '3 GB'].map((stage, nowMs) => {
    tracker.look([{ ...alert, severity: 'warn', stage }], { nowMs, wallMs: 0 });
    return tracker.current().length;
  });
  expect(counts).toEqual([0, 0, 1, 0]);
});

test('the alerts of a host end when its daemon restarts', () => {
  world.alert('host-fault', 'disk on h1');
  const { node } = world;
  const inRun = (run: number) =>
    alertsOfAll({
      hosts: () => node.hosts(),
      facts: () => node.facts('alerts' as Topic),
      fact: () => ({ run }),
    } as never);
  expect([inRun(0).length, inRun(2).length]).toEqual([1, 0]);
});

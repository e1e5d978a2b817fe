import { beforeEach, describe, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { Symptom } from '../../../daemon/base/problem.ts';
import { diskFaults, hostFaults } from '../../../daemon/health/alerts/host-faults.ts';
import { AlertTracker } from '../../../daemon/health/alerts/alert-tracker.ts';
import { findAlerts, resolvedAlertIds } from '../../../daemon/health/alerts/find-alerts.ts';
import type { AlertHost, AlertSnapshot } from '../../../daemon/health/alerts/snapshot.ts';
import { alertSnapshot } from '../../../daemon/health/alerts/snapshot.ts';
import { AlertWatch } from '../../../daemon/health/alerts/watch.ts';
import type { DataDisk } from '../../../daemon/health/load/data-disks.ts';
import type { EventEntry } from '../../../daemon/node-api.ts';
import { alertOperations, findingsOf } from '../../../daemon/operations/overview/alert.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { AlertRow } from '../../../daemon/answers/overview.ts';
import type { LeaseRow } from '../../../daemon/answers/lease.ts';
import { leaseOperations } from '../../../daemon/operations/leases/lease.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import { engineFlushed } from '../../../plugins/names/host/engine-rules.ts';
import { createChosenConfig, FakeLeases } from '../operations/fake-leases.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { alertsOfAll } from '../../../daemon/health/alerts/alert.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

class PublishingNode extends FakeNode {
  /** Hosts that this daemon has not heard from since it started. */
  readonly unheard = new Set<HostId>();

  override members(): ReturnType<FakeNode['members']> {
    return super
      .members()
      .map((one) =>
        this.unheard.has(one.host) ? { ...one, lastSeenMs: null, isConnected: false } : one,
      );
  }

  override publishFact(topic?: string, value?: unknown): void {
    if (topic !== undefined) this.setFact(topic, this.hostList[0]?.name ?? '', value);
  }
}

const lease = 'service/prod/0123456789abcdef';
let node: PublishingNode;
let leases: FakeLeases;
let nowMs: number;
let faults: readonly Symptom[];

beforeEach(() => {
  node = new PublishingNode(['h1', 'h2', 'h3']);
  leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  nowMs = 100_000;
  faults = [];
});

const id = (name: string): HostId => node.host(name).id;
const clock = {
  monotonicMs: () => nowMs,
  wallMs: () => 1_000_000 + nowMs,
  setTimer: () => ({ cancel: () => undefined }),
};

function snapshot(changes: Partial<AlertSnapshot> = {}): AlertSnapshot {
  const seen = alertSnapshot(node, leases, {
    version: '0.1.0',
    wallMs: clock.wallMs(),
    upMs: 60_000,
  });
  return { ...seen, ...changes };
}

const found = (changes: Partial<AlertSnapshot> = {}) =>
  findAlerts(snapshot(changes)).map((one) => one.id);

function withHost(name: string, changes: Partial<AlertHost>): Partial<AlertSnapshot> {
  const hosts = snapshot().hosts.map((host) =>
    host.name === name ? { ...host, ...changes } : host,
  );
  return { hosts };
}

describe('alert conditions', () => {
  test('finds no alerts in a healthy cluster', () => {
    leases.hold(lease, 3, { title: 'service db' });
    expect(found()).toEqual([]);
  });

  test('raises no-quorum when the local guard knows the voters but cannot reach a quorum', () => {
    leases.unreachableVoters.add(id('h2')).add(id('h3'));
    expect(found()).toEqual(['no-quorum:prod']);
    leases.chosen = null;
    expect(found()).toEqual([]);
    leases.isConnected = false;
    expect(found()).toEqual([]);
  });

  test('raises removed-host when a removed host tries to reconnect', () => {
    node.returnedHosts = ['h9'];
    expect(found()).toEqual(['removed-host:h9']);
  });

  test('raises unsafe-keep when the gate stays open after this host has lost the lease', () => {
    const held = leases.hold(lease, 3, { title: 'service db', onLoss: 'keep' });
    expect(found()).toEqual([]);
    held.state = 'waiting';
    expect(found()).toContain('unsafe-keep:service db on h1');
    held.onLoss = 'stop';
    expect(found()).not.toContain('unsafe-keep:service db on h1');
  });

  test('raises flapping after more than three lease moves in an hour, ignoring renewals and older moves', () => {
    const wallMs = clock.wallMs();
    const entry = (i: number, host: string, agoMs: number) => ({
      epoch: i,
      host: id(host),
      what: 'acquired' as const,
      why: `${id('h3')} did not renew it`,
      atWallMs: wallMs - agoMs,
    });
    const held = leases.hold(lease, 9, { title: 'service db' });
    const hosts = ['h1', 'h2', 'h1', 'h2', 'h1'];
    held.history = hosts.map((host, i) => entry(i, host, (5 - i) * 60_000));
    expect(found()).toEqual(['flapping:service db']);
    leases.lease('planner/prod', { title: 'planner prod', history: held.history });
    expect(found()).toEqual(['flapping:service db']);
    leases.leases.pop();
    held.history = hosts.map((host, i) => entry(i, host, 3_700_000 - i));
    expect(found()).toEqual([]);
    held.history = hosts.map((_, i) => entry(i, 'h1', (5 - i) * 60_000));
    expect(found()).toEqual([]);
  });

  test('raises daemon-down, and takes no action, when a daemon is unreachable for 5 s while its guard holds a lease', () => {
    const owner = { host: id('h2'), session: 's' };
    const known = leases.lease(lease, {
      title: 'service db',
      holder: { owner, state: 'active', remainMs: 900 },
    });
    const quiet = (lastSeenMs: number | null, isConnected = false) =>
      found(withHost('h2', { lastSeenMs, isConnected }));
    expect(quiet(4_900)).toEqual([]);
    expect(quiet(5_000)).toEqual(['daemon-down:h2']);
    expect(quiet(null)).toEqual(['daemon-down:h2']);
    expect(quiet(60_000, true)).toEqual([]);
    const words = (movesWithoutDaemon: boolean): string => {
      const work = [{ lease, service: 'db', runsOn: [], movesWithoutDaemon }];
      const silent = withHost('h2', { lastSeenMs: 5_000, isConnected: false });
      return findAlerts({ ...snapshot(silent), work })[0]?.text ?? '';
    };
    expect(words(false)).toContain('no service will move');
    expect(words(true)).toContain('service db will move soon');
    leases.lease('planner/prod', { title: 'planner prod', holder: known.holder });
    expect(words(false)).toContain('still holds service db, planner prod; planner prod will move');
    leases.leases.pop();
    known.holder = { owner, state: 'parked', remainMs: 900 };
    expect(quiet(60_000)).toEqual([]);
    known.holder = { owner, state: 'active', remainMs: 0 };
    expect(quiet(60_000)).toEqual([]);
    expect(leases.commands).toEqual([]);
  });

  test("raises old-release when a host is below the environment's feature level or cannot read the plan", () => {
    expect(found()).toEqual([]);
    node.host('h2').level = firstLevel;
    expect(found()).toEqual(['old-release:h2']);
    node.host('h2').liveness = 'dead';
    expect(found()).toEqual([]);
    expect(found({ isBehind: true })).toEqual(['old-release:h1']);
  });

  test('raises gate-fault only for the local host', () => {
    leases.setFact('h2', { gateFault: 'no freezer' });
    expect(found()).toEqual([]);
    leases.gateFault = 'no freezer';
    expect(found()).toEqual(['gate-fault:h1']);
  });

  test('raises voter-forgot, with a next step, when the local voter has lost its state', () => {
    leases.setFact('h2', { hasForgotten: true });
    expect(found()).toEqual([]);
    leases.hasForgotten = true;
    expect(found()).toEqual(['voter-forgot:h1']);
    expect(findAlerts(snapshot())[0]?.todo).toContain('env');
  });

  test('raises all-failed when a lease has no holder and no live candidate can acquire it', () => {
    const known = leases.lease(lease, {
      title: 'service db',
      candidates: [id('h1'), id('h2')],
      mayAcquire: false,
      why: 'it did not start here: exit 1',
    });
    expect(found()).toEqual([]);
    leases.setFact('h2', { unfit: [{ name: lease, why: 'it did not start here: exit 1' }] });
    expect(found()).toEqual(['all-failed:service db']);
    leases.setFact('h3', { held: [{ name: lease, epoch: 1, state: 'active' }] });
    expect(found()).toEqual([]);
    leases.setFact('h3', { held: [] });
    const owner = { host: id('h3'), session: 's' };
    known.holder = { owner, state: 'active', remainMs: 0 };
    expect(found()).toEqual(['all-failed:service db']);
    // This host is not a voter. It learned of the holder recently, and the holder's daemon has since stopped
    // responding.
    leases.chosen = createChosenConfig([id('h3')]);
    node.host('h3').liveness = 'dead';
    expect(found()).not.toContain('all-failed:service db');
    node.host('h3').liveness = 'alive';
    expect(found()).toContain('all-failed:service db');
    known.holder = null;
    known.gate = 'none';
    expect(found()).toEqual([]);
  });

  test('raises all-failed when no candidate for a storage lease has a replica', () => {
    leases.lease(lease, {
      title: 'storage files',
      candidates: [],
      mayAcquire: false,
      why: 'this host has no in-sync replica of files',
    });
    const [alert] = findAlerts(snapshot());
    expect(alert).toMatchObject({ id: 'all-failed:storage files', observers: [id('h1')] });
    expect(alert?.text).toContain('h1: this host has no in-sync replica of files');
  });

  test('raises zombie when a service runs on one host while another host holds its lease', () => {
    leases.setFact('h2', { held: [{ name: lease, epoch: 4, state: 'active' }] });
    const work = (...names: string[]) => [
      { lease, service: 'db', runsOn: names.map(id), movesWithoutDaemon: false },
    ];
    expect(found({ work: work('h2') })).toEqual([]);
    expect(found({ work: work('h2', 'h3') })).toEqual(['zombie:db on h3']);
    leases.setFact('h2', { held: [] });
    expect(found({ work: work('h3') })).toEqual([]);
  });

  test('raises no-copy, with a reason for each standby, when no host can take over a storage', async () => {
    const text = `apiVersion: trellis/v1
roles: { db: {} }
storage: { data: { role: db, driver: sync, exclusive: true, path: /srv/db } }
`;
    for (const host of node.hostList) host.roles = ['db'];
    await runOperation(applyOperations, 'desired/apply', { text }, { node, leases });
    const storage = node.envView().storage.get('data')?.id;
    const says = (host: string, row: object): void =>
      node.setFact('storage', host, {
        v: 1,
        storage: [{ name: 'data', id: storage, epoch: 2, version: 7, reason: null, ...row }],
      });
    const copies = () => findAlerts(snapshot()).filter(({ kind }) => kind === 'no-copy');
    expect(copies()).toEqual([]);
    says('h1', { state: 'active', lagMs: 0, isInSync: true });
    says('h2', { state: 'failed', isInSync: false, reason: 'more than 200000 files in /srv/db' });
    node.host('h3').liveness = 'dead';
    expect(copies()).toMatchObject([
      {
        id: 'no-copy:data',
        text: 'no host could take over data from h1: h2 has no in-sync replica: more than 200000 files in /srv/db; h3 is unreachable',
      },
    ]);
    says('h2', { state: 'replica', lagMs: 200, isInSync: true });
    expect(copies()).toEqual([]);
    says('h2', { state: 'replica', lagMs: 90_000, isInSync: false });
    expect(copies()[0]?.text).toMatch(/h2 is 90 s behind/);
    // Storage that is pinned to its current host is not expected to fail over.
    const placement = 'placement: { policy: pinned, hosts: [h1] }, path:';
    const pinned = { text: text.replace('path:', placement) };
    await runOperation(applyOperations, 'desired/apply', pinned, { node, leases });
    expect(copies()).toEqual([]);
    await runOperation(applyOperations, 'desired/apply', { text }, { node, leases });
    expect(copies()).toHaveLength(1);
    // No replica is missing if no other host is supposed to have one.
    for (const host of ['h2', 'h3']) node.host(host).roles = [];
    expect(copies()).toEqual([]);
  });

  test('raises stale-guard-version when the guard and the daemon run different releases', () => {
    leases.version = '0.0.9';
    expect(findAlerts(snapshot())).toMatchObject([
      { id: 'stale-guard-version:h1', severity: 'warn' },
    ]);
  });

  test('limits the number of alerts reported at once', () => {
    const work = Array.from({ length: 100 }, (_, i) => ({
      lease,
      service: `s${i}`,
      runsOn: [id('h3')],
      movesWithoutDaemon: false,
    }));
    leases.setFact('h2', { held: [{ name: lease, epoch: 4, state: 'active' }] });
    const alert = { kind: 'flapping', severity: 'alarm', subject: '', text: '', todo: '' } as const;
    const all = found({ work }).map((one) => ({ ...alert, id: one }));
    expect(new AlertTracker().look(all, { nowMs: 0, wallMs: 0 }).raised.length).toBe(64);
  });
});

describe('alert lifecycle', () => {
  const one = (kind: 'no-quorum' | 'daemon-down') =>
    ({ id: `${kind}:x`, kind, severity: 'alarm', subject: 'x', text: 't', todo: '' }) as const;

  test('raises an alert once, after its condition has persisted', () => {
    const book = new AlertTracker();
    const look = (atMs: number, isThere = true) =>
      book.look(isThere ? [one('no-quorum')] : [], { nowMs: atMs, wallMs: atMs });
    expect(look(0).raised).toEqual([]);
    expect(look(4_999).raised).toEqual([]);
    expect(look(5_000).raised).toMatchObject([{ id: 'no-quorum:x', sinceWallMs: 5_000 }]);
    expect(look(6_000).raised).toEqual([]);
    expect(book.current().length).toBe(1);
    expect(look(7_000, false)).toMatchObject({ raised: [], cleared: [{ id: 'no-quorum:x' }] });
    expect(look(8_000, false).cleared).toEqual([]);
  });

  test('does not raise an alert whose condition clears during the delay', () => {
    const book = new AlertTracker();
    book.look([one('no-quorum')], { nowMs: 0, wallMs: 0 });
    expect(book.look([], { nowMs: 3_000, wallMs: 0 }).cleared).toEqual([]);
    expect(book.look([one('no-quorum')], { nowMs: 6_000, wallMs: 0 }).raised).toEqual([]);
  });

  test('raises an alert immediately if its kind has no delay', () => {
    const book = new AlertTracker();
    expect(book.look([one('daemon-down')], { nowMs: 0, wallMs: 7.6 }).raised).toMatchObject([
      { sinceWallMs: 8 },
    ]);
  });

  test("raises daemon-down only once, even if the host's guard is rarely heard from", () => {
    const book = new AlertTracker();
    const emittedEvents: string[] = [];
    const look = (atMs: number, isThere: boolean) => {
      const { raised, cleared } = book.look(isThere ? [one('daemon-down')] : [], {
        nowMs: atMs,
        wallMs: atMs,
      });
      emittedEvents.push(
        ...raised.map(() => `raised ${atMs}`),
        ...cleared.map(() => `over ${atMs}`),
      );
    };
    for (let atMs = 0; atMs < 60_000; atMs += 1_000) look(atMs, atMs % 6_000 === 0);
    for (let atMs = 60_000; atMs < 90_000; atMs += 1_000) look(atMs, false);
    expect(emittedEvents).toEqual(['raised 0', 'over 62000']);
  });

  test('clears daemon-down when the daemon responds again', () => {
    const book = new AlertTracker();
    book.look([one('daemon-down')], { nowMs: 0, wallMs: 0 });
    const { cleared } = book.look([], { nowMs: 1, wallMs: 1 }, new Set(['daemon-down:x']));
    expect(cleared).toMatchObject([{ id: 'daemon-down:x' }]);
    expect([
      ...resolvedAlertIds(snapshot(withHost('h2', { isConnected: false, lastSeenMs: 5_000 }))),
    ]).toEqual(['daemon-down:h1', 'daemon-down:h3']);
  });
});

describe('alert watcher', () => {
  const watch = () =>
    new AlertWatch({ node, leases, clock, version: '0.1.0', faults: () => faults });
  const emittedEvents = (): Pick<EventEntry, 'kind' | 'severity'>[] =>
    node.eventList.map(({ kind, severity }) => ({ kind, severity }));

  test('rests while all is well, and notices a fault of the host within a second', async () => {
    const manual = new ManualClock();
    let looks = 0;
    node.returned = () => (looks++, []);
    new AlertWatch({ node, leases, clock: manual, version: '0.1.0', faults: () => faults }).start();
    await manual.advance(20_000);
    looks = 0;
    await manual.advance(60_000);
    expect(looks).toBe(4);
    faults = [{ subject: 'disk', text: 'the disk is full', todo: 'free up space' }];
    await manual.advance(16_000);
    expect(emittedEvents()).toMatchObject([{ kind: 'alert.host-fault' }]);
  });

  test('reports a full storage disk within 20 s, with its path and host', () => {
    const full: DataDisk = {
      paths: ['/srv/shop'],
      writers: ['shop-db'],
      freeBytes: 0,
      totalBytes: 24 * 2 ** 20,
      isReadOnly: false,
      isOutOfFiles: false,
      hasState: false,
    };
    const watching = watch();
    faults = diskFaults(300, 256, [full]);
    watching.look();
    nowMs += 15_000;
    watching.look();
    const [found] = findingsOf(node, clock.wallMs(), leases);
    expect(found).toMatchObject({ id: 'host-fault:disk of /srv/shop on h1', subject: 'h1' });
    expect(found?.text).toMatch(/^the disk containing \/srv\/shop is full \(/);
    const status = statusOf(node, clock.wallMs(), leases);
    expect(status.differences.join()).toContain('disk of /srv/shop on h1');
  });

  test('emits an event and publishes a fact when an alert is raised or cleared', () => {
    const watching = watch();
    watching.look();
    expect(node.facts('alerts' as Topic)).toEqual([]);
    leases.gateFault = 'no freezer';
    watching.look();
    // The alert is delayed, because the gate may not have been tested yet.
    expect(emittedEvents()).toEqual([]);
    nowMs += 5_000;
    watching.look();
    watching.look();
    expect(emittedEvents()).toEqual([{ kind: 'alert.gate-fault', severity: 'alarm' }]);
    expect(alertsOfAll(node).map(({ alert }) => alert.id)).toEqual(['gate-fault:h1']);
    leases.gateFault = null;
    watching.look();
    expect(emittedEvents()[1]).toEqual({ kind: 'alert.gate-fault', severity: 'info' });
    expect(alertsOfAll(node)).toEqual([]);
  });

  test('turns host problems into alerts, and shows the remedy in status', () => {
    const { reason, todo } = engineFlushed.details as { reason: string; todo: string };
    faults = hostFaults({
      failures: [{ ...engineFlushed, plugin: 'names' }],
      disabled: new Map(),
    });
    const watching = watch();
    watching.look();
    expect(alertsOfAll(node)).toEqual([]);
    nowMs += 15_000;
    watching.look();
    expect(emittedEvents()).toEqual([{ kind: 'alert.host-fault', severity: 'alarm' }]);
    expect(statusOf(node, clock.wallMs(), leases).differences).toEqual([
      `alert host-fault:engine-rules on h1: h1: ${reason}; ${todo}`,
    ]);
    faults = [];
    watching.look();
    expect(alertsOfAll(node)).toEqual([]);
  });

  test('reports an unresponsive guard only if there are exclusive services', () => {
    const work = [{ lease, service: 'db', runsOn: [], movesWithoutDaemon: false }];
    expect(found({ status: null })).toEqual([]);
    expect(found({ status: null, work })).toEqual(['host-fault:guard on h1']);
  });

  test('does not call a lease without a holder resolved when the quorum is lost', () => {
    leases.lease(lease, {
      title: 'service db',
      candidates: [id('h1')],
      mayAcquire: false,
      why: 'exit 1',
    });
    const watching = watch();
    watching.look();
    nowMs += 5_000;
    watching.look();
    leases.unreachableVoters.add(id('h2')).add(id('h3'));
    watching.look();
    expect(node.eventList.map(({ text }) => text.split(' ')[0])).toEqual(['no', 'superseded']);
  });

  test('emits the event on only one host when several see the same problem', () => {
    leases.unreachableVoters.add(id('h2')).add(id('h3'));
    const first = watch();
    first.look();
    nowMs += 5_000;
    first.look();
    expect(emittedEvents()).toEqual([{ kind: 'alert.no-quorum', severity: 'alarm' }]);
    node.eventList.length = 0;
    const last = new PublishingNode(['h1', 'h2', 'h3']);
    Object.assign(last.self, { node: last.host('h3').node, host: last.host('h3').id });
    const other = new AlertWatch({
      node: last,
      leases,
      clock,
      version: '0.1.0',
      faults: () => faults,
    });
    other.look();
    nowMs += 5_000;
    other.look();
    expect(last.eventList).toEqual([]);
    expect(alertsOfAll(last).length).toBe(1);
  });

  test('does not report a daemon as down while this daemon is still connecting after startup', () => {
    const owner = { host: id('h2'), session: 's' };
    leases.lease(lease, { title: 'db', holder: { owner, state: 'active', remainMs: 900 } });
    node.unheard.add(id('h2'));
    const watching = watch();
    nowMs += 4_000;
    watching.look();
    expect(alertsOfAll(node)).toEqual([]);
    nowMs += 1_000;
    watching.look();
    expect(alertsOfAll(node).map(({ alert }) => alert.id)).toEqual(['daemon-down:h2']);
  });

  test('picks the reporter among the hosts that see the problem, skipping one whose guard is down', () => {
    const inOrder = node.hostList.toSorted((a, b) => (a.id < b.id ? -1 : 1));
    const [low = '', middle = '', high = ''] = inOrder.map(({ name }) => name);
    const reporters = (candidates: readonly string[]): string[] =>
      [low, middle, high].filter((name) => {
        const own = new PublishingNode(['h1', 'h2', 'h3']);
        Object.assign(own.self, { node: own.host(name).node, host: own.host(name).id });
        leases.leases.length = 0;
        leases.lease(lease, {
          title: 'service db',
          candidates: candidates.map(id),
          mayAcquire: false,
          why: 'it did not start here',
        });
        for (const one of candidates)
          leases.setFact(one, { unfit: [{ name: lease, why: 'it did not start here' }] });
        const watching = new AlertWatch({
          node: own,
          leases,
          clock,
          version: '0.1.0',
          faults: () => faults,
        });
        watching.look();
        nowMs += 5_000;
        watching.look();
        const published = own.facts('alerts' as Topic).map(({ value }) => JSON.stringify(value));
        expect(published.join()).toContain('all-failed:service db');
        expect(published.join()).not.toContain('observers');
        return own.eventList.length > 0;
      });
    expect(reporters([low, middle, high])).toEqual([low]);
    expect(reporters([middle, high])).toEqual([middle]);
    leases.setFact(middle, { leasePort: 0 });
    expect(reporters([middle, high])).toContain(high);
  });

  test('detects a duplicate instance of an exclusive service from the container status facts', async () => {
    const text =
      'apiVersion: trellis/v1\nroles: { database: {} }\nservices: { db: { role: database, image: x, exclusive: true } }\n';
    node.host('h1').roles = ['database'];
    await runOperation(applyOperations, 'desired/apply', { text }, { node });
    const name = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
    leases.setFact('h2', { held: [{ name, epoch: 4, state: 'active' }] });
    node.setInstances('h3', [{ instance: 'db-0' }]);
    expect(found()).toEqual(['zombie:db on h3']);
  });

  test('does not raise all-failed for a service that an operator stopped', async () => {
    const text =
      'apiVersion: trellis/v1\nroles: { database: {} }\nservices: { db: { role: database, image: x, exclusive: true } }\n';
    node.host('h1').roles = ['database'];
    await runOperation(applyOperations, 'desired/apply', { text }, { node });
    const name = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
    const why = 'db is stopped';
    leases.lease(name, { title: 'service db', candidates: [id('h1')], mayAcquire: false, why });
    expect(found()).toEqual(['all-failed:service db']);
    const rows = async () => {
      const all = await runOperation(leaseOperations, 'lease/ls', {}, { node, leases });
      return (all as LeaseRow[]).find((row) => row.name === name)?.trouble;
    };
    expect(await rows()).toEqual(['no host holds it', 'no host is eligible to take over']);
    await runOperation(serviceOperations, 'service/stop', { service: 'db' }, { node, leases });
    expect(found()).toEqual([]);
    expect(await rows()).toEqual([]);
  });

  test('reports a service that is down with the same cause that status shows', async () => {
    node.host('h1').roles = ['web'];
    const text = 'apiVersion: trellis/v1\nservices: { crash: { role: web, image: x } }\n';
    await runOperation(applyOperations, 'desired/apply', { text }, { node });
    const lastEnd = { atMs: 60_900, exitCode: 1, text: 'exit code 1' };
    const crash = { instance: 'crash-0', restarts: 2, lastEnd, sinceMs: 60_950 };
    node.setInstances('h1', [crash]);
    const list = () =>
      runOperation(alertOperations, 'alert/ls', {}, { node, leases, clock }) as Promise<AlertRow[]>;
    const cause = 'crash-0 on h1 has exited 2 times, most recently with exit code 1';
    // The host that detects the failure lists the alert immediately, before publishing it.
    expect(await list()).toMatchObject([{ id: 'service-down:crash', text: cause }]);
    const { differences } = statusOf(node, clock.wallMs(), leases);
    expect(differences).toEqual([`service crash: 0 of 1 instances running (${cause})`]);
    const watching = watch();
    watching.look();
    expect(emittedEvents()).toEqual([{ kind: 'alert.service-down', severity: 'alarm' }]);
    nowMs += 60_000;
    const [row] = await list();
    expect(row?.since).toBe(new Date(clock.wallMs() - 60_000).toISOString());
    const before = { ...lastEnd, atMs: 39_900 };
    node.setInstances('h1', [{ ...crash, lastEnd: before, sinceMs: 40_000 }]);
    expect(await list()).toEqual([]);
    watching.look();
    expect(alertsOfAll(node)).toEqual([]);
  });

  test('raises one alert for a service that keeps retrying, regardless of its state between attempts', async () => {
    node.host('h1').roles = ['web'];
    const text = 'apiVersion: trellis/v1\nservices: { ghost: { role: web, image: nope:1 } }\n';
    await runOperation(applyOperations, 'desired/apply', { text }, { node });
    const reason = 'IMAGE_UNAVAILABLE: image nope:1 is unavailable: no such image';
    const watching = watch();
    const checkAfter = (
      ms: number,
      state: 'failed' | 'pulling' | 'waiting' | 'running',
    ): string => {
      const why = state === 'failed' ? { reason } : {};
      node.setInstances('h1', [{ instance: 'ghost-0', state, ...why }]);
      nowMs += ms;
      watching.look();
      const since = alertsOfAll(node).map(({ alert }) => alert.sinceWallMs);
      const shown = findingsOf(node, clock.wallMs(), leases).filter(({ rank }) => rank < 7);
      return [...since, ...shown.map((one) => `${one.id} ${one.since} ${one.text}`)].join();
    };
    const first = checkAfter(1_000, 'failed');
    expect(first).toContain('service-down:ghost');
    for (const state of ['pulling', 'failed', 'waiting', 'pulling', 'failed'] as const)
      expect(checkAfter(14_000, state)).toBe(first);
    expect(emittedEvents()).toHaveLength(1);
    // A pull that keeps running changes the cause, but the service is still down.
    checkAfter(1_000, 'pulling');
    expect(checkAfter(30_000, 'pulling')).toContain('h1 is pulling image nope:1');
    expect(emittedEvents()).toHaveLength(1);
    checkAfter(1_000, 'failed');
    expect(checkAfter(1_000, 'running')).toBe('');
    expect(emittedEvents()).toHaveLength(2);
  });

  test('reports a rollout that has been stalled for ten minutes, with the reason', async () => {
    node.host('h1').roles = ['web'];
    const apply = async (image: string): Promise<void> => {
      const text = `apiVersion: trellis/v1\nservices: { site: { role: web, image: ${image} } }\n`;
      await runOperation(applyOperations, 'desired/apply', { text }, { node });
      node.setInstances('h1', [{ instance: 'site-0', revision: 'of the first' }]);
      node.setHostFact('h1', {});
    };
    await apply('x:1');
    await apply('x:2');
    const watching = watch();
    watching.look();
    nowMs += 590_000;
    watching.look();
    expect(emittedEvents()).toEqual([]);
    nowMs += 11_000;
    watching.look();
    expect(emittedEvents()).toEqual([{ kind: 'alert.slow-change', severity: 'warn' }]);
    const [row] = alertsOfAll(node);
    expect(row?.alert.text).toContain('no quorum, so no host can coordinate the rollout');
    expect(row?.alert.todo).toContain('`trellis service rollout`');
  });

  test('keeps one alert for a process that exits every 20 s until the process stays up longer', async () => {
    node.host('h1').roles = ['web'];
    const text = 'apiVersion: trellis/v1\nservices: { crash: { role: web, image: x } }\n';
    await runOperation(applyOperations, 'desired/apply', { text }, { node });
    const watching = watch();
    const how = { exitCode: 1, text: 'exit code 1', runsMs: [20_000, 20_000] };
    const checkAfter = (restarts: number, ranMs: number): void => {
      const sinceMs = 61_000 - ranMs;
      const lastEnd = { atMs: sinceMs - 100, ...how };
      node.setInstances('h1', [{ instance: 'crash-0', restarts, lastEnd, sinceMs }]);
      nowMs += 6_000;
      watching.look();
    };
    for (let restarts = 2; restarts < 6; restarts++)
      for (const ranMs of [100, 6_000, 19_000]) checkAfter(restarts, ranMs);
    expect(emittedEvents()).toEqual([{ kind: 'alert.service-down', severity: 'alarm' }]);
    checkAfter(5, 60_500);
    expect(emittedEvents()).toHaveLength(2);
    expect(alertsOfAll(node)).toEqual([]);
  });

  test('allows time for failover before reporting the services of a host that just died', async () => {
    node.host('h2').roles = ['web'];
    const text = 'apiVersion: trellis/v1\nservices: { site: { role: web, image: x } }\n';
    await runOperation(applyOperations, 'desired/apply', { text }, { node });
    node.runEverything();
    node.host('h2').liveness = 'dead';
    const watching = watch();
    watching.look();
    expect(emittedEvents()).toEqual([]);
    nowMs += 20_000;
    watching.look();
    expect(emittedEvents()).toEqual([{ kind: 'alert.service-down', severity: 'alarm' }]);
  });

  test('ignores malformed alert facts from other hosts', () => {
    node.setFact('alerts', 'h2', { v: 1, alerts: [{ id: 7 }, null, 'x'] });
    node.setFact('alerts', 'h3', 'nonsense');
    expect(alertsOfAll(node)).toEqual([]);
  });
});

describe('alert ls and ack', () => {
  const run = <T>(name: string, given: object = {}, isLoggedOut = false): Promise<T> =>
    runOperation(alertOperations, name, given, { node, leases, isLoggedOut }) as Promise<T>;
  const raised = (kind: string, subject: string, sinceWallMs: number) => ({
    id: `${kind}:${subject}`,
    kind,
    subject,
    severity: 'alarm',
    text: `${kind} of ${subject}`,
    todo: 'look',
    sinceWallMs,
  });

  beforeEach(() => {
    node.unheard.add(id('h3'));
    leases.unreachableVoters.add(id('h2')).add(id('h3'));
    node.setFact('alerts', 'h1', { v: 1, alerts: [raised('no-quorum', 'prod', 2_000)] });
    node.setFact('alerts', 'h2', {
      v: 1,
      alerts: [raised('no-quorum', 'prod', 1_000), raised('daemon-down', 'h3', 3_000)],
    });
  });

  test('lists each alert once across all reporters, and ignores reports from dead hosts', async () => {
    const rows = await run<AlertRow[]>('alert/ls');
    expect(rows.map((row) => [row.id, row.since, row.reportedBy])).toEqual([
      ['no-quorum:prod', new Date(1_000).toISOString(), ['h1', 'h2']],
      ['daemon-down:h3', new Date(3_000).toISOString(), ['h2']],
    ]);
    node.host('h2').liveness = 'dead';
    expect((await run<AlertRow[]>('alert/ls')).map((row) => row.id)).toEqual(['no-quorum:prod']);
  });

  test('omits daemon-down for a daemon that reports itself or that this host can reach', async () => {
    const alerts = ['h1', 'h2', 'h3'].map((name) => raised('daemon-down', name, 1));
    node.setFact('alerts', 'h2', { v: 1, alerts });
    const ids = async () => (await run<AlertRow[]>('alert/ls')).map((row) => row.id);
    expect(await ids()).toEqual(['daemon-down:h3', 'no-quorum:prod']);
    node.unheard.clear();
    expect(await ids()).toEqual(['no-quorum:prod']);
    // A host that reconnects after a partition still publishes the alerts that it raised while isolated.
    node.setFact('alerts', 'h1', { v: 1, alerts: [] });
    node.setFact('alerts', 'h2', { v: 1, alerts: [raised('no-quorum', 'prod', 1)] });
    expect(await ids()).toEqual(['no-quorum:prod']);
    leases.unreachableVoters.clear();
    expect(await ids()).toEqual([]);
  });

  test('hides an acknowledged alert from status until it is raised again', async () => {
    const differences = () => statusOf(node, 1_000, leases).differences.join('\n');
    expect(differences()).toContain('alert daemon-down:h3');
    const answer = await run<{ acknowledged: string[] }>('alert/ack', { id: 'daemon' });
    expect(answer.acknowledged).toEqual(['daemon-down:h3']);
    expect(differences()).not.toContain('daemon-down');
    const row = (await run<AlertRow[]>('alert/ls'))[1];
    expect(row?.acknowledged).toMatchObject({ operator: 'ada' });
    const later = Date.now() + 3_600_000;
    node.setFact('alerts', 'h2', { v: 1, alerts: [raised('daemon-down', 'h3', later)] });
    expect(differences()).toContain('alert daemon-down:h3');
    expect(
      (await run<{ acknowledged: string[] }>('alert/ack', { all: true })).acknowledged.length,
    ).toBe(2);
    expect((await run<{ hash: null }>('alert/ack', { all: true })).hash).toBe(null);
  });

  test('rejects invalid input', async () => {
    await expect(run('alert/ack')).rejects.toMatchObject({ code: 'USAGE' });
    await expect(run('alert/ack', { id: 'nope' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
    node.setFact('alerts', 'h3', { v: 1, alerts: [raised('daemon-down', 'h4', 1)] });
    await expect(run('alert/ack', { id: 'daemon-down' })).rejects.toMatchObject({
      code: 'AMBIGUOUS',
    });
    await expect(run('alert/ack', { all: true }, true)).rejects.toMatchObject({
      code: 'LOGIN_REQUIRED',
    });
  });
});

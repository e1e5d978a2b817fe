/**
 * Tests lease holders that do not recover on their own: a daemon that stays dead, and a host that is lost permanently
 * while its lease is parked. Covers what operators are told, what moves automatically, and what only an operator may
 * decide.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { AlertRow } from '../../daemon/answers/overview.ts';
import type { LeaseDetails, MoveAnswer } from '../../daemon/answers/lease.ts';
import { eventually } from '../await.ts';
import { monotonicMs } from '../testbed/exclusive-proof.ts';
import { ExclusiveRig, lease } from '../testbed/exclusive-rig.ts';

let rig: ExclusiveRig;

beforeAll(async () => {
  rig = await ExclusiveRig.create({ hosts: 3, lease: '{ onDaemonDown: move }' });
  for (const index of [1, 2]) await rig.cluster.login(index);
}, 240_000);

afterAll(async () => {
  await rig?.cluster.destroy();
});

const nameOf = (index: number): string => rig.cluster.bed.host(index).name;

async function alertOf(id: string, from: number): Promise<AlertRow | null> {
  const rows = await rig.cluster.json<AlertRow[]>(from, ['alert', 'ls']);
  return rows.find((row) => row.id === id) ?? null;
}

async function isOver(id: string, from: number): Promise<void> {
  await eventually(async () => (await alertOf(id, from)) === null, {
    withinMs: 60_000,
    everyMs: 250,
    what: `${id} has cleared`,
  });
}

/** Returns the IDs of the workload's running containers on the host. */
async function runningOn(index: number): Promise<string> {
  const filter = ['ps', '-q', '--filter', 'label=trellis.service=writer'];
  return (await rig.cluster.bed.host(index).docker(filter)).stdout.trim();
}

describe('an exclusive workload', { timeout: 240_000 }, () => {
  it('moves when its daemon stays dead if its lease is configured to, and an alert announces the move', async () => {
    const index = await rig.holder();
    const other = (index + 1) % 3;
    const before = await rig.waitWriting();
    await rig.cluster.signalDaemon(index, 'KILL');
    const id = `daemon-down:${nameOf(index)}`;
    const raised = await eventually(() => alertOf(id, other), {
      withinMs: 25_000,
      everyMs: 250,
      what: 'the alert is listed',
    });
    expect(raised.text).toContain(`${lease} will move soon`);
    // The holder first gets a grace period in which to recover.
    expect((await rig.waitWriting()).epoch).toBe(before.epoch);
    const next = await rig.waitWriting({ notBy: nameOf(index), withinMs: 90_000 });
    expect(next.epoch).toBeGreaterThan(before.epoch);
    await isOver(id, other);
    await rig.cluster.startDaemon(index);
    await rig.cluster.login(index);
    await rig.cluster.waitReady(3);
    await rig.waitReady();
    expect((await rig.waitWriting()).epoch).toBe(next.epoch);
    rig.expectNoOverlap();
  });

  it('raises an alert that can be acknowledged when it moves repeatedly', async () => {
    const id = `flapping:${lease}`;
    expect(await alertOf(id, 0)).toBe(null);
    // Moves that an operator requests do not count as flapping. Each host knows the reason only for moves from or to
    // itself.
    for (let moves = 0; moves < 8 && (await alertOf(id, 0)) === null; moves++) {
      const index = await rig.holder();
      const sinceMs = monotonicMs();
      await rig.cluster.bed.switch.partition([[index], [0, 1, 2].filter((one) => one !== index)]);
      await rig.waitWriting({ notBy: nameOf(index), sinceMs });
      await rig.cluster.bed.switch.healAll();
      await rig.waitReady();
    }
    await eventually(() => alertOf(id, 0), {
      withinMs: 20_000,
      everyMs: 250,
      what: 'the alert is listed',
    });
    expect((await rig.cluster.trellis(0, ['status'])).stdout).toContain(`alert ${id}`);
    await rig.cluster.json(0, ['alert', 'ack', id]);
    expect((await alertOf(id, 0))?.acknowledged?.operator).not.toBe(null);
    rig.expectNoOverlap();
  });

  it('can be forced off a permanently lost host where it was parked, and that host does not run it again', async () => {
    const index = await rig.holder();
    const target = (index + 1) % 3;
    const before = await rig.waitWriting();
    await rig.cluster.json(index, ['lease', 'park']);
    await rig.cluster.bed.host(index).powerCut();
    const cutMs = monotonicMs();
    // Long after the lease would have expired, no other host has acquired it.
    await eventually(async () => (await rig.cluster.hosts(target))[index]?.state === 'dead', {
      withinMs: 60_000,
      everyMs: 250,
      what: 'its host counts as dead',
    });
    const parked = await rig.cluster.json<LeaseDetails>(target, ['lease', 'show', 'writer-disk']);
    expect(parked).toMatchObject({ holder: nameOf(index), state: 'parked', epoch: before.epoch });
    expect(rig.proof().tenures.at(-1)?.epoch).toBe(before.epoch);
    const force = ['lease', 'force-active', 'writer-disk', '--yes'];
    const once = await rig.cluster.trellis(target, [...force, '--json']);
    expect([once.code, once.data]).toMatchObject([3, { error: { code: 'CONFIRMATION_NEEDED' } }]);
    const argv = [...force, '--confirm', 'writer-disk'];
    const taken = await rig.cluster.json<MoveAnswer>(target, argv);
    expect(taken).toMatchObject({ from: nameOf(index), to: nameOf(target) });
    expect(taken.epoch).toBeGreaterThan(before.epoch);
    const next = await rig.waitWriting({ notBy: nameOf(index), sinceMs: cutMs });
    expect(next).toMatchObject({ host: nameOf(target), epoch: taken.epoch });
    await rig.restore(index);
    await eventually(
      async () => {
        const argv = ['lease', 'show', 'writer-disk'];
        const seen = await rig.cluster.json<LeaseDetails>(index, argv);
        expect(seen).toMatchObject({ holder: nameOf(target), state: 'active', epoch: taken.epoch });
        return true;
      },
      { withinMs: 30_000, everyMs: 250, what: 'the old host knows the new holder' },
    );
    // Query the old host's own guard, which learns the holder from the voters. The CLI command might only relay the new
    // holder's response.
    await eventually(
      async () => {
        const { leases } = await rig.cluster.leaseStatus(index);
        const own = leases.find(({ title }) => title === lease);
        expect(own).toMatchObject({ state: 'waiting', holder: { state: 'active' } });
        return true;
      },
      { withinMs: 30_000, everyMs: 100, what: 'its guard knows the new holder' },
    );
    expect(await runningOn(index)).toBe('');
    // The previous holder votes for the new one, so the third host is not needed for a quorum.
    await rig.cluster.bed.switch.cut((index + 2) % 3);
    const later = await rig.waitWriting({ sinceMs: monotonicMs() + 4_000 });
    expect(later).toMatchObject({ host: nameOf(target), epoch: taken.epoch });
    await rig.cluster.bed.switch.healAll();
    rig.expectNoOverlap();
  });
});

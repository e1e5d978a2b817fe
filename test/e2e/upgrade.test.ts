/**
 * Upgrades hosts one at a time while an exclusive workload runs. On each host, the new bundle is placed next to the old
 * one, the `trellis` command is pointed at it, and the daemon and guard are restarted. Both bundles are built from this
 * work tree with different version numbers, so two releases coexist for a while.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { layOut } from '../../bootstrap/release/build.ts';
import type { LeaseDetails } from '../../daemon/answers/lease.ts';
import { eventually } from '../await.ts';
import { BundledCluster } from '../testbed/bundled-cluster.ts';
import { ExclusiveRig, lease } from '../testbed/exclusive-rig.ts';
import { Testbed } from '../testbed/testbed.ts';

const indexes = [0, 1, 2] as const;
const releases = { old: '0.0.1-old', new: '0.0.2-new' } as const;
let dir: string;
let rig: ExclusiveRig;

let cluster: BundledCluster;

beforeAll(async () => {
  dir = mkdtempSync('/var/tmp/trellis-upgrade-');
  for (const [release, version] of Object.entries(releases)) {
    mkdirSync(path.join(dir, release));
    await layOut(path.join(dir, release), version);
  }
  cluster = new BundledCluster(
    await Testbed.create({ hosts: 3, engines: true, hasTrellis: false, hasSharedDisk: true }),
  );
  for (const index of indexes) await cluster.lead(index, path.join(dir, 'old'));
  await cluster.found(['data']);
  await cluster.join(1, ['data']);
  await cluster.join(2, ['data']);
  await cluster.waitReady(3);
  rig = await ExclusiveRig.on(cluster, { hosts: 3 });
}, 240_000);

afterAll(async () => {
  await cluster?.bed.destroy();
  rmSync(dir, { recursive: true, force: true });
});

/** Returns the guard process that the daemon is connected to, according to the daemon's log. */
function guardOf(index: number): { readonly pid: number; readonly version: string } | null {
  const output = cluster
    .log(index)
    .split('\n')
    .findLast((line) => line.includes('"guard.connected"'));
  return output === undefined ? null : (JSON.parse(output) as { pid: number; version: string });
}

/** Returns a string that changes every time the workload starts. */
async function startedAt(index: number): Promise<string> {
  const { stdout } = await cluster.bed
    .host(index)
    .docker(['ps', '-q', '--filter', 'label=trellis.service=writer']);
  const format = '{{.State.StartedAt}} {{.RestartCount}}';
  return (await cluster.bed.host(index).docker(['inspect', '-f', format, stdout.trim()])).stdout;
}

describe('an upgrade to another release', { timeout: 240_000 }, () => {
  it('causes no failover or restart when all daemons and guards are replaced one at a time', async () => {
    const before = await rig.waitWriting();
    const holder = await rig.holder();
    const started = await startedAt(holder);
    // Wait for the lease to be active. The last guard to be replaced may be the holder's, which parks the lease
    // briefly.
    const story = (): Promise<LeaseDetails> =>
      eventually(
        async () => {
          const details = await cluster.json<LeaseDetails>(holder, ['lease', 'show', lease]);
          expect(details.state).toBe('active');
          return details;
        },
        { withinMs: 30_000, what: 'the lease is active' },
      );
    const storyBefore = await story();
    const offset = rig.size;
    // Upgrade every host, including the lease holder.
    for (const index of indexes) {
      await cluster.lead(index, path.join(dir, 'new'));
      await cluster.signalDaemon(index, 'TERM');
      await cluster.startDaemon(index);
      await cluster.login(index);
      expect(await cluster.json(index, ['info'])).toMatchObject({ version: releases.new });
      // The new daemon must work with the old guard process, and must not have replaced it silently.
      await eventually(() => guardOf(index)?.version === releases.old, {
        withinMs: 30_000,
        what: 'the new daemon works with the old guard',
      });
      await rig.waitReady();
      await cluster.signalGuard(index, 'TERM');
      await eventually(() => guardOf(index)?.version === releases.new, {
        withinMs: 30_000,
        what: 'the guard is upgraded',
      });
      await rig.waitReady();
    }
    const after = await rig.waitWriting();
    expect([after.host, after.epoch]).toEqual([before.host, before.epoch]);
    expect(await startedAt(holder)).toBe(started);
    // The lease history survives the restart of both processes.
    const { history, since } = await story();
    expect(history).toHaveLength(storyBefore.history.length);
    expect(history.at(-1)).toMatchObject({
      what: 'acquired',
      epoch: before.epoch,
      host: before.host,
    });
    expect(Date.parse(since ?? '')).toBeLessThan(Date.parse(storyBefore.since ?? '') + 1_000);
    expect(rig.proof(offset).tenures).toHaveLength(1);
    rig.expectNoOverlap();
  });

  it('can be reverted in the same way', async () => {
    const before = await rig.waitWriting();
    const index = await rig.holder();
    await cluster.lead(index, path.join(dir, 'old'));
    await cluster.signalDaemon(index, 'TERM');
    await cluster.startDaemon(index);
    await cluster.login(index);
    await cluster.signalGuard(index, 'TERM');
    await eventually(() => guardOf(index)?.version === releases.old, { withinMs: 30_000 });
    await rig.waitReady();
    const after = await rig.waitWriting();
    expect([after.host, after.epoch]).toEqual([before.host, before.epoch]);
    const [held] = await cluster.holders(lease);
    expect(held).toMatchObject({ index, epoch: before.epoch });
  });
});

/**
 * Tests stopping a workload for a handover while the container engine is down or hung, using real processes in a real
 * cgroup gate.
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { type Server, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import { type RunningDocker, dockerPlugin } from '../../../plugins/docker/plugin.ts';
import { eventually } from '../../await.ts';
import { openDirBlobs } from './blobs.ts';
import { TestGate } from './gate.ts';
import { clusterId, instance, view } from './plugin-host.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const hostId = '11112222333344445555666677778888' as HostId;
const lease = 'service/default/00000000000000aa';
const quiet = (): void => undefined;
const forever = new AbortController().signal;

let dir: string;
let gate: TestGate;
let plugin: RunningDocker;
let server: Server;
let timers: Timers;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-away-'));
  gate = new TestGate(`trellis-x-t${process.pid}-away`);
  gate.open();
  // Once it listens, this server accepts connections but never responds.
  server = createServer(quiet);
  const settings = { endpoint: `unix://${join(dir, 'engine')}`, pingTimeoutMs: 100 };
  timers = new Timers(systemClock);
  plugin = await dockerPlugin(() => null, settings).start({
    self: { clusterId, hostId, env: 'default' },
    clock: { monotonicMs: () => performance.now(), wallMs: () => Date.now() },
    log: { debug: quiet, info: quiet, warn: quiet, error: quiet },
    stateDir: join(dir, 'state'),
    requestReconcile: quiet,
    publish: quiet,
    reportDamage: quiet,
    timers,
    blobs: await openDirBlobs(join(dir, 'blobs'), []),
  });
});

afterEach(async () => {
  timers.stop();
  await plugin.stop();
  server.close();
  await gate.dispose();
  rmSync(dir, { recursive: true, force: true });
});

async function stopAll(script: string, stopGraceMs: number): Promise<void> {
  const db = instance({
    service: 'db',
    restart: 'no',
    stopGraceMs,
    exclusive: { lease, gate: gate.name, leaseDir: join(dir, 'lease'), epoch: 3 },
  });
  await plugin.reconcile(view(hostId, [db]), forever);
  gate.run(`${script}; : > ${dir}/runs; while :; do sleep 0.05; done`);
  await eventually(() => existsSync(join(dir, 'runs')), { withinMs: 10_000 });
  await plugin.exclusive.stopAll(lease, forever);
}

test.each(['gone', 'hung'])(
  'stops exclusive containers gracefully when the engine is %s',
  async (how) => {
    if (how === 'hung')
      await new Promise<void>((resolve) => server.listen(join(dir, 'engine'), resolve));
    await stopAll(`trap ': > ${dir}/ended; exit 0' TERM`, 15_000);
    expect(existsSync(join(dir, 'ended'))).toBe(true);
    expect(gate.processes()).toEqual([]);
  },
);

test('leaves processes that outlast their grace period to the guard process', async () => {
  await stopAll('trap "" TERM', 200);
  expect(gate.processes().length).toBeGreaterThan(0);
});

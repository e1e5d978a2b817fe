/** Tests recovery after the run directory that the guard shares with its daemon is deleted. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import { VolatileStore } from '../../../daemon/guard/memory/volatile-store.ts';
import { guardRunFiles } from '../../../daemon/lease/guard-start.ts';
import { eventually } from '../../await.ts';
import { StandaloneGuard, type Client } from './standalone-guard.ts';

const planner = 'planner/prod';
let guard: StandaloneGuard;

beforeEach(async () => {
  guard = new StandaloneGuard('no gates in this test');
  await guard.start();
});

afterEach(() => guard.stop());

const daemon = (): Client =>
  guard.daemon([guard.lease(planner, { onDaemonDown: 'move', profile: 'wan' })]);

function epochOf(client: Client): number | null {
  const lease = client.lease(planner);
  return lease?.state === 'active' ? lease.epoch : null;
}

test.each([
  ['its socket', guardRunFiles.socket],
  ['its run directory', ''],
])(
  'a guard accepts a daemon again and keeps its state after %s was deleted',
  async (_what, file) => {
    const before = daemon();
    await eventually(() => epochOf(before) === 1, { withinMs: 15_000 });
    rmSync(join(guard.runDir, file), { recursive: true });
    await eventually(() => existsSync(join(guard.runDir, guardRunFiles.socket)), {
      withinMs: 10_000,
    });
    const after = daemon();
    expect(before.isOpen).toBe(true);
    await eventually(() => epochOf(after) === 1, { withinMs: 5_000 });
    const pid = readFileSync(join(guard.runDir, guardRunFiles.pid), 'utf8');
    if (file === '') expect(Number(pid)).toBe(process.pid);
    const kept = new VolatileStore(guard.runDir).read() as { readonly self: HostId };
    expect(kept.self).toBe(guard.self);
  },
);

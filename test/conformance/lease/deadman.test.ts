/** Tests the deadman process, which closes gates when the guard is dead, on the real kernel. */
import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import type { LeaseDesired } from '../../../daemon/lease/guard-api.ts';
import { Deadman, type DeadmanEntry } from '../../../daemon/guard/gates/deadman.ts';
import { Effects, type EffectParts } from '../../../daemon/guard/effects.ts';
import { LeaseTable } from '../../../daemon/guard/lease-table.ts';
import { kernelClocks } from '../../../daemon/guard/clocks.ts';
import { eventually, measureFor } from '../../await.ts';
import { cgroupRoots, quietLog, scratch, type Scratch } from './scratch-gates.ts';

const nowMs = (): number => kernelClocks().bootMs();

describe.each(cgroupRoots())('the deadman on cgroup $version at $root', ({ root }) => {
  const gate = 'trellis-x-0a0a0a0a-dead-010203';
  let world: Scratch;
  const begin = (): { path: string; make: (generation: string) => Deadman } => {
    world = scratch(root);
    const path = join(world.dir, 'deadman');
    const { tree } = world.gates;
    return {
      path,
      make: (generation) => new Deadman({ path, generation, tree, log: quietLog }),
    };
  };
  const shells = (path: string): number =>
    execFileSync('ps', ['-eo', 'args'], { encoding: 'utf8' })
      .split('\n')
      .filter((line) => line.includes(`trellis-deadman ${path}`)).length;

  afterEach(async () => {
    rmSync(join(world.dir, 'deadman'), { force: true });
    await eventually(() => shells(join(world.dir, 'deadman')) === 0, { withinMs: 10_000 });
    await world.gates.clear(gate);
    world.remove();
  });

  test('closes a gate at its deadline if the deadline is not extended', async () => {
    const { make } = begin();
    await world.gates.thaw(gate);
    const deadlineMs = nowMs() + 700;
    make('one').arm([{ gate, deadlineMs }]);
    await eventually(() => world.gates.stands(gate) === 'closed', { withinMs: 10_000, everyMs: 1 });
    expect(nowMs()).toBeGreaterThanOrEqual(deadlineMs - 20);
  });

  test('leaves a gate open while its deadline is extended, and after it is removed from the list', async () => {
    const { make } = begin();
    const taken = `${gate}-taken`;
    for (const one of [gate, taken]) await world.gates.thaw(one);
    const deadman = make('one');
    const entry = (one: string): DeadmanEntry => ({ gate: one, deadlineMs: nowMs() + 6_000 });
    deadman.arm([entry(gate), entry(taken)]);
    // The rounds add up to more than one deadline.
    for (let round = 0; round < 16; round += 1) {
      await measureFor(400);
      deadman.arm([entry(gate)]);
    }
    expect([gate, taken].map((one) => world.gates.stands(one))).toEqual(['open', 'open']);
    expect(deadman.starts).toBe(1);
    await world.gates.clear(taken);
  });

  test('keeps a gate on its list until the gate is closed, in case the guard is killed in between', async () => {
    begin();
    await world.gates.thaw(gate);
    const armed: { readonly gates: number; readonly isFrozen: boolean }[] = [];
    class Recorded extends Deadman {
      override arm(entries: readonly DeadmanEntry[]): void {
        armed.push({ gates: entries.length, isFrozen: world.gates.stands(gate) === 'closed' });
      }
    }
    const path = join(world.dir, 'deadman');
    const table = new LeaseTable();
    const lease = { name: 'lock/one', gate, profile: 'fast', onLoss: 'stop', fenceCommand: [] };
    table.addAcquired(lease as unknown as LeaseDesired);
    const effects = new Effects({
      log: quietLog,
      table,
      gates: world.gates,
      deadman: new Recorded({ path, generation: 'one', tree: world.gates.tree, log: quietLog }),
      dirs: { ensure: () => undefined, write: () => undefined },
      traffic: () => null,
      keep: () => undefined,
      enqueue: () => undefined,
    } as unknown as EffectParts);
    const name = 'lock/one';
    const untilMs = nowMs() + 60_000;
    effects.run([
      { kind: 'lease-file', name, epoch: 1, authorityUntilMs: untilMs },
      { kind: 'gate', name, token: 1, act: 'thaw' },
    ]);
    effects.run([{ kind: 'gate', name, token: 2, act: 'freeze' }]);
    expect(armed).toEqual([
      { gates: 1, isFrozen: false },
      { gates: 0, isFrozen: true },
    ]);
  });

  test('keeps working when the file system is full', async () => {
    const { make } = begin();
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'tmpfs', world.dir]);
    try {
      await world.gates.thaw(gate);
      const deadman = make('one');
      deadman.arm([{ gate, deadlineMs: nowMs() + 6_000 }]);
      expect(() => writeFileSync(join(world.dir, 'filled'), Buffer.alloc(1 << 20))).toThrow(
        /ENOSPC/,
      );
      for (let round = 0; round < 16; round += 1) {
        deadman.arm([{ gate, deadlineMs: nowMs() + 6_000 }]);
        await measureFor(400);
      }
      expect(world.gates.stands(gate)).toBe('open');
      const deadlineMs = nowMs() + 700;
      make('two').arm([{ gate, deadlineMs }]);
      await eventually(() => world.gates.stands(gate) === 'closed', { withinMs: 10_000 });
      expect(nowMs()).toBeGreaterThanOrEqual(deadlineMs - 20);
    } finally {
      execFileSync('umount', ['-l', world.dir]);
    }
  });

  test('exits when a newer guard starts its own deadman', async () => {
    const { path, make } = begin();
    await world.gates.thaw(gate);
    make('one').arm([{ gate, deadlineMs: nowMs() + 600_000 }]);
    await eventually(() => shells(path) === 1, { withinMs: 5_000 });
    make('two').arm([{ gate, deadlineMs: nowMs() + 600_000 }]);
    await measureFor(1_000);
    await eventually(() => shells(path) === 1, { withinMs: 5_000 });
  });
});

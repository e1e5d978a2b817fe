/** Tests gates that another process opens, closes or removes. */
import { once } from 'node:events';
import { existsSync, mkdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { eventually, measureFor } from '../../await.ts';
import { StandaloneGuard } from './standalone-guard.ts';
import { cgroupRoots, linesOf, scratch, type Scratch } from './scratch-gates.ts';

describe.each(cgroupRoots())('a guard on cgroup $version at $root', ({ root }) => {
  let world: Scratch;
  let guard: StandaloneGuard;

  beforeEach(async () => {
    world = scratch(root);
    guard = new StandaloneGuard(world.gates);
    await guard.start();
  });
  afterEach(async () => {
    await guard.stop();
    // Killed processes take a moment to leave the cgroup.
    await world.gates.clear(guard.gate());
    world.remove();
  });

  /** Configures a lease that this host may not acquire, and waits until its gate exists and is closed. */
  async function passive() {
    const gate = guard.gate();
    const daemon = guard.daemon([guard.lease('service/prod/a', { gate, mayAcquire: false })]);
    await eventually(
      () => daemon.status?.gateFault === null && world.gates.stands(gate) === 'closed',
      {
        withinMs: 30_000,
        what: 'the gate is there, closed',
      },
    );
    return { daemon, gate };
  }

  test('closes a gate that was opened externally while its lease is not held', async () => {
    const { daemon, gate } = await passive();
    world.gates.tree.freezer.thaw(world.gates.dirOf(gate));
    await eventually(() => world.gates.stands(gate) === 'closed', { withinMs: 10_000 });
    await eventually(() => daemon.events().includes('lease.gate-tampered'), { withinMs: 10_000 });
  });

  test('freezes the processes in a gate that was removed and recreated externally', async () => {
    const { gate } = await passive();
    const dir = world.gates.dirOf(gate);
    rmdirSync(dir);
    // A container engine also creates a missing parent cgroup. The guard may have recreated it first.
    mkdirSync(dir, { recursive: true });
    const file = join(world.dir, 'written');
    await world.run(gate, `while :; do echo x >> ${file}; done`);
    await eventually(() => world.gates.stands(gate) === 'closed', { withinMs: 10_000 });
    await eventually(() => world.gates.tree.freezer.isFrozen(dir), { withinMs: 10_000 });
    const before = linesOf(file);
    await measureFor(200);
    expect(linesOf(file)).toBe(before);
    world.gates.tree.freezer.kill(dir);
    world.gates.tree.freezer.thaw(dir);
  });

  test('kills processes that were started in a closed gate before they can run', async () => {
    const { daemon, gate } = await passive();
    const file = join(world.dir, 'written');
    const intruder = await world.run(gate, `echo x > ${file}`);
    await once(intruder, 'exit');
    expect(intruder.signalCode).toBe('SIGKILL');
    await eventually(() => daemon.events().includes('lease.intruder'), { withinMs: 10_000 });
    expect(world.gates.stands(gate)).toBe('closed');
    expect(existsSync(file)).toBe(false);
    // Later intruders are killed as well, but repeated attempts are not reported each time.
    for (let i = 0; i < 4; i += 1) await once(await world.run(gate, `echo x > ${file}`), 'exit');
    expect(daemon.events().filter((event) => event === 'lease.intruder').length).toBeLessThan(4);
    expect(existsSync(file)).toBe(false);
  });

  test('recreates a gate that was removed while its lease is held', async () => {
    const gate = guard.gate();
    const name = 'service/prod/a';
    const daemon = guard.daemon([guard.lease(name, { gate, profile: 'wan' })]);
    await eventually(() => daemon.lease(name)?.gate === 'open', { withinMs: 30_000 });
    rmdirSync(world.gates.dirOf(gate));
    await eventually(() => world.gates.stands(gate) === 'open', { withinMs: 10_000 });
    expect(daemon.lease(name)).toMatchObject({ state: 'active', epoch: 1 });
  });

  test.each([
    ['keep', 'open'],
    ['stop', 'closed'],
  ] as const)('leaves a gate with onLoss %s %s when it exits', async (onLoss, stands) => {
    const gate = guard.gate();
    const name = 'service/prod/a';
    const daemon = guard.daemon([guard.lease(name, { gate, onLoss })]);
    await eventually(() => daemon.lease(name)?.gate === 'open', { withinMs: 30_000 });
    await guard.end();
    expect(world.gates.stands(gate)).toBe(stands);
  });
});

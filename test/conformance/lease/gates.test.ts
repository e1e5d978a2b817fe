/** Tests cgroup gates on the real kernel, with the same suite for cgroup v1 and v2. */
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { testGate } from '../../../daemon/guard/gates/gate-test.ts';
import { sliceName } from '../../../daemon/guard/gates/gates.ts';
import { eventually, measureFor } from '../../await.ts';
import { cgroupRoots, linesOf, scratch, type Scratch } from './scratch-gates.ts';

const roots = cgroupRoots();

test('this machine has at least one cgroup interface to test', () => {
  expect(roots.length).toBeGreaterThan(0);
});

test("escapes a gate's slice name so that systemd places it directly under the root", () => {
  expect(sliceName('trellis-x-ab')).toBe('trellis\\x2dx\\x2dab.slice');
});

describe.each(roots)('a gate on cgroup $version at $root', ({ root }) => {
  const gate = 'trellis-x-0a0a0a0a-web-010203';
  let world: Scratch;
  const enter = (): Scratch => (world = scratch(root));

  afterEach(async () => {
    await world.gates.clear(gate);
    world.remove();
  });

  test('is created closed, so that a process added to it does not run', async () => {
    const { gates, dir, run } = enter();
    const mark = join(dir, 'ran');
    await run(gate, `: > ${mark}`);
    await measureFor(50);
    expect(existsSync(mark)).toBe(false);
    expect(await gates.thaw(gate)).toBe('open');
    await eventually(() => existsSync(mark), { withinMs: 5_000 });
  });

  test('stops its processes when frozen and resumes them when thawed', async () => {
    const { gates, dir, run } = enter();
    await gates.thaw(gate);
    const file = join(dir, 'lines');
    await run(gate, `while :; do echo x >> ${file}; done`);
    await eventually(() => linesOf(file) > 10, { withinMs: 5_000 });
    expect(await gates.freeze(gate)).toBe('frozen');
    const before = linesOf(file);
    await measureFor(100);
    expect(linesOf(file)).toBe(before);
    expect(await gates.thaw(gate)).toBe('open');
    await eventually(() => linesOf(file) > before, { withinMs: 5_000 });
  });

  test('is closed after its running and frozen processes are killed', async () => {
    const { gates, dir, run, pids } = enter();
    for (const act of ['thaw', 'freeze'] as const) {
      await gates[act](gate);
      await run(gate, 'while :; do :; done & while :; do :; done');
      expect(gates.look(gate)).toBe('populated');
      expect(await gates.clear(gate)).toBe('empty');
      expect(pids(gate)).toEqual([]);
    }
    const mark = join(dir, 'ran');
    await run(gate, `: > ${mark}`);
    await measureFor(50);
    expect(existsSync(mark)).toBe(false);
  });

  test('does not let a frozen process run again before it dies', async () => {
    const { gates, dir, run } = enter();
    await gates.thaw(gate);
    const file = join(dir, 'lines');
    await run(gate, `while :; do echo x >> ${file}; done`);
    await eventually(() => linesOf(file) > 0, { withinMs: 5_000 });
    await gates.freeze(gate);
    const before = linesOf(file);
    expect(await gates.clear(gate)).toBe('empty');
    expect(linesOf(file)).toBe(before);
  });

  test('does not let a process escape by forking while it is being killed', async () => {
    const { gates, run } = enter();
    await gates.thaw(gate);
    // Each process starts two more and exits, so a few generations are alive at a time.
    const script = 'f() { sleep 0.02; f & f & wait; }; f';
    await run(gate, `ulimit -u 4000; ${script}`);
    expect(await gates.clear(gate)).toBe('empty');
    expect(gates.look(gate)).toBe('empty');
  });

  test("also kills the processes in a container engine's child cgroups, even paused ones", async () => {
    const { gates, run } = enter();
    await gates.thaw(gate);
    await run(gate, 'while :; do :; done', 'container-one');
    await run(gate, 'while :; do :; done', 'container-two');
    const paused = join(gates.dirOf(gate), 'container-two');
    if (existsSync(join(paused, 'freezer.state')))
      writeFileSync(join(paused, 'freezer.state'), 'FROZEN');
    else writeFileSync(join(paused, 'cgroup.freeze'), '1');
    expect(gates.look(gate)).toBe('populated');
    expect(await gates.clear(gate)).toBe('empty');
    expect(readFileSync(join(paused, 'cgroup.procs'), 'utf8')).toBe('');
  });

  test('kills processes that enter while it is closed, even paused ones, and stays closed', async () => {
    const { gates, dir, run } = enter();
    const file = join(dir, 'lines');
    const busy = `while :; do echo x >> ${file}; done`;
    const first = await run(gate, busy);
    const second = await run(gate, busy, 'container');
    const paused = join(gates.dirOf(gate), 'container');
    if (existsSync(join(paused, 'freezer.state')))
      writeFileSync(join(paused, 'freezer.state'), 'FROZEN');
    const ended = [first, second].map((child) => once(child, 'exit'));
    await gates.expel(gate);
    expect(await Promise.all(ended)).toEqual([
      [null, 'SIGKILL'],
      [null, 'SIGKILL'],
    ]);
    expect(gates.stands(gate)).toBe('closed');
    expect(gates.look(gate)).toBe('empty');
    expect(linesOf(file)).toBe(0);
    // The helper cgroups used for the kill are removed by the next attempt at the latest.
    await eventually(() => gates.tree.freezer.cleanUpExpelled(gates.dirOf(gate)), {
      withinMs: 5_000,
    });
    expect(
      readdirSync(dirname(gates.dirOf(gate))).filter((name) => name.endsWith('-dying')),
    ).toEqual([]);
  });

  test('abandons an operation when a newer one starts', async () => {
    const { gates, run } = enter();
    await gates.thaw(gate);
    await run(gate, 'while :; do :; done');
    const clearing = gates.clear(gate);
    const freezing = gates.freeze(gate);
    expect(await freezing).toBe('frozen');
    expect(await clearing).toBe('failed');
  });

  test('can be listed and removed', async () => {
    const { gates } = enter();
    gates.ensure(gate);
    expect(gates.list((name) => name.startsWith('trellis-x-'))).toEqual([gate]);
    gates.remove(gate);
    expect(gates.list((name) => name.startsWith('trellis-x-'))).toEqual([]);
    expect(gates.look(gate)).toBe('empty');
  });

  test('freezes and kills fifty busy processes', async () => {
    const { gates, run } = enter();
    await gates.thaw(gate);
    const busy =
      'i=0; while [ $i -lt 49 ]; do (while :; do :; done) & i=$((i+1)); done; while :; do :; done';
    await run(gate, busy);
    await eventually(() => world.pids(gate).length >= 50, { withinMs: 10_000 });
    expect(await gates.freeze(gate)).toBe('frozen');
    expect(await gates.clear(gate)).toBe('empty');
  });

  test('passes the self-test and reports its timings', async () => {
    const { gates, dir } = enter();
    const result = await testGate(gates, `${gate}-test`, dir);
    expect(result.fault).toBeNull();
    expect(result.freezeMs).toBeGreaterThan(0);
    expect(gates.list((name) => name.endsWith('-test'))).toEqual([]);
  });
});

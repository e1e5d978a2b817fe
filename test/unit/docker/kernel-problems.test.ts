/** Tests what is reported for the cgroup and `/proc` files of a running container, with both versions of cgroups. */
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { tmpdir } from 'node:os';
import { KernelProblems } from '../../../plugins/docker/status/kernel-problems.ts';
import { Timers } from '../../../plugins/timers.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

const id = 'a'.repeat(64);
const mount = (path: string, own: string, shared: string): string =>
  `70 60 8:1 / ${path} ${own},relatime - ext4 /dev/sda1 ${shared},errors=remount-ro\n`;

describe.each([1, 2])('with cgroup v%i, a container', (version) => {
  async function running() {
    const root = mkdtempDisposableSync(join(tmpdir(), 'trellis-kernel-'));
    onTestFinished(() => root.remove());
    const write = (path: string, text: string): string => {
      mkdirSync(dirname(join(root.path, path)), { recursive: true });
      writeFileSync(join(root.path, path), text);
      return join(root.path, path);
    };
    const set = (controller: string, name: string, text: string, dir = `docker/${id}`): string =>
      write(join('cgroup', version === 1 ? controller : '', dir, name), `${text}\n`);
    /** Takes the processes as 'name state [program]', oldest first. */
    const setProcesses = (...all: readonly string[]): void => {
      set('freezer', 'cgroup.procs', all.map((_, index) => 10 + index).join('\n'));
      for (const [index, [name, state, program = name]] of all
        .map((one) => one.split(' '))
        .entries()) {
        write(`proc/${10 + index}/cmdline`, `${program}\0`);
        write(
          `proc/${10 + index}/stat`,
          `${10 + index} (${name}) ${state} ${'0 '.repeat(18)}${index}`,
        );
      }
    };
    if (version === 2) write('cgroup/cgroup.controllers', '');
    set('cpuacct', 'cpuacct.usage', '0');
    setProcesses('postgres S');
    write('proc/10/mountinfo', mount('/data', 'rw', 'rw') + mount('/media', 'rw', 'ro'));
    const clock = new ManualClock();
    const dirs = { cgroupDir: join(root.path, 'cgroup'), procDir: join(root.path, 'proc') };
    const kernel = new KernelProblems({ clock, timers: new Timers(clock), onChange() {}, ...dirs });
    kernel.watch(new Map([[id, 1]]));
    const after = async (ms: number) => {
      await clock.advance(ms);
      return kernel.of(id);
    };
    expect(await after(2_000)).toBeNull();
    return { write, set, setProcesses, kernel, clock, after };
  }

  const freezeFile = version === 1 ? 'freezer.self_freezing' : 'cgroup.freeze';

  test('is blocked while its own cgroup stays frozen, but not by a brief freeze or by the guard', async () => {
    const { set, after } = await running();
    set('freezer', freezeFile, '1', 'docker');
    const state = set('freezer', 'freezer.state', 'FROZEN');
    expect(await after(10_000)).toBeNull();
    set('freezer', freezeFile, '1');
    expect(await after(8_500)).toBeNull();
    set('freezer', freezeFile, '0');
    expect(await after(1_000)).toBeNull();
    const file = set('freezer', freezeFile, '1');
    const command = version === 1 ? `echo THAWED > ${state}` : `echo 0 > ${file}`;
    expect(await after(11_000)).toMatchObject({ code: 'frozen', isBlocking: true, command });
    set('freezer', freezeFile, '0');
    expect(await after(11_000)).toBeNull();
  });

  test.each([
    [['postgres T', 'postgres S'], true, '10'],
    [['docker-init S', 'start.sh S /bin/sh', 'node T'], true, '12'],
    [['sh T', 'sleep S', 'date Z'], true, '10'],
    [['postgres S', 'postgres T'], undefined, '11'],
  ])('with the processes %j is blocked: %s', async (processes, isBlocking, pids) => {
    const { setProcesses, after } = await running();
    setProcesses(...processes);
    const problem = await after(10_000);
    expect([problem?.isBlocking, problem?.command]).toEqual([isBlocking, `kill -CONT ${pids}`]);
  });

  test('works while only its init process is stopped, or a debugger traces it', async () => {
    const { setProcesses, after } = await running();
    setProcesses('docker-init T', 'postgres t');
    expect(await after(10_000)).toBeNull();
  });

  test.each([
    ['rw', 'ro'],
    ['ro', 'rw'],
    ['rw', 'rw,emergency_ro'],
  ])(
    'is blocked when a writable mount becomes %s on a file system that is %s',
    async (own, shared) => {
      const { write, after } = await running();
      write('proc/10/mountinfo', mount('/data', own, shared) + mount('/media', 'rw', 'ro'));
      const text = 'its file system at /data has become read-only';
      expect(await after(10_000)).toMatchObject({ text, isBlocking: true });
    },
  );

  test('is blocked at its limit of processes only once a fork is refused', async () => {
    const { set, after } = await running();
    const warning = { code: 'pids', text: 'it has reached its limit of 20 processes' };
    for (const name of ['pids.max', 'pids.current']) set('pids', name, '20');
    expect(await after(10_000)).toEqual(warning);
    set('pids', 'pids.events', 'max 3');
    expect(await after(10_000)).toMatchObject({ code: 'pids', isBlocking: true });
    set('pids', 'pids.current', '5');
    expect(await after(10_000)).toEqual(warning);
    expect(await after(300_000)).toBeNull();
  });

  test.each([
    ['cpu', 8_000, 0, 0],
    ['memory', 0, 50, 5_000],
    [undefined, 2_000, 50, 100],
    [undefined, 0, 0, 5_000],
  ])(
    'gets the warning %s after 30 s with %i ms of throttling, %i limit hits and %i major faults in each 10 s',
    async (code, throttledMs, hits, faults) => {
      const { set, after } = await running();
      const seen = [];
      for (const polls of [1, 2, 3]) {
        const ms = polls * throttledMs;
        set(
          'cpu',
          'cpu.stat',
          version === 1 ? `throttled_time ${ms * 1e6}` : `throttled_usec ${ms * 1e3}`,
        );
        if (version === 1) set('memory', 'memory.failcnt', `${polls * hits}`);
        else set('memory', 'memory.events', `high 0\nmax ${polls * hits}`);
        set('memory', 'memory.stat', `pgmajfault ${polls * faults}`);
        seen.push(await after(10_000));
      }
      expect(seen.map((one) => one?.code)).toEqual([undefined, undefined, code]);
      expect(seen.at(-1)?.isBlocking).toBeUndefined();
      expect(await after(10_000)).toBeNull();
    },
  );

  test('gets a warning for an OOM kill, which ends after five minutes or with the run', async () => {
    const { kernel, clock, after } = await running();
    kernel.noteOomKill(id);
    expect(await after(290_000)).toEqual({ code: 'memory', text: expect.stringMatching(/killed/) });
    expect(await after(20_000)).toBeNull();
    kernel.noteOomKill(id);
    kernel.watch(new Map([[id, 2]]));
    expect(await after(0)).toBeNull();
    kernel.watch(new Map());
    expect(clock.pending()).toEqual([]);
  });
});

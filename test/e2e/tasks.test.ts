/** Tests tasks on Debian hosts, with the daemon under its systemd unit. The tests share the hosts and run in order. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { HostTask } from '../../plugins/tasks/answers.ts';
import { eventually } from '../await.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

const long = { timeout: 240_000 };
let cluster: SystemdCluster;

const on = (index: number, script: string): Promise<string> => cluster.host(index).mustExec(script);
const run = (flags: string, script: string) =>
  cluster.trellis(0, ['task', 'run', '--yes', ...flags.split(' '), '--', 'sh', '-c', script]);
const tasksOf = async (...words: string[]) =>
  (await cluster.json<{ tasks: (HostTask & { output: string })[] }>(0, ['task', ...words])).tasks;
const waitFor = (what: string, check: () => unknown) =>
  eventually(check, { withinMs: 90_000, everyMs: 500, what });

beforeAll(async () => {
  cluster = await SystemdCluster.install({ hosts: 3 });
}, 20 * 60_000);

afterAll(() => cluster?.destroy());

test(
  'a task runs once, although the daemon is killed midway and the call is repeated',
  long,
  async () => {
    const script = 'echo ran >>/root/count; echo before; mkfifo /root/go; cat /root/go; exit 3';
    const waiting = run('--host h2 --wait --id 000000a1', script);
    await waitFor('the task starts', () => cluster.host(1).exists('/root/go'));
    await on(1, 'systemctl kill -s KILL trellis; systemctl restart trellis; echo after >/root/go');
    for (const result of [await waiting, await run('--host h2 --wait --id 000000a1', script)])
      expect(result).toMatchObject({
        code: 1,
        stdout: expect.stringMatching(/^h2 \| before\nh2 \| after\n.*\nh2 +000000a1 +exit 3/),
      });
    expect(cluster.host(1).readFile('/root/count')).toBe('ran\n');
    expect((await cluster.trellis(1, ['audit'])).stdout).toMatch(/task.start/);
    await cluster.waitReady(3);
  },
);

test("a task is outside the daemon's unit, and can be repeated and stopped", long, async () => {
  await run('--host h1,h3 --wait --id 000000a2', 'echo $TRELLIS_HOST; cat /proc/$$/cgroup');
  const again = await tasksOf('run', '--again', '000000a2', '--wait', '--yes');
  expect(again.map(({ output }) => output.slice(0, 2))).toEqual(['h1', 'h3']);
  expect(again[0]?.output).toContain(`trellis-task-${again[0]?.id}`);
  await run('--host h3 --id 000000a3', 'trap "" TERM; touch /root/deaf; tail -f /dev/null');
  await waitFor('the task ignores SIGTERM', () => cluster.host(2).exists('/root/deaf'));
  expect(await tasksOf('stop', '000000a3')).toMatchObject([{ state: 'stopped' }]);
});

test('--serial stops at the first failure', long, async () => {
  const { stdout } = await run('--host * --serial', 'touch /root/serial; test $TRELLIS_HOST = h1');
  expect(stdout).toMatch(/h1 .*exit 0\nh2 .*exit 1\nh3 .*not run/);
  expect(cluster.host(2).exists('/root/serial')).toBe(false);
});

// https://github.com/ansible/ansible/issues/13327
test('hosts that hang are named and time out, while the others report at once', long, async () => {
  await on(2, 'systemctl kill -s STOP trellis');
  const script = 'touch /root/late; test $TRELLIS_HOST = h1 || tail -f /dev/null';
  const { code, stdout, stderr } = await run('--host * --wait --timeout 12s', script);
  await on(2, 'systemctl kill -s CONT trellis');
  expect(stderr).toMatch(/h1: exit 0\n[^]*waiting for h2[^]*h2: timed out/);
  expect(stdout).toMatch(/h3 +- +not run +h3 is not responding/);
  expect(code).toBe(1);
  await cluster.waitReady(3);
  expect(await run('--host h3 --wait', 'test ! -e /root/late')).toMatchObject({ code: 0 });
});

test(
  'output outlives a host, whose task is lost, and --no-tasks refuses new ones',
  long,
  async () => {
    await on(
      2,
      'mkdir -p /etc/trellis; echo TRELLIS_DAEMON_FLAGS=--no-tasks >>/etc/trellis/daemon.env',
    );
    await run('--host h3 --id 000000a4', 'echo last words; tail -f /dev/null');
    for (const index of [0, 1])
      await waitFor('the line is copied', () =>
        on(index, 'grep -rl task/000000a4 /var/lib/trellis'),
      );
    await cluster.host(2).powerCut();
    expect(await tasksOf('log', '000000a4')).toMatchObject([
      { state: 'unknown', output: 'last words\n' },
    ]);
    await cluster.powerOn(2);
    await cluster.waitReady(3);
    expect(await tasksOf('log', '000000a4')).toMatchObject([
      { state: 'lost', output: 'last words\n' },
    ]);
    expect((await run('--host h3', 'true')).stdout).toMatch(/not run .*--no-tasks/);
  },
);

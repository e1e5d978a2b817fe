/** Tests containers that Docker lists as running, but that listen on the wrong address or are held up by the kernel. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { InstanceRow, ServiceRow } from '../../daemon/answers/service.ts';
import { eventually } from '../await.ts';
import { TestCluster, type CliResult } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1, roles: [['web']] });
  await makeImage(cluster.bed.host(0), 'demo/tools:1', { files: { '/www/index.html': 'well\n' } });
}, 120_000);

afterAll(() => cluster?.destroy());

const output = ({ stdout, stderr }: CliResult): string => stdout + stderr;

describe(
  'a service whose health check passes although clients cannot reach it',
  { timeout: 180_000 },
  () => {
    // The timeout outlasts the monitoring period, after which a healthy container would complete the rollout.
    function up(address: string, ...flags: string[]): Promise<CliResult> {
      const text = `services:
  web:
    { image: 'demo/tools:1', command: 'httpd -f -h /www -p ${address}', init: true, restart: always, expose: [80],
      healthcheck: { test: 'true', interval: 1s }, x-trellis: { update: { healthTimeout: 40s } } }`;
      cluster.bed.host(0).writeFile('/root/gate/compose.yaml', text);
      return cluster.trellis(0, ['apply', '-f', '/root/gate', '--wait', ...flags]);
    }

    it('fails `--wait` through its site, names the loopback address, and is rolled back after an update', async () => {
      const first = await up('127.0.0.1:80');
      expect(first.code, output(first)).toBe(0);
      await cluster.json(
        0,
        'site add gate.test --service gate-web --tls off --lb web --no-wait --yes'.split(' '),
      );
      await eventually(
        async () =>
          /make gate-web listen on/.test(JSON.stringify(await cluster.ask(0, 'alert/ls'))),
        { withinMs: 90_000, everyMs: 1_000 },
      );
      expect(output(await up('127.0.0.1:80', '--timeout', '3s'))).toMatch(
        /TIMED_OUT.*site gate.test/,
      );
      expect((await up('80')).code).toBe(0);
      expect(output(await up('81'))).toMatch(
        /roll(ed|ing) back .*nothing listens on port 80, only on port 81/,
      );
    });
  },
);

describe('a project whose container the kernel holds up', { timeout: 120_000 }, () => {
  const soon = { withinMs: 40_000, everyMs: 1_000 };
  const run = (line: string): Promise<string> => cluster.bed.host(0).mustExec(line);
  const inspect = (format: string): Promise<string> => run(`docker inspect -f '${format}' ${id}`);
  let id: string;
  let firstRun: string;

  function until(condition: string, cause: RegExp | null): Promise<ServiceRow> {
    return eventually(async () => {
      const rows = await cluster.ask<ServiceRow[]>(0, 'service/ls');
      const row = rows.find(({ name }) => name === 'shop-db');
      expect(row).toMatchObject({ condition, cause: cause && expect.stringMatching(cause) });
      return row!;
    }, soon);
  }

  async function followAdvice(cause: RegExp): Promise<void> {
    const { todo } = await until('unhealthy', cause);
    const status = await cluster.trellis(0, ['status']);
    expect(status.code).not.toBe(0);
    expect(output(status)).toMatch(cause);
    await run(/`(.+)` as root on h1/.exec(todo ?? '')![1]!);
    await until('running', null);
  }

  beforeAll(async () => {
    const text = `services:
  db:
    { image: 'demo/tools:1', command: 'httpd -f -h /www -p 80', init: true, restart: always, mem_limit: 32m, pids_limit: 20,
      volumes: ['data:/data'], tmpfs: [/scratch] }
volumes: { data: }`;
    cluster.bed.host(0).writeFile('/root/shop/compose.yaml', text);
    await cluster.json(0, ['apply', '-f', '/root/shop', '--wait', '--yes'], 90_000);
    const rows = await cluster.ask<InstanceRow[]>(0, 'service/ps', { service: 'shop-db' });
    id = rows[0]!.containerId;
    firstRun = await inspect('{{.State.StartedAt}}');
  }, 120_000);

  it('resumes after `docker pause`', async () => {
    await run(`docker pause ${id}`);
    await eventually(async () => (await inspect('{{.State.Status}}')).trim() === 'running', soon);
    await until('running', null);
  });

  it('fails `status` while its main process is stopped', async () => {
    await run(`docker exec ${id} sh -c 'kill -STOP $(cat /proc/1/task/1/children)'`);
    await followAdvice(/its main process is stopped/);
  });

  it('fails `status` while its cgroup is frozen', async () => {
    await run(`for dir in $(find /sys/fs/cgroup -type d -name '*${id}*'); do
      if [ -e "$dir/freezer.state" ]; then echo FROZEN >"$dir/freezer.state"; fi
      if [ -e "$dir/cgroup.freeze" ] && [ -e "$dir/pids.max" ]; then echo 1 >"$dir/cgroup.freeze"; fi
    done`);
    await followAdvice(/frozen its cgroup/);
  });

  it('only warns when the OOM killer ends a child process', async () => {
    await run(`docker exec ${id} sh -c 'x=0123456789; while :; do x=$x$x; done'; [ $? = 137 ]`);
    const { todo } = await until('running', /killed one of its processes \(out of memory\)/);
    expect(todo).toContain('mem_limit');
  });

  it('is unhealthy at its limit of processes', async () => {
    await run(
      `docker exec -d ${id} sh -c '(while :; do sleep 600 & done); sleep 600 & exec sleep 600'`,
    );
    await until('unhealthy', /at its limit of 20/);
  });

  it('is unhealthy when a file system becomes read-only', async () => {
    const pid = (await inspect('{{.State.Pid}}')).trim();
    await run(`nsenter -t ${pid} -m -p mount -o remount,ro /scratch`);
    await until('unhealthy', /at \/scratch has become read-only/);
  });

  it('has never been restarted', async () => {
    expect(await inspect('{{.State.StartedAt}}')).toBe(firstRun);
  });
});

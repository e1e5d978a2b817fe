/** Tests that the stored log outlives its host and harms nothing, on three hosts. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';
import { storedLines } from '../testbed/stored-log.ts';

const options = { timeout: 240_000 };
const soon = { withinMs: 90_000, everyMs: 500 };
const logDir = '/var/lib/trellis/plugins/logs';
const count = `#!/bin/sh
trap 'echo "$1 $((i + 1)) last"; exit' TERM
while :; do i=$((i + 1)); echo "$1 $i $PASSWORD"; sleep 0.05; done\n`;
/** The engine rotates the counter's log about every five seconds. */
const desired = (version: string): string => `apiVersion: trellis/v1
services:
  counter: { role: app, image: 'demo/count:1', command: [/bin/count, ${version}], logSize: 8Ki, logFiles: 30, env: { PASSWORD: '{{secret.password}}' } }
  single: { role: app, image: 'demo/count:1', exclusive: true }
`;

let cluster: TestCluster;
const host = (index: number) => cluster.bed.host(index);
const containerOf = (service: string): string =>
  `$(docker ps -qf label=trellis.service=${service})`;
const inSingle = (script: string) =>
  host(2).mustExec(`docker exec ${containerOf('single')} sh -c '(${script}) >/proc/1/fd/1'`, {
    timeoutMs: 90_000,
  });

async function lastPrinted(): Promise<number> {
  return Number(
    (await host(2).mustExec(`docker logs -n 1 ${containerOf('counter')}`)).split(' ')[1],
  );
}

async function expectCounted(version: string, atLeast: number): Promise<void> {
  const lines = await storedLines(cluster, { service: 'counter', grep: `${version} ` }, atLeast);
  expect(lines.map(({ text }) => Number(text.split(' ')[1]))).toEqual(lines.map((_, i) => i + 1));
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [[], [], ['app']] });
  await makeImage(host(0), 'demo/count:1', { files: { '/bin/count': count } });
  await host(0).mustExec('printf correct-horse | trellis secret put password');
  await cluster.waitVoters(3);
  await cluster.mustApply(0, desired('one'));
}, 400_000);

afterAll(() => cluster?.destroy());

test(
  'every line is stored once through rotations, a killed daemon and an update',
  options,
  async () => {
    await expectCounted('one', 120);
    await cluster.signalDaemon(2, 'KILL');
    await cluster.startDaemon(2);
    await cluster.waitReady(3);
    await cluster.mustApply(0, desired('two'));
    await storedLines(cluster, { service: 'counter', grep: 'last' });
    await expectCounted('one', 120);
    await expectCounted('two', 10);
    expect(await storedLines(cluster, { service: 'counter', level: 'warn' }, 0)).toEqual([]);
    const { stdout } = await cluster.trellis(0, ['logs', '--grep', 'TWO 1 ']);
    expect(stdout).toMatch(/^[\d-]+ [\d:]+Z h3 [0-9a-f]{6} counter-0 {2}two 1 \*\*\*\n$/);
    for (const index of [0, 1, 2]) {
      await eventually(() => host(index).mustExec(`grep -rlF 'two 1 ***' ${logDir}`), soon);
      expect((await host(index).exec(`grep -r correct-horse ${logDir}`)).code).toBe(1);
    }
  },
);

test('--follow prints each new line once', options, async () => {
  const output = await host(0).mustExec('trellis logs counter --stored -f -n 1 | head -60');
  const seen = [...output.matchAll(/two (\d+)/g)].map(([, number]) => Number(number));
  expect(seen).toEqual(Array.from({ length: 60 }, (_, index) => seen[0]! + index));
});

test(
  'a flood and a full disk move no lease, make no host suspect, and cost other services no line',
  options,
  async () => {
    const [holders, startMs] = [await cluster.holders('service single'), Date.now()];
    expect(holders).toHaveLength(1);
    await inSingle('timeout 10 yes flooding the log; echo; echo the end');
    await storedLines(cluster, { service: 'single', grep: 'the end' });
    await storedLines(cluster, { service: 'single', grep: '[gap] skipped' });

    await host(2).mustExec(`mount -t tmpfs -o size=1m full ${logDir}`);
    await inSingle('echo while the disk is full');
    const alerts = async () => JSON.stringify(await cluster.ask(0, 'alert/ls'));
    await eventually(
      async () => (await alerts()).includes('cannot write the stored log: the disk is full'),
      soon,
    );
    await host(2).mustExec(`umount ${logDir}`);
    await storedLines(cluster, { service: 'single', grep: 'while the disk is full' });
    await expectCounted('two', await lastPrinted());
    expect(await cluster.holders('service single')).toEqual(holders);
    const events = await storedLines(cluster, { source: 'event', sinceMs: Date.now() - startMs });
    expect(events.filter(({ text }) => /is (suspect|dead)/.test(text))).toEqual([]);
  },
);

test(
  'without its copies a host runs and stops containers, and they catch up before it dies',
  options,
  async () => {
    await cluster.login(2);
    await cluster.bed.switch.partition([[0, 1], [2]]);
    await eventually(
      async () => (await cluster.hosts(0)).some(({ state }) => state === 'dead'),
      soon,
    );
    const printed = await lastPrinted();
    const copied = await storedLines(cluster, { service: 'counter', grep: 'two ' });
    expect(copied.length).toBeLessThan(printed);
    await cluster.json(2, ['service', 'stop', 'counter', '--yes']);
    await eventually(
      async () => (await host(2).mustExec(`echo ${containerOf('counter')}`)).trim() === '',
      soon,
    );
    await cluster.bed.switch.healAll();
    await eventually(() => host(1).mustExec(`grep -rlE 'two [0-9]+ last' ${logDir}`), soon);

    await host(2).powerCut();
    await expectCounted('two', printed + 1);
    const dead = await cluster.trellis(0, ['logs', '--host', 'h3', '--grep', 'daemon.ready']);
    expect(dead).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('trellis  daemon.ready'),
    });
    expect(dead.stderr).toMatch(/h3 is not responding; showing the copy on h[12].*, which ends at/);
    await eventually(() => cluster.json(0, ['host', 'remove', 'h3', '--yes']), soon);
    await storedLines(cluster, { host: 'h3', source: 'counter-0' }, printed);
    await expectCounted('one', 120);
  },
);

test(
  'logs=memory leaves no log on the disk, and leaving the cluster none in memory',
  options,
  async () => {
    const before = await storedLines(cluster, { host: 'h2', grep: 'daemon.ready' });
    await cluster.json(0, ['host', 'set', 'h2', 'logs=memory']);
    await eventually(() => !host(1).exists(logDir), soon);
    await eventually(() => host(1).mustExec('grep -rl booted /run/trellis/logs'), soon);
    expect(await storedLines(cluster, { grep: 'daemon.ready' })).toContainEqual(before[0]);
    await cluster.json(1, ['leave', '--yes']);
    expect(
      await host(1).mustExec('find /run/trellis /var/lib/trellis -path "*/logs/*.jsonl*"'),
    ).toBe('');
  },
);

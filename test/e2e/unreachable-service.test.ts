/** Tests a container that runs and is healthy, but listens on the wrong address or port. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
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

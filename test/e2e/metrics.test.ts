/** Scrapes a cluster with Prometheus, and reads the history of a host that has lost power. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sum } from '../../daemon/answers/usage.ts';
import type { HostLoadAnswer } from '../../daemon/answers/load.ts';
import { eventually } from '../await.ts';
import { prometheusPrograms } from '../testbed/cached-files.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const options = { timeout: 300_000 };
let cluster: TestCluster;
let bin: string;

const sh = (script: string) =>
  cluster.bed.host(0).mustExec(`set -e; cd /root; PATH=${bin}:$PATH; ${script}`);

async function query(expression: string): Promise<number[]> {
  const { data } = JSON.parse(
    await sh(`curl -fsS 127.0.0.1:9090/api/v1/query --data-urlencode 'query=${expression}'`),
  );
  return data.result.map(({ value }: { value: string[] }) => Number(value[1]));
}

/** A daemon writes its unfinished records when it stops. */
async function restart(index: number): Promise<void> {
  await cluster.signalDaemon(index, 'TERM');
  await cluster.startDaemon(index);
}

beforeAll(async () => {
  bin = await prometheusPrograms();
  cluster = await TestCluster.create({ hosts: 3, roles: [[], [], ['web']] });
  await makeImage(cluster.bed.host(0), 'idle:1');
  await cluster.mustApply(
    0,
    `apiVersion: trellis/v1\nservices: { shop: { role: web, image: 'idle:1' } }\n`,
  );
  await sh(`{ echo 'global: { scrape_interval: 3s }'; trellis display add prometheus --metrics; } >prometheus.yml
    trellis info --json | jq -r .caPem >trellis-ca.pem; promtool check config prometheus.yml`);
  await cluster.bed
    .host(0)
    .spawn([
      `${bin}/prometheus`,
      '--config.file=/root/prometheus.yml',
      '--storage.tsdb.path=/root/data',
      '--web.listen-address=127.0.0.1:9090',
    ]);
}, 600_000);

afterAll(() => cluster?.destroy());

test(
  'one scraped host supplies every query of the Grafana dashboard, for all hosts',
  options,
  async () => {
    const { panels } = JSON.parse(await sh('trellis metrics dashboard'));
    expect(panels).toHaveLength(12);
    for (const { expr } of panels.flatMap(({ targets }: { targets: unknown }) => targets)) {
      const what = expr.replaceAll('$cluster', 'testbed').replaceAll('$env', 'prod');
      await eventually(
        async () => (await query(what)).length >= (what.startsWith('max by (host)') ? 3 : 1),
        { withinMs: 150_000, everyMs: 1_000, what },
      );
    }
    expect(await query('trellis_service_up')).toEqual([1]);
  },
);

test('the metrics pass promtool, and their token opens nothing else', options, async () => {
  const curl = `curl -sS --cacert trellis-ca.pem -H "authorization: Bearer $(grep -o 'trellis_metrics_[^ ]*' prometheus.yml)" https://${cluster.bed.host(0).ip}:8443`;
  await sh(`${curl}/metrics -f -o metrics.txt; promtool check metrics <metrics.txt`);
  expect(await sh(`${curl}/api/v1/cluster/live --json {} -m 10`)).toContain('LOGIN_REQUIRED');
});

test(
  'a host that has lost power keeps its usage, and it and its service count as down',
  options,
  async () => {
    await restart(2);
    await cluster.waitAsDesired(0);
    await eventually(
      async () =>
        (await query('min_over_time(trellis_host_up{host="h3"}[10s])'))[0] === 1 &&
        (await sh('trellis host load h3 --since 1h')).includes('cores'),
      { withinMs: 60_000 },
    );
    await cluster.bed.host(2).powerCut();
    await eventually(
      async () => (await query('max_over_time(trellis_host_up{host="h3"}[20s])'))[0] === 0,
      { withinMs: 90_000, everyMs: 1_000 },
    );
    expect(await query('trellis_finding{id="daemon-down:h3"}')).toEqual([1]);
    expect(await query('trellis_service_up')).toEqual([0]);
    await restart(1);
    await eventually(async () => (await cluster.hosts(0))[1]!.state === 'ready', {
      withinMs: 60_000,
    });
    for (const object of ['host load h3', 'service load shop']) {
      expect(await sh(`trellis ${object} --since 1h`)).toMatch(/^up .*x.*down for/ms);
      const { history } = await cluster.json<HostLoadAnswer>(0, [
        ...object.split(' '),
        '--since',
        '30d',
      ]);
      expect(history!.unread).toEqual([]);
      expect(history!.usage.map(({ name }) => name)).toEqual(
        expect.arrayContaining(['cores', 'memoryBytes', 'networkIn']),
      );
      expect(sum(history!.upMs)).toBeGreaterThan(10_000);
      expect(sum(history!.downMs)).toBeGreaterThan(9_000);
    }
  },
);

/**
 * Tests the main scenario on three hosts with real container engines: apply, self-healing, adopting containers,
 * failover and recovery.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { webImage } from '../testbed/image.ts';
import { requestLoop } from '../testbed/request-loop.ts';

const timings: Record<string, number> = {};
let cluster: TestCluster;

const desired = `
apiVersion: trellis/v1
roles:
  web: {}
services:
  site:
    role: web
    image: demo/site:1
    count: { perHost: { min: 1, max: 1 } }
    ports: [ { name: http, container: 80, host: 8080 } ]
  api:
    role: web
    image: demo/site:1
    count: { perRole: { min: 2, max: 4 } }
    ports: [ { name: http, container: 80 } ]
    health: { http: { port: http, path: / }, interval: 1s, timeout: 1s, retries: 2, startPeriod: 5s }
`;

/** A service that is recreated whenever the address of the service it depends on changes. */
const follower = `  follower:
    role: web
    image: demo/site:1
    count: { perRole: { min: 1, max: 1 } }
    env: { AT: '{{services.api.address}}' }
    dependsOn: [ { service: api, onChange: restart } ]
`;

beforeAll(async () => {
  const start = performance.now();
  cluster = await TestCluster.create({ hosts: 3, roles: [['web'], ['web'], ['web']] });
  timings['cluster of three'] = Math.round(performance.now() - start);
}, 180_000);

afterAll(async () => {
  await cluster?.destroy();
  console.log('three hosts, ms:', timings);
});

const running = async (from: number, service: string) =>
  (await cluster.ps(from, service)).filter(
    (row) => row.state === 'running' && (row.health === 'none' || row.health === 'healthy'),
  );

/** Returns the IDs of the service's containers on a host. */
const idsOf = (index: number, service: string): Promise<string> =>
  cluster.bed
    .host(index)
    .mustExec(`docker ps -q --no-trunc --filter label=trellis.service=${service} | sort`);

/**
 * Expects a container on every host to reach a URL with a plain service name and port, as an application would
 * hard-code them.
 */
async function expectPlainName(url: string): Promise<void> {
  const ask = (container: string): string[] => ['docker', 'exec', container, 'wget', '-qO-', url];
  for (const [index, host] of cluster.bed.hosts.entries()) {
    const [site = ''] = (await idsOf(index, 'site')).split('\n');
    await eventually(async () => (await host.exec(ask(site))).stdout === 'site\n', {
      withinMs: 20_000,
      everyMs: 250,
      what: `${url} in a container on ${host.name}`,
    });
  }
}

describe('three hosts', { timeout: 180_000 }, () => {
  it('agree on the list of members', async () => {
    for (const index of [0, 1, 2]) {
      expect((await cluster.hosts(index)).map((row) => [row.name, row.state, row.roles])).toEqual([
        ['h1', 'ready', ['web']],
        ['h2', 'ready', ['web']],
        ['h3', 'ready', ['web']],
      ]);
    }
  });

  it('run services applied on any host, from an image that only one host has', async () => {
    await webImage(cluster.bed.host(1), 'demo/site:1', 'site');
    await cluster.login(1);
    const start = performance.now();
    await cluster.mustApply(1, desired);
    timings['apply --wait'] = Math.round(performance.now() - start);
    // The host that ran the command has waited for the result, but other hosts may lag slightly.
    for (const index of [0, 1, 2]) {
      await eventually(
        async () => {
          const hosts = (await running(index, 'site')).map((row) => row.host);
          expect(hosts.toSorted()).toEqual(['h1', 'h2', 'h3']);
          expect(await running(index, 'api')).toHaveLength(2);
          const status = await cluster.trellis(index, ['status', '--json']);
          expect(status.code, status.stdout).toBe(0);
          return true;
        },
        { withinMs: 15_000, everyMs: 250, what: `h${index + 1} sees all instances` },
      );
    }
  });

  it('all reach a service by its name and cluster port', async () => {
    const details = await cluster.json<{ address: string; ports: { number: number }[] }>(0, [
      'service',
      'show',
      'api',
    ]);
    for (const index of [0, 1, 2]) {
      const url = `http://${details.address}:${details.ports[0]?.number}/`;
      await eventually(
        async () =>
          (await cluster.bed.host(index).mustExec(`curl -fsS --max-time 5 ${url}`)).includes(
            'site',
          ),
        { withinMs: 20_000, everyMs: 250, what: `h${index + 1} reaches the service` },
      );
    }
  });

  it('let every container reach a service by its plain name and container port', async () => {
    await expectPlainName('http://api/');
  });

  it('restart a killed container, and leave containers not managed by Trellis alone', async () => {
    const host = cluster.bed.host(0);
    await host.mustExec(
      `docker run -d --name trellis-lookalike $(docker images -q | head -1) sleep 1000`,
    );
    const [name] = (await cluster.containers(0)).filter((one) => one.includes('-site-'));
    const before = await host.mustExec(`docker inspect -f '{{.State.StartedAt}}' ${name}`);
    await host.mustExec(`docker kill ${name}`);
    await eventually(
      async () => {
        const now = await host.mustExec(
          `docker inspect -f '{{.State.Running}} {{.State.StartedAt}}' ${name}`,
        );
        return now.startsWith('true') && !now.includes(before.trim());
      },
      { withinMs: 30_000, everyMs: 200 },
    );
    expect(await cluster.containers(0)).toContain('trellis-lookalike');
  });

  it('do nothing when nothing has changed', async () => {
    const before = await Promise.all(
      [0, 1, 2].map((index) => cluster.bed.host(index).mustExec('docker ps -q --no-trunc | sort')),
    );
    const again = await cluster.apply(1, desired);
    expect(again.code, again.stderr).toBe(0);
    expect(again.data).toMatchObject({ changed: 0 });
    const after = await Promise.all(
      [0, 1, 2].map((index) => cluster.bed.host(index).mustExec('docker ps -q --no-trunc | sort')),
    );
    expect(after).toEqual(before);
  });

  it('adopt running containers after all daemons were stopped', async () => {
    const ids = () =>
      Promise.all(
        [0, 1, 2].map((index) =>
          cluster.bed
            .host(index)
            .mustExec(`docker ps --no-trunc --format '{{.ID}} {{.Names}}' | sort`),
        ),
      );
    const started = () =>
      Promise.all(
        [0, 1, 2].map((index) =>
          cluster.bed
            .host(index)
            .mustExec(`docker inspect -f '{{.State.StartedAt}}' $(docker ps -q) | sort`),
        ),
      );
    const before = [await ids(), await started()];
    const details = await cluster.json<{ address: string; ports: { number: number }[] }>(0, [
      'service',
      'show',
      'api',
    ]);
    for (const index of [0, 1, 2]) await cluster.signalDaemon(index, 'TERM');
    await cluster.bed
      .host(2)
      .mustExec(`curl -fsS --max-time 5 http://${details.address}:${details.ports[0]?.number}/`);
    await expectPlainName('http://api/');
    for (const index of [0, 1, 2]) await cluster.startDaemon(index);
    await cluster.waitReady(3);
    await eventually(async () => (await cluster.trellis(0, ['status'])).code === 0, {
      withinMs: 30_000,
      everyMs: 200,
    });
    expect([await ids(), await started()]).toEqual(before);
  });

  it('fail over the services of a host that loses power, and move them back when it returns', async () => {
    const placed = (await running(0, 'api')).map((row) => row.host);
    const victim = placed.includes('h3') ? 2 : placed.includes('h2') ? 1 : 0;
    const observer = [0, 1, 2].find((index) => index !== victim) ?? 0;
    const details = await cluster.json<{ address: string; ports: { number: number }[] }>(observer, [
      'service',
      'show',
      'api',
    ]);
    const loop = await requestLoop(cluster.bed.host(observer), {
      url: `http://${details.address}:${details.ports[0]?.number}/`,
      everyMs: 50,
      timeoutMs: 1_000,
    });
    const survivors = [0, 1, 2].filter((index) => index !== victim);
    const startedAt = () =>
      Promise.all(
        survivors.map((index) =>
          cluster.bed
            .host(index)
            .mustExec(`docker inspect -f '{{.Name}} {{.State.StartedAt}}' $(docker ps -q) | sort`),
        ),
      );
    const untouched = await startedAt();
    const start = performance.now();
    await cluster.bed.host(victim).powerCut();
    await eventually(
      async () =>
        (await running(observer, 'api')).filter((row) => row.host !== `h${victim + 1}`).length ===
        2,
      { withinMs: 60_000, everyMs: 100 },
    );
    timings['failover'] = Math.round(performance.now() - start);
    const successor = survivors.find((index) => !placed.includes(`h${index + 1}`)) ?? 0;
    const taken = await idsOf(successor, 'api');
    await cluster.signalDaemon(successor, 'TERM');
    await cluster.startDaemon(successor);
    await cluster.waitReady(2, survivors);
    await eventually(async () => (await running(successor, 'api')).length === 2, {
      withinMs: 30_000,
      everyMs: 100,
      what: 'the new host reports its instances after a daemon restart',
    });
    expect(await idsOf(successor, 'api')).toBe(taken);
    await cluster.bed.host(victim).boot();
    await cluster.bed.host(victim).startEngine();
    await cluster.startDaemon(victim);
    await cluster.waitReady(3);
    await eventually(
      async () => {
        const rows = await running(observer, 'api');
        expect(rows.map((row) => row.host).toSorted()).toEqual(placed.toSorted());
        return true;
      },
      { withinMs: 60_000, everyMs: 250 },
    );
    // The replacement container has been removed again, and nothing else was restarted.
    await eventually(async () => JSON.stringify(await startedAt()) === JSON.stringify(untouched), {
      withinMs: 30_000,
      everyMs: 250,
    });
    const result = await loop.stop();
    timings['failed requests'] = result.failed;
    timings['longest gap'] = Math.round(result.longestGapMs);
    expect(result.ok).toBeGreaterThan(100);
  });

  it("do not restart a service that uses another service's address when daemons restart", async () => {
    await cluster.login(0);
    await cluster.mustApply(0, `${desired}${follower}`);
    const hosts = [0, 1, 2];
    const all = () => Promise.all(hosts.map((index) => idsOf(index, 'follower')));
    const before = await all();
    expect(before.join('')).not.toBe('');
    // Only one host runs this service, and its port is declared only by its image.
    await expectPlainName('http://follower:80/');
    for (const index of hosts) await cluster.signalDaemon(index, 'TERM');
    for (const index of hosts) await cluster.startDaemon(index);
    await cluster.waitReady(3);
    await eventually(async () => (await cluster.trellis(0, ['status'])).code === 0, {
      withinMs: 30_000,
      everyMs: 200,
    });
    expect(await all()).toEqual(before);
  });

  it('remove everything that Trellis created, and nothing else, from a host that leaves', async () => {
    await cluster.json(2, ['leave', '--yes']);
    expect(await cluster.containers(2)).toEqual([]);
    await eventually(
      async () => (await cluster.hosts(0)).filter((row) => row.state === 'ready').length === 2,
      { withinMs: 20_000 },
    );
    expect((await cluster.bed.host(2).exec('iptables-save | grep -i trellis')).stdout).toBe('');
    expect((await cluster.bed.host(2).exec('grep -i trellis /etc/hosts')).stdout).toBe('');
  });
});

/** Runs the guide "Run your own load balancer" with Debian's nginx. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { GuideShell } from '../testbed/guide-shell.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { webImage } from '../testbed/image.ts';
import { nginxImage } from '../testbed/nginx-image.ts';

let cluster: TestCluster;

const onHost = (script: string): Promise<string> => cluster.bed.host(0).mustExec(script);

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 2,
    roles: [['web'], ['web']],
    daemonEnv: relaxedTimeouts,
  });
  const host = cluster.bed.host(0);
  await webImage(host, 'demo/shop:1', 'shop');
  await nginxImage(host, 'nginx:1.27');
}, 600_000);

afterAll(() => cluster?.destroy());

/** Waits until `count` instances respond, each at the first attempt and through its own upstream entry. */
async function balancesOver(count: number): Promise<void> {
  const script = `curl -fsS -m 5 -w '%header{upstream};' 'http://${cluster.bed.host(0).ip}/hostname?[1-8]'`;
  await eventually(
    async () => {
      const responses = new Set((await onHost(script)).match(/[^;]+/g));
      expect([...responses]).toEqual(
        Array.from({ length: count }, () => expect.stringMatching(/\n[\d.]+:8080$/)),
      );
      return true;
    },
    { withinMs: 90_000, everyMs: 500, what: `nginx balances over ${count} instances` },
  );
}

test(
  'nginx follows the instances of a service without a restart',
  { timeout: 400_000 },
  async () => {
    const guide = new GuideShell('own-load-balancer', cluster.bed.host(0));
    guide.values['listen 80;'] = 'listen 80; add_header upstream $upstream_addr;';
    guide.save('proxy.yaml', guide.block('apiVersion'));
    await guide.through('apply');
    await balancesOver(1);
    const startedAt = (): Promise<string> =>
      onHost(
        'docker inspect -f {{.State.StartedAt}} $(docker ps -q --filter label=trellis.service=proxy)',
      );
    const before = await startedAt();
    await guide.through('scale shop 2');
    await balancesOver(2);
    await guide.type('trellis service scale shop 1');
    await balancesOver(1);
    expect(await startedAt()).toBe(before);
  },
);

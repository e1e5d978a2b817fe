/**
 * Starts containers with Docker alone, without Trellis or Swarm. This gives the lower bound for starting containers on
 * a custom network.
 */
import { performance } from 'node:perf_hooks';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { ask } from './daemons.ts';
import { engineSocket, image, untilRunning } from './engine-api.ts';

const network = 'bench-alone';

/**
 * Starts `count` containers at once, spread evenly over the hosts. Returns the seconds until all are running, and then
 * removes them.
 */
export async function startByEngines(hosts: readonly LocalHost[], count: number): Promise<number> {
  for (const host of hosts) await host.mustExec(['docker', 'network', 'create', network]);
  const start = performance.now();
  await Promise.all(
    Array.from({ length: count }, (_, n) => startOne(hosts[n % hosts.length] as LocalHost, n)),
  );
  await untilRunning(hosts, `/${network}-`, count, 300_000);
  const seconds = (performance.now() - start) / 1_000;
  for (const host of hosts)
    await host.mustExec(
      `docker ps -aq --filter name=${network} | xargs -r docker rm -f && docker network rm ${network}`,
      { timeoutMs: 60_000 },
    );
  return seconds;
}

async function startOne(host: LocalHost, n: number): Promise<void> {
  const socket = engineSocket(host);
  const body = { Image: image, HostConfig: { NetworkMode: network } };
  const made = await ask(socket, `/containers/create?name=${network}-${n}`, { body });
  if (made.status !== 201) throw new Error(`create: ${made.status} ${made.text.slice(0, 200)}`);
  const { Id } = JSON.parse(made.text) as { Id: string };
  const started = await ask(socket, `/containers/${Id}/start`, { method: 'POST' });
  if (started.status !== 204)
    throw new Error(`start: ${started.status} ${started.text.slice(0, 200)}`);
}

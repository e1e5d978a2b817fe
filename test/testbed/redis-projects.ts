/** Compose projects with a Redis that has no password, and the ways in which a container could try to reach one. */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { NameRow } from '../../daemon/answers/service.ts';
import type { TestCluster } from './cluster.ts';
import { makeImage } from './image.ts';

/** Prints each HOST:PORT among its arguments at which a Redis answers. */
const probe = `#!/bin/sh
for target; do
  { [ "$(timeout 3 redis-cli -h "\${target%:*}" -p "\${target#*:}" ping 2>&1)" != PONG ] || echo "$target"; } &
done
wait
`;

export function redisImage(host: LocalHost): Promise<string> {
  return makeImage(host, 'demo/redis:1', {
    programs: ['/usr/bin/redis-server', '/usr/bin/redis-cli'],
    files: { '/bin/probe': probe },
    changes: ['EXPOSE 6379'],
  });
}

export const redis = {
  image: 'demo/redis:1',
  command: 'redis-server --protected-mode no --dir /data',
  volumes: ['data:/data'],
  restart: 'always',
};

export const client = { image: 'demo/redis:1', restart: 'always' };

export async function deploy(cluster: TestCluster, name: string, compose: object): Promise<void> {
  const file = `/root/${name}/compose.yaml`;
  cluster.bed.host(0).writeFile(file, JSON.stringify({ volumes: { data: {} }, ...compose }));
  await cluster.json(0, ['apply', '-f', file, '--role', 'main', '--wait', '--watch', '0s']);
}

export interface Container {
  readonly host: LocalHost;
  readonly id: string;
  readonly addresses: readonly string[];
}

/** Lists the running containers of a service, on all hosts that are on. */
export async function containersOf(cluster: TestCluster, service: string): Promise<Container[]> {
  const format = '{{.Id}}{{range .NetworkSettings.Networks}} {{.IPAddress}}{{end}}';
  const onHost = async (host: LocalHost): Promise<Container[]> => {
    const text = await host.mustExec(
      `docker ps -qf label=trellis.service=${service} | xargs -r docker inspect -f '${format}'`,
    );
    return (text.match(/.+/g) ?? []).map((line) => {
      const [id = '', ...addresses] = line.split(' ');
      return { host, id, addresses };
    });
  };
  return (await Promise.all(cluster.bed.hosts.filter(({ isOn }) => isOn).map(onHost))).flat();
}

/** Returns the targets that every client of a Redis can use, and those that depend on where the two run. */
export async function targetsOf(cluster: TestCluster, service: string, through = 0) {
  const rows = await cluster.ask<NameRow[]>(through, 'names/show');
  const { name, address, ownAddress, number } = rows.find((row) => row.service === service)!;
  const hosts = cluster.bed.hosts.flatMap((host) => [host.ip, `${host.name}.host.prod.internal`]);
  const containers = (await containersOf(cluster, service)).flatMap(({ addresses }) => addresses);
  return {
    stable: [`${service}:6379`, `${ownAddress}:6379`, `${name}:${number}`, `${address}:${number}`],
    others: [...hosts.map((one) => `${one}:${number}`), ...containers.map((one) => `${one}:6379`)],
  };
}

/** Returns the sorted targets at which a container reaches a Redis. */
export async function reached(
  { host, id }: Container,
  targets: readonly string[],
): Promise<string[]> {
  const text = await host.mustExec(['docker', 'exec', id, 'probe', ...targets]);
  return (text.match(/.+/g) ?? []).toSorted();
}

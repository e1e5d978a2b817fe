/**
 * The products that `site-update` compares Trellis with, on two separate hosts: Docker Swarm with host-mode ports, and
 * Caddy reloaded by a script.
 */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { updateDefaults } from '../../crdt/kinds/update.ts';
import { eventually, measureFor } from '../await.ts';
import { siteImage } from '../testbed/site-image.ts';
import { copyImages, untilRunning } from './engine-api.ts';
import { imageOf, isInstalled, type SiteCluster } from './site-cluster.ts';
import { Swarm } from './swarm.ts';

export const domain = 'shop.test';

export interface Contender {
  readonly name: string;
  readonly url: string;
  /** The hosts that clients connect to. */
  readonly at: readonly LocalHost[];
  /** Replaces whatever was running with this many instances of version 1, and resolves when they respond. */
  readonly begin: (instances: number) => Promise<void>;
  /** Updates to another version, and resolves when no instance of the previous version is left. */
  readonly update: (instances: number, version: string) => Promise<void>;
}

export interface Peers extends AsyncDisposable {
  readonly contenders: readonly Contender[];
  /** A description of the setup, for the row's note. */
  readonly words: string;
}

type Pair = readonly [LocalHost, LocalHost];

const soon = { withinMs: 60_000, everyMs: 100 };
const checkedImageOf = (version: string): string => `${imageOf(version)}-checked`;

export async function startPeers({ cluster }: SiteCluster): Promise<Peers> {
  const grow = () => cluster.bed.grow({ engine: true, hasTrellis: false });
  const hosts: Pair = [await grow(), await grow()];
  for (const version of ['1', '2']) {
    await siteImage(hosts[0], imageOf(version), { version });
    await siteImage(hosts[0], checkedImageOf(version), { version, isChecked: true });
    await copyImages(hosts, [imageOf(version), checkedImageOf(version)]);
  }
  const hasCaddy = await isInstalled(hosts[0], 'caddy');
  const words = [
    "the kernel has no IPVS, so Swarm publishes a port on each host and clients try the other host if one refuses; its image has a health check, and the new container starts first if a host's port is free",
    hasCaddy
      ? "Caddy's script starts the new containers, reloads when they respond, and stops the old ones after the same drain period as Trellis"
      : 'caddy is not installed',
  ].join('; ');
  return {
    contenders: [await swarmContender(hosts), ...(hasCaddy ? [await caddyContender(hosts)] : [])],
    words,
    [Symbol.asyncDispose]: async () => {
      for (const host of hosts) await host.powerCut();
    },
  };
}

async function swarmContender(hosts: Pair): Promise<Contender> {
  const [service, port] = ['swarmed', 8_080];
  const swarm = await Swarm.form(hosts);
  const untilServing = async (instances: number): Promise<void> => {
    const states = `docker service ps --filter desired-state=running --format '{{.CurrentState}}' ${service}`;
    const count = async () => (await hosts[0].mustExec(states)).split('Running').length - 1;
    await eventually(async () => (await count()) === instances, { ...soon, everyMs: 500 });
    await untilRunning(hosts, `/${service}.`, instances, soon.withinMs);
  };
  return {
    name: 'docker swarm',
    url: `http://${domain}:${port}/`,
    at: hosts,
    begin: async (replicas) => {
      await swarm.removeAll();
      const order = replicas < hosts.length ? 'start-first' : 'stop-first';
      const settings = { image: checkedImageOf('1'), stopGraceMs: updateDefaults.drainMs };
      await swarm.createService(service, { ...settings, port, replicas, order });
      await untilServing(replicas);
    },
    update: async (instances, version) => {
      await swarm.update(service, checkedImageOf(version));
      await swarm.untilUpdated(service);
      await untilServing(instances);
    },
  };
}

/** Returns a Caddyfile with the admin API on loopback and automatic HTTPS turned off. */
function caddyfile(upstreams: readonly string[]): string {
  const proxy = `reverse_proxy ${upstreams.join(' ')} {\n lb_policy round_robin\n lb_try_duration 5s\n }`;
  return `{\n auto_https off\n admin 127.0.0.1:2019\n}\n:80 {\n ${upstreams.length === 0 ? 'respond 503' : proxy}\n}\n`;
}

async function caddyContender(hosts: Pair): Promise<Contender> {
  const [front, back] = hosts;
  const config = '--config /run/Caddyfile --adapter caddyfile';
  front.writeFile('/run/Caddyfile', caddyfile([]));
  await front.spawn(`caddy run ${config}`, { label: 'caddy' });
  await eventually(() => front.mustExec('curl -sf http://127.0.0.1:2019/config/'), soon);
  let port = 9_000;
  const replace = async (instances: number, version: string, drainMs: number): Promise<void> => {
    const used = [back, front].slice(0, instances);
    const previousPort = port++;
    const upstreams = used.map(({ ip }) => `${ip}:${port}`);
    for (const host of used)
      await host.mustExec(`docker run -d --name behind-${port} -p ${port}:80 ${imageOf(version)}`);
    for (const upstream of upstreams)
      await eventually(() => front.mustExec(`curl -sf -m 2 http://${upstream}/`), soon);
    front.writeFile('/run/Caddyfile', caddyfile(upstreams));
    await front.mustExec(`caddy reload ${config}`, { timeoutMs: soon.withinMs });
    await measureFor(drainMs);
    for (const host of hosts)
      await host.mustExec(
        `docker ps -q --filter name=behind-${previousPort} | xargs -r docker stop`,
      );
  };
  return {
    name: 'caddy',
    url: `http://${domain}/`,
    at: [front],
    begin: (instances) => replace(instances, '1', 0),
    update: (instances, version) => replace(instances, version, updateDefaults.drainMs),
  };
}

/**
 * The cluster that all site benchmarks share: a load balancer, two hosts for services, and an external machine that
 * sends requests.
 */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { siteImage } from '../testbed/site-image.ts';
import { SiteLoad, type SiteLoadOptions } from '../testbed/site-load.ts';
import type { BenchContext } from './context.ts';
import { BundleCluster } from './daemons.ts';

const hostCount = 3;
const source = ['--source', 'bench'];

/** No registry listens at this address, so Docker uses its local image. */
export const imageOf = (version: string): string => `localhost:1/visited:${version}`;

/** Returns a service definition in YAML. The load balancer uses the same health check. */
export function serviceOf(role: 'lb' | 'web', count: number, version = '1'): string {
  return `{ role: ${role}, image: "${imageOf(version)}", count: ${count}, ports: [ { name: http, container: 80 } ], health: { http: /, interval: 1s } }`;
}

export async function isInstalled(host: LocalHost, program: string): Promise<boolean> {
  return (await host.exec(`command -v ${program}`)).code === 0;
}

/** Throws unless the program is installed. Its Debian package must have the same name. */
export async function mustHave(host: LocalHost, program: string): Promise<void> {
  if (!(await isInstalled(host, program)))
    throw new Error(`${program} is not installed; run \`apt-get install ${program}\``);
}

export class SiteCluster {
  readonly cluster: BundleCluster;
  readonly outside: ExternalMachine;
  readonly members: readonly LocalHost[];
  readonly balancer: LocalHost;
  readonly web: readonly LocalHost[];

  private constructor(cluster: BundleCluster, outside: ExternalMachine) {
    this.cluster = cluster;
    this.outside = outside;
    this.members = cluster.bed.hosts.slice(0, hostCount);
    this.balancer = cluster.bed.host(0);
    this.web = this.members.slice(1);
  }

  static async make(context: BenchContext): Promise<SiteCluster> {
    const options = { hosts: hostCount, engines: true, ownBundles: false, roles: ['member'] };
    const cluster = await BundleCluster.make(context, options);
    try {
      const first = cluster.bed.host(0);
      for (const program of ['haproxy', 'pebble']) await mustHave(first, program);
      for (const { index, name } of cluster.bed.hosts)
        await cluster.json(0, ['role', 'add', index === 0 ? 'lb' : 'web', '--host', name]);
      for (const version of ['1', '2']) {
        await siteImage(first, imageOf(version), { version });
        await cluster.json(0, ['image', 'push', imageOf(version)]);
      }
      await cluster.waitVoters(hostCount);
      const outside = await ExternalMachine.beside(cluster);
      // One machine simulates many clients, and would otherwise run out of ports.
      await outside.host.mustExec('echo 1 > /proc/sys/net/ipv4/tcp_tw_reuse');
      return new SiteCluster(cluster, outside);
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
  }

  /** Applies the objects, replacing whatever was applied before. */
  apply(objects: string, flags: readonly string[] = ['--wait']): Promise<void> {
    const text = `apiVersion: trellis/v1\n${objects}\n`;
    return this.cluster.mustApply(0, text, [...source, '--prune', '--yes', ...flags]);
  }

  /** Starts clients that connect through the load balancer, unless `at` names other hosts. */
  visitors(options: Omit<SiteLoadOptions, 'at'> & Partial<SiteLoadOptions>): Promise<SiteLoad> {
    return SiteLoad.from(this.outside.host, { at: [this.balancer], ...options });
  }

  /** Kills the daemons on these hosts. Their guard processes keep running. */
  async killDaemons(hosts: readonly LocalHost[]): Promise<void> {
    const daemons = hosts.map(({ index }) => this.cluster.daemon(index));
    await Promise.all(daemons.map((daemon) => daemon.signal('KILL').then(() => daemon.exited)));
  }
}

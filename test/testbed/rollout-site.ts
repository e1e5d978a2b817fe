/** A service with ten instances on three hosts, for testing rollouts while every host sends requests to it. */
import Docker from 'dockerode';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { EnvDetails } from '../../daemon/answers/env.ts';
import type { InstanceRow, ServiceDetails } from '../../daemon/answers/service.ts';
import { eventually } from '../await.ts';
import { TestCluster } from './cluster.ts';
import { siteImage, type ServerBehavior } from './site-image.ts';
import { underLoad, type UnderLoad } from './under-load.ts';

export const instances = 10;
const service = 'site';
const count = 4;
const role = 'web';
/** Only guards against hangs. A busy machine may take a long time to replace ten containers. */
const rolloutTimeoutMs = 600_000;

export interface ApplyOptions {
  readonly version: string;
  /** The value of an environment variable, which lets a test change the service without changing its image. */
  readonly word?: string;
  /** The `update.healthTimeout` of the service. Defaults to 2m, as in Trellis itself. */
  readonly healthTimeout?: string;
  /** The host on which `apply` runs. Defaults to the first. */
  readonly from?: number;
}

export class RolloutSite {
  readonly cluster: TestCluster;
  #url = '';

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  /** Creates four hosts with the service ready at version 1. The host that coordinates rollouts runs no instance. */
  static async create(): Promise<RolloutSite> {
    return RolloutSite.on(await TestCluster.create({ hosts: count }));
  }

  static async on(cluster: TestCluster): Promise<RolloutSite> {
    const site = new RolloutSite(cluster);
    try {
      await cluster.waitVoters(3);
      for (const { index } of cluster.bed.hosts.slice(1)) await cluster.login(index);
      for (const version of ['1', '2', '3']) await site.image(version);
      await cluster.mustApply(0, `apiVersion: trellis/v1\nroles: { ${role}: {} }\n`);
      const driver = await site.driver();
      for (const { name, index } of cluster.bed.hosts)
        if (index !== driver) await cluster.json(0, ['role', 'add', role, '--host', name]);
      await site.apply({ version: '1' });
      await site.untilAll('1');
      const { address, ports } = await cluster.ask<ServiceDetails>(0, 'service/show', { service });
      site.#url = `http://${address}:${ports[0]?.number}/`;
      return site;
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
  }

  /** Builds `demo/site:<version>` on the first host. */
  async image(version: string, conduct?: ServerBehavior): Promise<void> {
    const conductOption = conduct === undefined ? {} : { conduct };
    await siteImage(this.cluster.bed.host(0), `demo/${service}:${version}`, {
      version,
      ...conductOption,
    });
  }

  /** Returns the index of the host that holds the planner lease, and therefore coordinates rollouts. */
  async driver(from = 0): Promise<number> {
    const { bed } = this.cluster;
    return eventually(
      async () => {
        const { planner } = await this.cluster.ask<EnvDetails>(from, 'env/show');
        const found = bed.hosts.findIndex(({ name }) => name === planner?.host);
        return found === -1 ? null : found;
      },
      { withinMs: 60_000, everyMs: 100, what: 'a host holds the lease of the planner' },
    );
  }

  /** Applies a new version of the service, without waiting for the rollout. */
  async apply({
    version,
    word = 'a',
    healthTimeout = '2m',
    from = 0,
  }: ApplyOptions): Promise<void> {
    const yaml = `apiVersion: trellis/v1
services:
  ${service}:
    role: ${role}
    image: demo/${service}:${version}
    count: ${instances}
    env: { WORD: ${word} }
    ports: [ { name: http, container: 80 } ]
    health: { http: /, interval: 1s }
    update: { healthTimeout: ${healthTimeout} }
`;
    await this.cluster.mustApply(from, yaml, []);
  }

  /** Runs `act` while all hosts except `without` send requests to the service. */
  async during(
    act: () => Promise<unknown>,
    { without }: { readonly without?: number } = {},
  ): Promise<UnderLoad> {
    const hosts = this.cluster.bed.hosts.filter(({ index }) => index !== without);
    return underLoad(hosts, { part: `-${service}-`, url: this.#url }, act);
  }

  /** Returns the start time of each of the service's running containers on these hosts, by container ID. */
  async serving(indexes?: readonly number[]): Promise<Readonly<Record<string, string>>> {
    const containers = await this.#containers(indexes);
    const details = await Promise.all(containers.map((container) => container.inspect()));
    return Object.fromEntries(details.map(({ Id, State }) => [Id, State.StartedAt]));
  }

  /**
   * Uses the Docker API directly. This is polled, and `docker ps` on four hosts would use more CPU time than the
   * rollout.
   */
  async #containers(indexes: readonly number[] = [0, 1, 2, 3]): Promise<Docker.Container[]> {
    const hosts = indexes.map((index) => this.cluster.bed.host(index));
    const of = async (host: LocalHost): Promise<Docker.Container[]> => {
      const docker = new Docker({ socketPath: `${host.rootPath}/run/docker.sock` });
      const found = await docker.listContainers({
        filters: { label: [`trellis.service=${service}`] },
      });
      return found.map(({ Id }) => docker.getContainer(Id));
    };
    return (await Promise.all(hosts.filter(({ isOn }) => isOn).map(of))).flat();
  }

  /**
   * Waits until at least `count` new containers are running on these hosts. If `count` covers all instances, also waits
   * until the old containers are gone.
   */
  async untilReplaced(
    before: Readonly<Record<string, string>>,
    count = instances,
    indexes?: readonly number[],
  ): Promise<void> {
    await eventually(
      async () => {
        const ids = (await this.#containers(indexes)).map(({ id }) => id);
        const fresh = ids.filter((id) => !(id in before)).length;
        if (fresh >= count && (count < instances || ids.length === instances)) return true;
        throw new Error(`${fresh} of ${ids.length} containers are new`);
      },
      { withinMs: rolloutTimeoutMs, everyMs: 250, what: `${count} new containers` },
    );
  }

  /** Waits until the host `from` reports that all instances run this version and that there are no others. */
  async untilAll(version: string, from = 0): Promise<readonly InstanceRow[]> {
    return eventually(
      async () => {
        const rows = await this.cluster.ps(from, service);
        const matching = rows.filter(
          ({ condition, image }) => condition === 'running' && image.endsWith(`:${version}`),
        );
        if (matching.length === instances && rows.length === instances) return rows;
        throw new Error(
          JSON.stringify(rows.map((row) => [row.instance, row.host, row.condition, row.image])),
        );
      },
      { withinMs: rolloutTimeoutMs, everyMs: 250, what: `ten instances as version ${version}` },
    );
  }
}

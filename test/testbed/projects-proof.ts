/**
 * Checks that public Compose projects run on a cluster as their files specify. All projects start on the first host.
 *
 *   const projects = await PublicProjects.bring(cluster, ['umami']);
 *   await projects.apply('umami');
 *   await projects.cutOff(['umami']);
 */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import Docker from 'dockerode';
import { expect } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { InstanceRow } from '../../daemon/answers/service.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { differences, type ComposeService } from './compose-comparison.ts';
import type { TestCluster } from './cluster.ts';
import { areReplicasCurrent } from './replicas.ts';
import { dockerCompose } from './docker-compose.ts';
import {
  copyProjects,
  projectLocation,
  prepareEngine,
  type ProjectName,
} from './public-projects.ts';

const applyMsMax = 240_000;
const worksMsMax = 120_000;

export class PublicProjects {
  readonly #cluster: TestCluster;

  private constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  /** Puts the projects' files and images on the first host, as a user who starts there would. */
  static async bring(cluster: TestCluster, names: readonly ProjectName[]): Promise<PublicProjects> {
    await Promise.all(cluster.bed.hosts.map((host) => prepareEngine(host, names)));
    await copyProjects(cluster.bed.host(0), names);
    return new PublicProjects(cluster);
  }

  /** Applies the project and returns the command's output. */
  async apply(name: ProjectName): Promise<string> {
    const { cd, flags } = projectLocation(name);
    const { code, stdout, stderr } = await this.#cluster.bed
      .host(0)
      .exec(`${cd} && trellis apply ${flags} --wait`, { timeoutMs: applyMsMax });
    expect(code, stdout + stderr).toBe(0);
    return stdout + stderr;
  }

  async takeAway(name: ProjectName): Promise<void> {
    await this.#cluster.json(0, ['down', name, '--yes']);
  }

  /** Returns the index of the single host that runs the whole project, as reported by the host `from`. */
  async runsOn(name: ProjectName, from = 0): Promise<number> {
    const rows = (await this.#cluster.ps(from)).filter((row) => belongsTo(name, row));
    const hosts = [...new Set(rows.map(({ host }) => host))];
    expect(hosts, JSON.stringify(rows)).toHaveLength(1);
    return this.#cluster.bed.hosts.findIndex((host) => host.name === hosts[0]);
  }

  /**
   * Waits until every container of the project on the host has either found all its dependencies or finished
   * successfully.
   */
  async work(name: ProjectName, at: number): Promise<void> {
    const check = async (): Promise<boolean> => {
      const containers = await containersOf(this.#cluster.bed.host(at), name);
      const lines = await Promise.all(containers.map(containerProblem));
      const wrong = lines.filter((line) => line !== '');
      if (wrong.length > 0) throw new Error(wrong.join('\n'));
      return containers.length > 0;
    };
    await eventually(check, { withinMs: worksMsMax, everyMs: 500, what: `${name} works` });
  }

  /**
   * Lists containers that differ from what Docker Compose would create, and ports that do not respond as the file
   * specifies.
   */
  async differences(name: ProjectName): Promise<string[]> {
    const at = await this.runsOn(name);
    await this.work(name, at);
    const host = this.#cluster.bed.host(at);
    const services = await this.#composeConfig(name);
    const containers = await containersOf(host, name);
    const found: string[] = [];
    for (const [service, wanted] of Object.entries(services)) {
      const label = `${name}-${service.toLowerCase().replaceAll(/[._]/g, '-')}`;
      const container = containers.find(({ labels }) => labels['trellis.service'] === label);
      if (container === undefined) found.push(`${service} has no container`);
      else {
        const given = { ...(await container.inspect()), root: host.rootPath };
        found.push(...differences(wanted, given).map((line) => `${service}: ${line}`));
      }
    }
    return [...found, ...(await this.#closedPorts(services, at))];
  }

  /**
   * Gathers these projects on one host and disconnects it once their replicas are up to date. Each project must continue
   * on another host with its data.
   */
  async cutOff(names: readonly ProjectName[]): Promise<void> {
    const { bed } = this.#cluster;
    const before = await this.runsOn(names[0] as ProjectName);
    const starts = new Map<ProjectName, ReturnType<typeof startsOf>>();
    for (const name of names) {
      if ((await this.runsOn(name)) !== before)
        await this.#cluster.json(0, ['project', 'move', name, bed.host(before).name, '--yes']);
      await eventually(async () => (await this.runsOn(name)) === before, { withinMs: worksMsMax });
      await this.work(name, before);
      starts.set(name, startsOf(bed.host(before), name));
    }
    await this.#waitForReplicas(names, performance.now());
    await bed.switch.cut(before);
    const from = (before + 1) % bed.hosts.length;
    const isElsewhere = async (name: ProjectName): Promise<number> => {
      const at = await this.runsOn(name, from);
      expect(at).not.toBe(before);
      return at;
    };
    for (const name of names) {
      const what = `${name} runs elsewhere`;
      const at = await eventually(() => isElsewhere(name).then((index) => ({ index })), {
        withinMs: worksMsMax,
        everyMs: 500,
        what,
      });
      await this.work(name, at.index);
      const after = startsOf(bed.host(at.index), name);
      for (const [file, lines] of starts.get(name) ?? []) {
        expect(after.get(file)?.slice(0, lines.length), `${name} ${file}`).toEqual(lines);
        expect(after.get(file)?.length, `${name} ${file}`).toBeGreaterThan(lines.length);
      }
    }
  }

  async #composeConfig(name: ProjectName): Promise<Readonly<Record<string, ComposeService>>> {
    const { cd, flags } = projectLocation(name);
    const text = await this.#cluster.bed
      .host(0)
      .mustExec(`${cd} && ${await dockerCompose()} ${flags} config --format json`);
    return (JSON.parse(text) as { services: Record<string, ComposeService> }).services;
  }

  /**
   * Lists published ports that behave incorrectly. A port must respond on every host, except that a loopback port must
   * respond only on the project's host.
   */
  async #closedPorts(
    services: Readonly<Record<string, ComposeService>>,
    at: number,
  ): Promise<string[]> {
    const { bed } = this.#cluster;
    const other = bed.host((at + 1) % bed.hosts.length);
    const ports = Object.values(services).flatMap((service) => service.ports ?? []);
    const isLoopback = (port: (typeof ports)[number]): boolean => port.host_ip === '127.0.0.1';
    const closed = async (host: LocalHost, of: typeof ports): Promise<string[]> => {
      if (of.length === 0) return [];
      const numbers = of.map(({ published: number }) => number).join(' ');
      const ask = 'curl -fs -m 5 -o /dev/null http://127.0.0.1:$port/cgi-bin/login';
      const output = await host.mustExec(`for port in ${numbers}; do ${ask} || echo $port; done`);
      return output.split('\n').filter((line) => line !== '');
    };
    const wrong = [
      ...(await closed(bed.host(at), ports.filter(isLoopback))),
      ...(await closed(
        other,
        ports.filter((port) => !isLoopback(port)),
      )),
    ];
    const own = ports.filter(isLoopback);
    const open = own.length - (await closed(other, own)).length;
    return [
      ...wrong.map((port) => `port ${port} does not answer`),
      ...(open === 0 ? [] : [`${open} ports of loopback answer on ${other.name}`]),
    ];
  }

  async #waitForReplicas(names: readonly ProjectName[], writtenMs: number): Promise<void> {
    const check = async (): Promise<boolean> => {
      const askedMs = performance.now();
      const rows = await this.#cluster.ask<StorageRow[]>(0, 'storage/ls');
      return names.every((project) =>
        areReplicasCurrent(
          rows.find(({ name }) => name === project),
          { count: 2, writtenMs, askedMs },
        ),
      );
    };
    await eventually(check, { withinMs: 120_000, everyMs: 250, what: 'their data is copied' });
  }
}

function belongsTo(project: ProjectName, { service, state }: InstanceRow): boolean {
  return service.startsWith(`${project}-`) && ['running', 'done', 'starting'].includes(state);
}

interface Container {
  readonly labels: Readonly<Record<string, string>>;
  readonly name: string;
  readonly state: string;
  readonly handle: Docker.Container;
  inspect(): Promise<{ container: Docker.ContainerInspectInfo; image: Docker.ImageInspectInfo }>;
}

async function containersOf(host: LocalHost, project: ProjectName): Promise<Container[]> {
  const docker = new Docker({ socketPath: `${host.rootPath}/run/docker.sock` });
  const all = await docker.listContainers({ all: true, filters: { label: ['trellis.service'] } });
  return all
    .filter(({ Labels }) => Labels['trellis.service']?.startsWith(`${project}-`))
    .map(({ Id, Labels, Names, State }) => {
      const handle = docker.getContainer(Id);
      return {
        labels: Labels,
        name: Names[0] ?? Id,
        state: State,
        handle,
        inspect: async () => {
          const container = await handle.inspect();
          return { container, image: await docker.getImage(container.Image).inspect() };
        },
      };
    });
}

/** Returns '' if the container is working or has finished successfully, and otherwise its state and last log line. */
async function containerProblem({ name, state, handle }: Container): Promise<string> {
  if (state === 'exited') {
    const { State } = await handle.inspect();
    if (State.ExitCode === 0) return '';
  }
  const log = await handle.logs({ stdout: true, stderr: true, tail: 1 });
  const line = log.toString('utf8').slice(8).trim();
  return state === 'running' && line.endsWith(' works') ? '' : `${name} ${state}: ${line}`;
}

/** Returns the lines that the project's containers logged at each start, keyed by file in the project's storage. */
function startsOf(host: LocalHost, project: ProjectName): Map<string, string[]> {
  const storage = `${host.rootPath}/srv/trellis/${project}`;
  const files = readdirSync(storage, { recursive: true, encoding: 'utf8' });
  const noted = files.filter((file) => path.basename(file) === 'starts');
  return new Map(
    noted.map((file) => [file, readFileSync(path.join(storage, file), 'utf8').trim().split('\n')]),
  );
}

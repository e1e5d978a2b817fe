/** The explorer's view of test hosts, which run the real daemon, guard, Docker and btrfs. */
import { spawn, type ChildProcess } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import type {
  ExecOptions,
  HostProcess,
  LocalHost,
} from '../../bootstrap/local-cluster/local-host.ts';
import { label } from '../../plugins/docker/labels.ts';
import { eventually, measureFor } from '../await.ts';
import {
  brokenPluginPath,
  commandMsMax,
  membershipPath,
  socketPath,
  type Cluster,
  type CommandResult,
  type ContainerState,
  type Disk,
  type Reply,
} from '../explorer/cluster.ts';
import { dataPath, image, logName, portOf, type Project } from '../explorer/projects.ts';
import { hostCountOf, type Setup } from '../explorer/setup.ts';
import type { HostAction } from '../explorer/steps.ts';
import { installCompose } from '../testbed/docker-compose.ts';
import { startForge, type Forge } from '../testbed/forge.ts';
import { makeImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';
import type { LanRequest, LanResponse } from './lan-client.ts';

/** Gives the data and the daemon's state a small disk, which a step can fill. */
const mountDisk = `set -e
  disk=/var/lib/docker/explorer.img
  [ -e $disk ] || mkfs.ext4 -q -m0 $disk 8G
  mount --mkdir -o loop $disk /mnt/disk
  for dir in /srv /var/lib/trellis; do
    mkdir -p $dir /mnt/disk$dir
    mount --bind /mnt/disk$dir $dir
  done
  hostname >/etc/hostname`;
const fillDisk = `fallocate -l 8G /srv/filler
  dd if=/dev/zero of=/srv/filler bs=4k oflag=append conv=notrunc 2>&1 | grep 'No space left'`;

/** The database. A reply is complete only if it ends with the name of the host. */
const writer = `#!/bin/sh
[ -z "$QUERY_STRING" ] || { echo "$QUERY_STRING" >>${dataPath}/${logName} && sync ${dataPath}/${logName}; }
printf 'Content-Type: text/plain\\r\\n\\r\\n'
[ ! -e ${dataPath}/${logName} ] || cat ${dataPath}/${logName} || exit
echo "host $(cat /host)"
`;
const serve = 'httpd -f -p 80 -h /www & trap exit TERM; wait';
/** Forwards the registry's address in the name of the image to the host that its argument names. */
const registryProxy = `net.createServer((client) => {
  stream.pipeline(client, net.connect(5000, process.argv[1]), client, () => client.destroy());
}).listen(5000, '127.0.0.1')`;
const patiently = { withinMs: 120_000, everyMs: 200 };

export class RealCluster implements Cluster {
  readonly canJump = false;
  readonly #bed: Testbed;
  readonly #client: ChildProcess;
  readonly #requests = new Map<number, (body: string | null) => void>();
  /** The daemons that are expected to run. */
  readonly #daemons = new Map<LocalHost, HostProcess>();
  /** What each host had on its disk when it last lost power. A btrfs image cannot be read until it is mounted again. */
  readonly #lastDisks = new Map<LocalHost, Disk>();
  readonly #installed = new Set<LocalHost>();
  readonly #full = new Set<LocalHost>();
  readonly #crashes: string[] = [];
  readonly #setup: Setup;
  /** The machine with the registry. A partition leaves it with the hosts that are not isolated. */
  #forge: Forge | null = null;
  #imageBuilds = 0;
  #nextRequest = 0;

  private constructor(bed: Testbed, setup: Setup) {
    this.#setup = setup;
    this.#bed = bed;
    const command = [process.execPath, join(import.meta.dirname, 'lan-client.ts')];
    this.#client = spawn('nsenter', ['-t', String(bed.switch.pid), '-n', '--', ...command], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    this.#client.on('message', ({ id, body }: LanResponse) => {
      this.#requests.get(id)?.(body);
      this.#requests.delete(id);
    });
  }

  static async create(setup: Setup): Promise<RealCluster> {
    await import('../testbed/use-build.ts');
    return new RealCluster(
      await Testbed.create({ hosts: hostCountOf(setup), engines: false }),
      setup,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#daemons.clear();
    this.#client.kill();
    await this.#bed.destroy();
  }

  saveLogs(directory: string): void {
    for (const { dir, name } of this.#bed.hosts)
      cpSync(join(dir, 'logs'), join(directory, name), { recursive: true });
  }

  nowMs(): number {
    return performance.now();
  }

  wait(delayMs: number): Promise<void> {
    return measureFor(delayMs);
  }

  async trellis(
    name: string,
    args: readonly string[],
    input = '',
    token?: string,
  ): Promise<CommandResult> {
    const env = token === undefined ? {} : { TRELLIS_TOKEN: token };
    return await this.#exec(name, ['trellis', ...args], { input, env });
  }

  call(name: string, operation: string, params: object, token?: string): Promise<CommandResult> {
    const curl = ['curl', '-sS', '--fail-with-body', '--unix-socket', socketPath];
    const login = token === undefined ? [] : ['--oauth2-bearer', token];
    const url = `http://trellis/api/v1/${operation}`;
    return this.#exec(name, [...curl, ...login, '--json', JSON.stringify(params), url]);
  }

  shell(name: string, script: string): Promise<CommandResult> {
    return this.#exec(name, ['sh', '-c', script]);
  }

  async publishImage(): Promise<void> {
    this.#forge ??= await startForge(this.#bed);
    const { host, registry } = this.#forge;
    const reference = image.replace(/^[^/]+/, registry);
    await host.startEngine();
    await makeWriter(host, reference, ++this.#imageBuilds);
    await host.mustExec(['docker', 'push', reference]);
  }

  async pullImage(name: string): Promise<void> {
    await this.#host(name).mustExec(['docker', 'pull', image]);
  }

  async containers(name: string): Promise<readonly ContainerState[]> {
    const format = `{{.Id}} {{.Name}} {{index .Config.Labels "${label.service}"}} {{.Image}} {{.State.Running}} {{.State.StartedAt}}`;
    // The inspection fails for a container that was removed meanwhile, but still prints the others.
    const { stdout } = await this.shell(
      name,
      `docker ps -aq --filter label=${label.service} | xargs -r docker inspect --format '${format}'`,
    );
    return [...stdout.matchAll(/^(\S+) (\S+) (\S+) (\S+) (\S+) (\S+)$/gm)].map(
      ([, id = '', name = '', service = '', imageId = '', running, startedAt = '']) => ({
        id,
        name,
        service,
        imageId,
        isRunning: running === 'true',
        startedAt,
      }),
    );
  }

  async #exec(
    name: string,
    command: readonly string[],
    options: ExecOptions = {},
  ): Promise<CommandResult> {
    const host = this.#host(name);
    if (!host.isOn) return { code: 137, stdout: '', stderr: `${name} is off` };
    return await host.exec(command, { ...options, timeoutMs: commandMsMax });
  }

  writeFile(name: string, path: string, text: string): void {
    this.#host(name).writeFile(path, text, 0o600);
  }

  async act(name: string, action: HostAction): Promise<void> {
    const host = this.#host(name);
    switch (action) {
      case 'power on':
        return await this.#powerOn(host);
      case 'power off':
        this.#lastDisks.set(host, await this.readDisk(name));
        this.#daemons.delete(host);
        return await host.powerCut();
      case 'start daemon':
        return await this.#startDaemon(host);
      case 'stop daemon':
        return await this.#stopDaemon(host, 'TERM');
      case 'kill daemon':
        return await this.#stopDaemon(host, 'KILL');
      case 'fill disk':
        this.#full.add(host);
        await host.mustExec(fillDisk);
        return;
      case 'free disk':
        this.#full.delete(host);
        await host.mustExec('rm /srv/filler');
        return;
      case 'break storage plugin':
        await host.mustExec(`rm -rf ${brokenPluginPath}; touch ${brokenPluginPath}`);
        return;
      case 'repair storage plugin':
        await host.mustExec(`rm -f ${brokenPluginPath}`);
        return;
      case 'docker network prune':
        await host.mustExec('docker network prune -f');
        return;
      case 'docker system prune':
        // Without a registry, no host could get the image back.
        await host.mustExec(
          `docker system prune -f --volumes ${this.#forge === null ? '' : '--all'}`,
        );
        return;
      case 'docker restart':
        await host.stopEngine();
        return await host.startEngine();
    }
  }

  async isolate(names: readonly string[]): Promise<void> {
    const groups = Map.groupBy(this.#bed.hosts, ({ name }) => names.includes(name));
    const indexes = [...groups.values()].map((hosts) => hosts.map(({ index }) => index));
    await this.#bed.switch.partition(indexes);
  }

  jump(): void {
    throw new Error('test hosts share the clock of this machine');
  }

  async request(name: string, project: Project, write: string | null): Promise<Reply | null> {
    const url = `http://${this.#host(name).ip}:${portOf(project)}/cgi-bin/write?${write ?? ''}`;
    const id = this.#nextRequest++;
    const body = await new Promise<string | null>((resolve) => {
      this.#requests.set(id, resolve);
      this.#client.send({ id, url } satisfies LanRequest);
    });
    const host = /^host (h\d+)\n$/m.exec(body ?? '')?.[1];
    return body === null || host === undefined ? null : { host, writes: body.split('\n') };
  }

  async readDisk(name: string): Promise<Disk> {
    const host = this.#host(name);
    const last = this.#lastDisks.get(host) ?? { isMember: false, writes: [] };
    if (!host.isOn) return last;
    const { stdout } = await host.exec(
      `find /srv -type f -name ${logName} -exec cat {} + | sort -u
      [ ! -e ${membershipPath} ] || echo member
      grep -q btrfs /proc/mounts || echo unmounted
      echo complete`,
    );
    const lines = stdout.split('\n');
    // The host lost power meanwhile.
    if (!lines.includes('complete')) return this.#lastDisks.get(host) ?? last;
    const hidden = lines.includes('unmounted') ? last.writes : [];
    const writes = lines.filter((line) => !['member', 'unmounted', 'complete', ''].includes(line));
    return { isMember: lines.includes('member'), writes: [...writes, ...hidden] };
  }

  crashes(): readonly string[] {
    for (const host of this.#daemons.keys()) this.#notePluginError(host);
    return this.#crashes;
  }

  /** The daemon survives the bug of a plugin, but a test must not. */
  #notePluginError(host: LocalHost): void {
    const [entry] = /^.*\bplugin\.error\b.*$/m.exec(this.#daemons.get(host)?.log() ?? '') ?? [];
    if (entry !== undefined && !this.#full.has(host)) this.#crashes.push(`${host.name}: ${entry}`);
  }

  async #powerOn(host: LocalHost): Promise<void> {
    if (!host.isOn) await host.boot();
    await host.mustExec(mountDisk);
    await host.startEngine();
    if (this.#forge !== null)
      await host.spawn([process.execPath, '-e', registryProxy, this.#forge.host.ip], {
        label: 'registry-proxy',
      });
    if (!this.#installed.has(host)) {
      if (this.#forge === null) await makeWriter(host, image, 0);
      if (this.#setup.extras.includes('adopted')) await installCompose(host);
      this.#installed.add(host);
    }
    await this.#startDaemon(host);
  }

  async #startDaemon(host: LocalHost): Promise<void> {
    const daemon = await host.spawn(['trellis', 'daemon'], { label: 'trellis' });
    let hasExited = false;
    this.#daemons.set(host, daemon);
    void daemon.exited.then(() => {
      hasExited = true;
      if (this.#daemons.get(host) !== daemon || this.#full.has(host)) return;
      this.#crashes.push(`the daemon on ${host.name} exited: ${daemon.log().slice(-2_000)}`);
    });
    const health = `curl -fs --unix-socket ${socketPath} http://trellis/healthz`;
    await eventually(async () => hasExited || (await host.exec(health)).code === 0, {
      ...patiently,
      what: `the daemon on ${host.name}`,
    });
  }

  async #stopDaemon(host: LocalHost, signal: 'TERM' | 'KILL'): Promise<void> {
    const daemon = this.#daemons.get(host);
    if (daemon === undefined) return;
    this.#daemons.delete(host);
    // The daemon is a child of the `trellis` launcher, which cannot forward SIGKILL.
    await host.exec(['pkill', `-${signal}`, '--parent', String(daemon.pid)]);
    await daemon.exited;
  }

  #host(name: string): LocalHost {
    return this.#bed.host(Number(name.slice(1)) - 1);
  }
}

async function makeWriter(host: LocalHost, reference: string, build: number): Promise<void> {
  const files = { '/www/cgi-bin/write': writer, '/build': `build ${build}` };
  await makeImage(host, reference, { files, command: ['sh', '-c', serve] });
}

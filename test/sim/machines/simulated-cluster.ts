/** The explorer's view of simulated machines. */
import { hash } from 'node:crypto';
import { posix } from 'node:path';
import { label } from '../../../plugins/docker/labels.ts';
import { defaultPoolDirectory } from '../../../plugins/storage-api.ts';
import { deployerOf } from '../../../plugins/tokens/service.ts';
import {
  brokenPluginPath,
  commandMsMax,
  membershipPath,
  type Cluster,
  type CommandResult,
  type ContainerState,
  type Disk,
  type Reply,
} from '../../explorer/cluster.ts';
import { edits as allEdits, isEdit, markerOf, withMount, type Edit } from '../../explorer/edits.ts';
import { dataPath, image, logName, volumeImage, type Project } from '../../explorer/projects.ts';
import { rentedHost, type Extra } from '../../explorer/setup.ts';
import type { HostAction } from '../../explorer/steps.ts';
import { allowVolumes, contentOf } from './block/raid.ts';
import { Btrfs } from './btrfs/subvolume.ts';
import { variableOf } from './container-program.ts';
import { appendWrite } from './database.ts';
import type { FileSystem, Inode } from './file-system.ts';
import { Kernel } from './kernel.ts';
import { Machine } from './machine.ts';
import { apiContexts } from './modules/api.ts';
import { programs } from './programs.ts';
import { publishedDigest } from './registry.ts';
import { installRelease } from './releases.ts';
import { runCall, runCommand, startDaemon, stopProcess } from './trellis.ts';
import { revertSwitch, upgradeUnit } from './upgrade-script.ts';

const daemonStartMs = 50;
const guardRestartMs = 200;
const slowTimerStepMs = 500;

export class SimulatedCluster implements Cluster {
  readonly kernel: Kernel;
  readonly canJump = true;
  readonly #machines = new Map<string, Machine>();

  constructor(
    hostCount: number,
    print: ((line: string) => void) | null,
    extras: readonly Extra[] = [],
  ) {
    // The steps alone determine a run, so that a shrunk sequence needs no seed.
    this.kernel = new Kernel('machines', print);
    this.kernel.storesImages = extras.includes('sharing');
    if (extras.includes('level9')) this.kernel.initialLevel = 9;
    const machines = Array.from({ length: hostCount }, () => new Machine(this.kernel));
    if (extras.includes('provider')) machines.push(new Machine(this.kernel, rentedHost));
    for (const machine of machines) {
      for (const name of Object.keys(programs))
        machine.files.put(posix.resolve('/usr/bin', name), '');
      if (extras.includes('upgrade')) installRelease(machine);
      if (extras.includes('iscsi')) machine.onBoot.add(allowVolumes);
      this.#machines.set(machine.name, machine);
    }
  }

  /** A hash that differs between two runs if their events did. */
  get traceHash(): string {
    const { scheduler, random } = this.kernel;
    return hash('sha256', `${scheduler.steps} ${scheduler.nowMs} ${random.uint32()}`).slice(0, 16);
  }

  nowMs(): number {
    return this.kernel.nowMs;
  }

  wallMs(): number {
    return this.kernel.wallMs;
  }

  wait(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.kernel.scheduler.after(delayMs, resolve));
  }

  trellis(
    host: string,
    args: readonly string[],
    input = '',
    token?: string,
  ): Promise<CommandResult> {
    const env = token === undefined ? {} : { TRELLIS_TOKEN: token };
    return runCommand(this.#machine(host), args, { input, limitMs: commandMsMax, env });
  }

  call(host: string, operation: string, params: object, token?: string): Promise<CommandResult> {
    return runCall(this.#machine(host), operation, params, token);
  }

  async publishImage(edits: readonly Edit[] = []): Promise<void> {
    const { kernel } = this;
    kernel.imageBuilds++;
    kernel.imageEdits.set(publishedDigest(volumeImage, kernel), edits);
    kernel.imageEdits.set(
      publishedDigest(image, kernel),
      edits.filter((one) => one !== 'moved-volume'),
    );
  }

  pushCommit(files: Readonly<Record<string, string>>): void {
    this.kernel.commits.push(files);
  }

  async deployer(
    hosts: readonly string[],
  ): Promise<{ name: string; isAskingRegistry: boolean } | null> {
    const asked = hosts.map((host) => this.#machine(host)).find((one) => one.process('daemon'));
    await asked?.process('daemon')!.sleep(0);
    const node = asked && apiContexts.get(asked)?.node();
    const machine = this.#machines.get((node && deployerOf(node)?.name) ?? '');
    if (machine === undefined) return null;
    return { name: machine.name, isAskingRegistry: machine.process('curl') !== undefined };
  }

  writeFile(host: string, path: string, text: string): void {
    this.#machine(host).files.put(path, text);
  }

  async act(host: string, action: HostAction): Promise<void> {
    const machine = this.#machine(host);
    const { files } = machine;
    switch (action) {
      case 'power on':
        machine.boot();
        revertSwitch(machine, 'the host rebooted during the switch');
        return await this.act(host, 'start daemon');
      case 'power off':
        return machine.powerOff();
      case 'start daemon':
        startDaemon(machine);
        return await this.wait(daemonStartMs);
      case 'stop daemon':
        return await stopProcess(machine.process('daemon'), (delayMs) => this.wait(delayMs));
      case 'kill daemon':
        return machine.process('daemon')?.exit();
      case 'fill disk':
      case 'free disk':
        files.isFull = action === 'fill disk';
        return;
      case 'break storage plugin':
        files.remove(brokenPluginPath);
        return void files.put(brokenPluginPath, '');
      case 'repair storage plugin':
        return files.remove(brokenPluginPath);
      case 'docker network prune':
        return machine.engine.pruneNetworks();
      case 'docker system prune':
        return machine.engine.prune();
      case 'docker restart':
        return await machine.engine.restart((delayMs) => this.wait(delayMs));
    }
  }

  async isolate(hosts: readonly string[]): Promise<void> {
    this.kernel.isolated = new Set(hosts.map((host) => this.#machine(host)));
    this.kernel.connectivityChanged();
  }

  jump(byMs: number): void {
    this.kernel.wallOffsetMs += byMs;
  }

  slowDown(): void {
    this.kernel.timerStepMs = slowTimerStepMs;
  }

  async request(
    host: string,
    { name, features }: Project,
    write: string | null,
  ): Promise<Reply | null> {
    const machine = this.#machine(host);
    const { engine } = machine;
    // A real request would wait while the guard's restart keeps the database frozen.
    if (
      machine.process(upgradeUnit) !== undefined &&
      engine.executing().length < engine.containers.size
    )
      await this.wait(guardRestartMs);
    const container = engine
      .executing()
      // Forks and the copy that `storage clone` starts have the same variables, but no published port.
      .filter((one) => !one.name.includes(`${name}-scratch-`) && !one.name.includes('trellis-fork'))
      .find(({ options }) => variableOf(options, 'PROJECT') === name);
    if (container === undefined) return null;
    const log = appendWrite(machine, container.mounted, write);
    if (log === null) return null;
    const secret = container.mounted.get('/run/secrets/password')?.data.toString() ?? '';
    const marked = allEdits.filter((one) => variableOf(container.options, markerOf(one)) === 'yes');
    const source = container.mounts.find(({ Destination }) => Destination === dataPath)?.Source;
    const edits = withMount({ name, features }, marked, source ?? '');
    return {
      host,
      writes: log.split('\n'),
      edits: [...edits, ...container.imageEdits].filter(isEdit),
      ...(features.includes('secret') && { password: secret }),
    };
  }

  async pullImage(host: string): Promise<void> {
    this.#machine(host).engine.store!.pull(image);
  }

  async containers(host: string): Promise<readonly ContainerState[]> {
    return [...this.#machine(host).engine.containers.values()].map(
      ({ id, name, options, imageId, process, startedMs }) => ({
        id,
        name,
        service: options.Labels?.[label.service] ?? '',
        imageId,
        isRunning: process !== null,
        startedAt: new Date(startedMs).toISOString(),
      }),
    );
  }

  async readDisk(host: string): Promise<Disk> {
    const { files } = this.#machine(host);
    // The files of a mounted volume are volatile, because they are stored in the pools.
    const plain = [...files.below(files.get('/srv'))];
    const own = [...plain, ...plain.flatMap(([, inode]) => linkedInPool(files, inode))].flatMap(
      ([path, { data, isVolatile }]) => (isVolatile ? [] : { path, data }),
    );
    const copies = [...(files.find('/var/lib/trellis-pool/volumes')?.entries.values() ?? [])];
    const logs = [...own, ...copies.flatMap((one) => contentOf(one)?.entries ?? [])].filter(
      // A replaced file has a longer name. A snapshot that is still being received is not a copy yet.
      ({ path }) => path.includes(logName) && !path.includes('+partial/'),
    );
    return {
      isMember: files.find(membershipPath) !== null,
      hasNotes: files.below(files.get('/var/lib/docker')).some(([path]) => path.endsWith('/note')),
      writes: logs.flatMap(({ data }) => data.toString().split('\n')),
    };
  }

  crashes(): readonly string[] {
    return this.kernel.crashes;
  }

  #machine(host: string): Machine {
    const machine = this.#machines.get(host);
    if (machine === undefined) throw new Error(`there is no host ${host}`);
    return machine;
  }
}

/**
 * Returns the files that a link leads to in the btrfs pool, even while that is not mounted. Storage has links to its
 * subvolumes and to its quarantined data. No command can reach a subvolume without one, so that counts as lost.
 */
function linkedInPool(files: FileSystem, link: Inode): readonly (readonly [string, Inode])[] {
  const [target, mountPoint] = [
    link.kind === 'link' ? link.data.toString() : '',
    `${defaultPoolDirectory}/mnt/`,
  ];
  const pool = target.startsWith(mountPoint)
    ? files.find(`${defaultPoolDirectory}/pool.img`)
    : null;
  let directory = pool === null ? undefined : Btrfs.in(pool)?.top.root;
  for (const name of target.slice(mountPoint.length).split('/'))
    directory = directory?.entries.get(name);
  return directory === undefined ? [] : [...files.below(directory, `${target}/`)];
}

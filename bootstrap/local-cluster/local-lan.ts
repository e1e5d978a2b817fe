/**
 * A network of simulated hosts on one virtual switch. The hosts are recorded on disk so that a later process can remove
 * them.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { invalid, refuse, ClusterError } from '../../daemon/base/errors.ts';
import { LanSwitch, hostAddress } from './lan-switch.ts';
import { LocalHost } from './local-host.ts';
import { processId, type ProcessId } from './process-id.ts';
import {
  cgroupName,
  killRun,
  readRecord,
  removeRun,
  runsDir,
  writeRecord,
  type RunRecord,
} from './run-record.ts';
import { firstLine, startDetached, commandFailed } from './run-command.ts';

export interface LanOptions {
  /** The network's name, used for its directory and cgroups. It may contain letters, digits and dashes. */
  readonly name: string;
  readonly hosts: number;
  /** Whether to start a container engine on each host. */
  readonly engines: boolean;
  /** Whether the hosts are killed when this process exits. False for networks that outlive it (`trellis dev up`). */
  readonly diesWithParent: boolean;
  /** Whether the `trellis` command is installed on the hosts. See LocalHostOptions. */
  readonly hasTrellis: boolean;
  /** Whether to mount the network's `shared` directory at /srv/shared on every host. Defaults to false. */
  readonly hasSharedDisk?: boolean;
  /** An alternative root file system for the hosts. See LocalHostOptions. */
  readonly lower?: string;
  /** A LocalHost subclass to use for hosts that boot differently. */
  readonly hostClass?: typeof LocalHost;
  /** A LanSwitch subclass, such as one that simulates network faults. */
  readonly switchClass?: typeof LanSwitch;
}

export const hostsMax = 100;

export class LocalLan {
  readonly name: string;
  readonly dir: string;
  readonly hosts: LocalHost[] = [];
  readonly #owner: ProcessId | null;
  #switchProcess: ProcessId | null = null;
  #switch: LanSwitch | null = null;

  private constructor(name: string, owner: ProcessId | null) {
    this.name = name;
    this.dir = join(runsDir(), name);
    this.#owner = owner;
  }

  /** Creates the network and boots its hosts, which requires root. If any step fails, everything is removed again. */
  static async create(options: LanOptions): Promise<LocalLan> {
    checkOptions(options);
    const lan = new LocalLan(options.name, options.diesWithParent ? processId(process.pid) : null);
    if (readRecord(lan.dir) !== null)
      refuse(`a local network named ${options.name} already exists`, 'remove it first');
    mkdirSync(lan.dir, { recursive: true, mode: 0o755 });
    if (options.hasSharedDisk === true) mkdirSync(join(lan.dir, 'shared'));
    lan.#record();
    try {
      await lan.#startSwitch(options);
      for (let index = 0; index < options.hosts; index++) lan.#addHost(index, options);
      await Promise.all(
        lan.hosts.map(async (host) => {
          await host.boot();
          if (options.engines) await host.startEngine();
        }),
      );
      return lan;
    } catch (error) {
      await lan.destroy();
      throw error;
    }
  }

  /** Attaches to a network that another process created. Returns null if there is none with this name. */
  static open(name: string): LocalLan | null {
    const record = readRecord(join(runsDir(), name));
    if (record === null || record.switchPid === null) return null;
    const lan = new LocalLan(name, record.owner);
    lan.#switchProcess = processId(record.switchPid);
    lan.#switch = new LanSwitch(record.switchPid);
    for (const { index, ip, initPid } of record.hosts) {
      const host = lan.#addHost(index, { diesWithParent: false, hasTrellis: true });
      host.ip = ip;
      if (initPid !== null) host.adopt(initPid);
    }
    return lan;
  }

  get switch(): LanSwitch {
    if (this.#switch === null)
      throw new ClusterError('CONFLICT', {
        reason: 'the virtual network switch that connects the local hosts has been removed',
        todo: 'create the network again',
      });
    return this.#switch;
  }

  async grow(
    options: { readonly engine: boolean } & Partial<Pick<LanOptions, 'hasTrellis' | 'hostClass'>>,
  ): Promise<LocalHost> {
    let index = 0;
    while (this.hosts.some((one) => one.index === index)) index++;
    checkOptions({ name: this.name, hosts: index + 1 });
    const host = this.#addHost(index, {
      ...options,
      diesWithParent: this.#owner !== null,
      hasTrellis: options.hasTrellis ?? true,
    });
    await host.boot();
    if (options.engine) await host.startEngine();
    return host;
  }

  /** Kills one host and deletes its disk. */
  async remove(host: LocalHost): Promise<void> {
    await host.powerCut();
    this.hosts.splice(this.hosts.indexOf(host), 1);
    this.#record();
    rmSync(host.dir, { recursive: true, force: true });
  }

  /** Kills all hosts and removes their data. Safe to call more than once. */
  async destroy(): Promise<void> {
    await removeRun(this.#snapshot());
    this.#switch = null;
  }

  /** Kills the processes synchronously, for exit handlers that cannot wait. A later cleanup removes the files. */
  kill(): void {
    killRun(this.#snapshot());
  }

  #addHost(
    index: number,
    options: Pick<LanOptions, 'diesWithParent' | 'hasTrellis' | 'lower' | 'hostClass'>,
  ): LocalHost {
    const name = `h${index + 1}`;
    const host = new (options.hostClass ?? LocalHost)({
      ...options,
      index,
      name,
      ip: hostAddress(index),
      dir: join(this.dir, name),
      lanSwitch: this.switch,
      cgroup: cgroupName(this.dir, name),
      onProcesses: () => this.#record(),
    });
    this.hosts.push(host);
    return host;
  }

  async #startSwitch({ diesWithParent, switchClass = LanSwitch }: LanOptions): Promise<void> {
    const hold = ['unshare', '-n', 'sh', '-c', 'echo ready; exec sleep infinity'];
    const child = startDetached(hold, { diesWithParent, stderr: 'ignore' });
    if ((await firstLine(child)) !== 'ready')
      throw commandFailed('unshare -n', 'it exited immediately');
    this.#switchProcess = processId(child.pid as number);
    this.#switch = new switchClass(child.pid as number);
    this.#record();
    await this.#switch.setUp();
  }

  #snapshot(): RunRecord {
    return {
      v: 1,
      name: this.name,
      dir: this.dir,
      owner: this.#owner,
      processes: [this.#switchProcess, ...this.hosts.flatMap((host) => host.processes)].filter(
        (id) => id !== null,
      ),
      cgroups: this.hosts.flatMap((host) => host.cgroups),
      hosts: this.hosts.map(({ index, name, ip, initPid }) => ({ index, name, ip, initPid })),
      switchPid: this.#switchProcess?.pid ?? null,
    };
  }

  #record(): void {
    writeRecord(this.#snapshot());
  }
}

function checkOptions({ name, hosts }: Pick<LanOptions, 'name' | 'hosts'>): void {
  if (process.getuid?.() !== 0)
    throw invalid(
      'running hosts on this machine requires root, because each host needs its own namespaces',
    );
  if (!/^[a-z0-9][a-z0-9-]{0,23}$/.test(name))
    throw invalid(`${name} is not a valid name for a local network`);
  if (!Number.isInteger(hosts) || hosts < 1 || hosts > hostsMax)
    throw invalid(`the number of hosts must be from 1 to ${hostsMax}`);
}

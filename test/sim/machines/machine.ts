/** A simulated Linux machine with a disk, a container engine and a network address. */
import { bootIdFile } from '../../../crdt/facts/boot-id.ts';
import { defaultPoolDirectory } from '../../../plugins/storage-api.ts';
import { ContainerEngine, volumesDir } from './container-engine.ts';
import { FileSystem } from './file-system.ts';
import type { Kernel, SimProcess } from './kernel.ts';
import { Mounts } from './mounts.ts';
import type { SimServer } from './socket.ts';

export const cgroupRoot = '/sys/fs/cgroup';

const volatileDirectories = ['/run', '/proc', '/sys', '/tmp', '/dev/md'];
/** A routing table with the default gateway 10.0.0.254. */
const routes = 'Iface\neth0 00000000 FE00000A 0003 0 0 0 00000000 0 0 0\n';

export class Machine {
  readonly kernel: Kernel;
  readonly index: number;
  readonly name: string;
  readonly address: string;
  readonly files: FileSystem;
  readonly mounts: Mounts;
  readonly engine: ContainerEngine;
  readonly processes = new Map<number, SimProcess>();
  /** The listening sockets, by port or path. */
  readonly listeners = new Map<string, SimServer>();
  /** Creates further files at every boot. */
  readonly onBoot = new Set<(machine: Machine) => void>();
  /** The error with which the last daemon exited. */
  daemonFailure: string | null = null;
  isOn = false;
  bootId = '';
  #bootedMs = 0;

  constructor(kernel: Kernel, name?: string) {
    this.kernel = kernel;
    this.index = kernel.machines.push(this) - 1;
    this.name = name ?? `h${this.index + 1}`;
    this.address = `10.0.0.${this.index + 1}`;
    this.files = new FileSystem(() => kernel.wallMs);
    this.mounts = new Mounts(this.files);
    this.engine = new ContainerEngine(this);
    for (const path of ['/srv', '/root', '/var/lib/docker']) this.files.makeDirectories(path);
    this.files.put('/etc/hostname', `${this.name}\n`);
    this.files.put('/dev/loop-control', '');
  }

  get uptimeMs(): number {
    return this.kernel.nowMs - this.#bootedMs;
  }

  boot(): void {
    const { files, kernel } = this;
    this.isOn = true;
    this.#bootedMs = kernel.nowMs;
    this.bootId = Buffer.from(kernel.random.bytes(16)).toString('hex');
    for (const path of volatileDirectories) {
      const directory = files.makeDirectories(path);
      directory.isVolatile = true;
      directory.entries.clear();
    }
    files.put(bootIdFile, `${this.bootId}\n`);
    files.put('/proc/filesystems', '\text4\n\tbtrfs\n');
    for (const pid of ['self', '1']) files.symlink(`/proc/${pid}/ns/mnt`, 'mnt:[1]');
    this.mounts.boot();
    files.put('/proc/swaps', 'Filename\n');
    files.put('/proc/net/route', routes);
    for (const prepare of this.onBoot) prepare(this);
    files.makeDirectories(cgroupRoot);
    this.engine.boot();
    kernel.connectivityChanged();
  }

  powerOff(): void {
    this.isOn = false;
    for (const process of this.processes.values()) process.exit();
    this.mounts.clear();
  }

  /** Powers the machine off, and deletes its data, state and containers. */
  erase(): void {
    const { files, engine } = this;
    this.powerOff();
    files.isFull = false;
    for (const path of ['/var/lib/trellis', defaultPoolDirectory, '/etc/fstab', volumesDir])
      files.remove(path);
    for (const all of [
      files.get('/srv').entries,
      engine.containers,
      engine.networks,
      engine.volumes,
    ])
      all.clear();
  }

  process(name: string): SimProcess | undefined {
    return this.processes.values().find((one) => one.name === name);
  }
}

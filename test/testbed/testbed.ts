/**
 * Runs several Docker hosts on this machine for end-to-end tests and benchmarks. The hosts and the network switch are
 * implemented in bootstrap/local-cluster. The testbed adds network faults, images, request loops and guaranteed cleanup.
 *
 *   const bed = await Testbed.create({ hosts: 3, engines: true });
 *   try { ... } finally { await bed.destroy(); }
 */
import { randomBytes } from 'node:crypto';
import { LocalLan } from '../../bootstrap/local-cluster/local-lan.ts';
import { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { FaultySwitch } from './faulty-switch.ts';
import { withSelectedEngine } from './test-engine.ts';

export interface TestbedOptions {
  readonly hosts: number;
  /**
   * Whether to start Docker on each host (default true). Without it, a host takes about 30 ms and 2 MB, which makes 20
   * hosts on one machine feasible.
   */
  readonly engines?: boolean;
  /** The testbed's name. Defaults to a random one. */
  readonly name?: string;
  /** Whether hosts have `/usr/local/bin/trellis` (default true). Installer tests set this to false. */
  readonly hasTrellis?: boolean;
  /** Whether `<dir>/shared` on this machine is mounted at /srv/shared on every host. Defaults to false. */
  readonly hasSharedDisk?: boolean;
  /** The root file system for the hosts, such as one from `bareRoot`. Defaults to this machine's own. */
  readonly lower?: string;
  /** A subclass for hosts that boot differently, such as `SystemdHost`. */
  readonly hostClass?: typeof LocalHost;
}

const open = new Set<LocalLan>();

export class Testbed {
  readonly #lan: LocalLan;

  constructor(lan: LocalLan) {
    this.#lan = lan;
  }

  static async create(options: TestbedOptions): Promise<Testbed> {
    installExitHandlers();
    const lan = await LocalLan.create({
      name: options.name ?? `t${randomBytes(3).toString('hex')}`,
      hosts: options.hosts,
      engines: options.engines ?? true,
      hasTrellis: options.hasTrellis ?? true,
      hasSharedDisk: options.hasSharedDisk ?? false,
      ...(options.lower === undefined ? {} : { lower: options.lower }),
      hostClass: withSelectedEngine(options.hostClass ?? LocalHost),
      switchClass: FaultySwitch,
      diesWithParent: true,
    });
    open.add(lan);
    return new Testbed(lan);
  }

  get name(): string {
    return this.#lan.name;
  }

  get dir(): string {
    return this.#lan.dir;
  }

  get hosts(): readonly LocalHost[] {
    return this.#lan.hosts;
  }

  get switch(): FaultySwitch {
    return this.#lan.switch as FaultySwitch;
  }

  host(index: number): LocalHost {
    const host = this.hosts[index];
    if (host === undefined) throw new Error(`the testbed has no host ${index}`);
    return host;
  }

  grow(options: { readonly engine: boolean; readonly hasTrellis?: boolean }): Promise<LocalHost> {
    return this.#lan.grow({ ...options, hostClass: withSelectedEngine(LocalHost) });
  }

  /** Kills every process, and removes every file, cgroup and interface. Safe to call twice. */
  async destroy(): Promise<void> {
    await this.#lan.destroy();
    open.delete(this.#lan);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.destroy();
  }
}

let isListening = false;

/**
 * Makes sure that the hosts stop whenever this process exits. These handlers stop them cleanly, and the kernel kills
 * them with their parent even after SIGKILL. In that case, cleanup.ts later removes what is left on disk.
 */
function installExitHandlers(): void {
  if (isListening) return;
  isListening = true;
  process.on('exit', () => {
    for (const lan of open) lan.kill();
  });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
      void Promise.allSettled([...open].map((lan) => lan.destroy())).then(() =>
        process.kill(process.pid, signal),
      );
    });
  }
}

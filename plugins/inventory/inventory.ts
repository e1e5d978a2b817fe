/**
 * Collects this host's inventory (hardware, operating system and tools) and publishes it to the other hosts.
 *
 * The inventory is collected on start, on demand, and when a reconcile finds it older than the interval. That takes
 * about 100 ms the first time, when tool versions are queried, about 20 ms afterward, and never more than a few
 * seconds.
 */
import { existsSync } from 'node:fs';
import { type InventoryFact, inventoryTopic } from '../../crdt/facts/inventory-fact.ts';
import type { Plugin, PluginContext, RunningPlugin, PluginKey } from '../api.ts';
import { readCpu, readDisks, readFilesystems, readMemory, readStateDisk } from './hardware.ts';
import { readInterfaces } from './network.ts';
import { readValue, noteGap, inTime, type TimedSource } from './source.ts';
import {
  readBootId,
  readHostname,
  readKernel,
  readLoad,
  readOs,
  readPrivileges,
} from './system.ts';
import { queryEngine, socketOf, toolVersions } from './tools.ts';
import { listBlockDevices } from '../shared/block-devices.ts';

export interface InventoryConfig {
  /** The root directory for reading system files. Anything other than '/' is for tests. */
  readonly sysroot: string;
  readonly intervalMs: number;
  /** The factor by which a large cluster lengthens the interval, because every host receives every inventory. */
  readonly intervalScale: () => number;
  /** A file to read the boot ID from, instead of the kernel's. */
  readonly bootIdPath: string | null;
  /** The container engine's endpoint, in DOCKER_HOST format. */
  readonly engineEndpoint: string;
  /** The state directory, whose free disk space is reported. */
  readonly stateDir: string;
}

export const inventoryKey: PluginKey<RunningInventory> = 'inventory';

export function inventoryPlugin(settings: Partial<InventoryConfig> = {}): Plugin<RunningInventory> {
  return {
    name: inventoryKey,
    async start(context) {
      const running = new RunningInventory(context, {
        sysroot: '/',
        intervalMs: 300_000,
        intervalScale: () => 1,
        bootIdPath: process.env['TRELLIS_BOOT_ID_PATH'] ?? null,
        engineEndpoint: process.env['DOCKER_HOST'] || 'unix:///var/run/docker.sock',
        stateDir: '/var/lib/trellis',
        ...settings,
      });
      await running.rescan();
      return running;
    },
  };
}

export class RunningInventory implements RunningPlugin {
  readonly #context: PluginContext;
  readonly #config: InventoryConfig;
  #current: InventoryFact | null = null;
  #takenAtMs = Number.NEGATIVE_INFINITY;
  #running: Promise<InventoryFact> | null = null;

  constructor(context: PluginContext, config: InventoryConfig) {
    this.#context = context;
    this.#config = config;
  }

  /** Collects and publishes the inventory now. Concurrent calls share one scan. */
  rescan(): Promise<InventoryFact> {
    this.#running ??= this.#take().finally(() => (this.#running = null));
    return this.#running;
  }

  async reconcile(): Promise<{ changes: readonly string[]; failures: readonly [] }> {
    const ageMs = this.#context.clock.monotonicMs() - this.#takenAtMs;
    const intervalMs = this.#config.intervalMs * this.#config.intervalScale();
    if (ageMs >= intervalMs || (await this.#isEngineBack())) await this.rescan();
    return { changes: [], failures: [] };
  }

  /**
   * Whether Docker was unresponsive during the last inventory scan but responds now, as happens when it was still
   * starting.
   */
  async #isEngineBack(): Promise<boolean> {
    if (this.#current === null || this.#current.engine.state === 'ok') return false;
    return (await queryEngine(this.#config.engineEndpoint)).state === 'ok';
  }

  async stop(): Promise<void> {
    await this.#running;
  }

  /** Does nothing, because this plugin creates nothing on the host. */
  async purge(): Promise<void> {}

  /** Collects the complete inventory. Anything that cannot be read is listed in `gaps`. */
  async #take(): Promise<InventoryFact> {
    const [config, { clock, timers }] = [this.#config, this.#context];
    const source: TimedSource = { root: config.sysroot, gaps: [], timers };
    const machine = await allFields({
      hostname: readHostname(source),
      cpu: readCpu(source),
      memory: readMemory(source),
      stateDisk: readStateDisk(source, config.stateDir),
      filesystems: readFilesystems(source),
      disks: disksWithContents(source),
      kernel: readKernel(source),
      os: readOs(source),
    });
    const state = await allFields({
      bootId: readBootId(source, config.bootIdPath),
      machineId: readValue(source, 'etc/machine-id').then((id) => id || null),
      engine: queryEngine(config.engineEndpoint),
      tools: config.sysroot === '/' ? toolVersions() : {},
      privileges: readPrivileges(source, socketOf(config.engineEndpoint)),
      interfaces: readInterfaces(source),
      load: readLoad(source),
    });
    // Take the timestamp last, because it is used to compare clocks and a scan can take seconds on a busy host.
    const takenAtWallMs = clock.wallMs();
    const taken: InventoryFact = { v: 1, takenAtWallMs, ...machine, ...state, gaps: source.gaps };
    this.#current = taken;
    this.#takenAtMs = this.#context.clock.monotonicMs();
    if (taken.gaps.length > 0) this.#context.log.warn('inventory.gaps', { gaps: taken.gaps });
    this.#context.publish(inventoryTopic, taken);
    return taken;
  }
}

async function disksWithContents(source: TimedSource): Promise<InventoryFact['disks']> {
  const disks = await readDisks(source);
  if (source.root !== '/') return disks;
  const listed = await inTime(source.timers, listBlockDevices(), 'lsblk').catch((error: unknown) =>
    noteGap(source, 'disks', error),
  );
  return disks.map((disk) => {
    const contents = listed?.find(({ name }) => name === disk.name)?.contents;
    // Without udev, lsblk does not know about signatures.
    return contents === undefined || (contents === '' && !existsSync('/run/udev/data'))
      ? disk
      : { ...disk, contents };
  });
}

/** Like `Promise.all`, for the fields of an object. */
async function allFields<T extends object>(fields: T): Promise<{ [K in keyof T]: Awaited<T[K]> }> {
  const entries = Object.entries(fields).map(async ([name, value]) => [name, await value]);
  return Object.fromEntries(await Promise.all(entries));
}

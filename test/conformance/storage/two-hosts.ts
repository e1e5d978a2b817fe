/**
 * A test setup with several storage plugins, real directories and a real rsync, connected by streams that can be
 * interrupted.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterId, HostId, ObjectId } from '../../../crdt/ids.ts';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type {
  DesiredStorage,
  DesiredView,
  ItemFailure,
  PluginContext,
} from '../../../plugins/api.ts';
import { storagePlugin } from '../../../plugins/storage/host/plugin.ts';
import type { RunningStorage } from '../../../plugins/storage/host/running-storage.ts';
import type { StoragePorts, StorageStream } from '../../../plugins/storage/host/ports.ts';
import { eventually } from '../../await.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { Timers } from '../../../plugins/timers.ts';

export const storageId = 'ab'.repeat(16) as ObjectId;

export class StorageRig {
  readonly dir: string;
  readonly hosts = new Map<HostId, RigHost>();
  /** The partitioned hosts, whose status facts and streams do not reach the others. */
  readonly cut = new Set<HostId>();
  /** Called when a host opens a replication stream to another host. */
  onOpen: () => void = () => undefined;

  /** Called when a host sends a replication message to another host. */
  onSend: () => void = () => undefined;
  /** The total number of bytes that hosts have served to each other. */
  sentBytes = 0;
  /** Streams are aborted once `sentBytes` exceeds this value. */
  cutAtBytes = Infinity;

  /** Creates the setup in a temporary directory below `base`. */
  constructor(base = tmpdir()) {
    this.dir = mkdtempSync(join(base, 'trellis-storage-'));
  }

  async add(name: string, path = 'db'): Promise<RigHost> {
    const host = new RigHost(this, name, path);
    this.hosts.set(host.id, host);
    await host.start();
    return host;
  }

  /** Tells all reachable hosts that `active` holds the lease with `epoch`. */
  async hold(active: RigHost, epoch: number): Promise<void> {
    for (const host of this.hosts.values()) {
      if (this.cut.has(host.id)) continue;
      await host.desire({
        epoch: host === active ? epoch : null,
        active: active.id,
        activeEpoch: epoch,
      });
    }
  }

  async stop(): Promise<void> {
    for (const host of this.hosts.values()) await host.running?.stop();
  }

  async dispose(): Promise<void> {
    await this.stop();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

export class RigHost {
  readonly id: HostId;
  /** The configured storage path. `hold` passes it to the plugin. */
  path: string;
  driver: DesiredStorage['driver'] = 'sync';
  storageId = storageId;
  /** Additional storage settings, such as the replication method. */
  settings: Partial<DesiredStorage> = {};
  mountProblem: string | null = null;
  snapshotWaitMs: number | undefined;
  onFacts: (() => void) | null = null;
  /** The instances on this host, with only the fields that the plugin reads. */
  instances: readonly object[] = [];
  readonly #rig: StorageRig;
  readonly #stateDir: string;
  running: RunningStorage | null = null;
  fact: StorageFact | null = null;
  /** Failures from the most recent reconciliation. */
  failures: readonly ItemFailure[] = [];
  pauses = 0;
  /** How often the plugin requested a restart of the instances. */
  restarts = 0;
  /** How often the plugin requested a reconciliation. */
  reconciles = 0;
  pauseWorks = true;
  /** An offset added to the host's clocks. */
  aheadMs = 0;
  /** If false, other hosts cannot open streams to this one but still receive its status facts. */
  isServing = true;
  /** The time since the lease was last seen held, as reported to the plugin. */
  heldAgoMs: number | null = null;
  /** The last report to the guard. */
  confirmed: { epoch: number; copies: readonly { host: HostId; ageMs: number }[] } | null = null;
  hasLastWrite = false;
  /** Directories that must not contain storage, in addition to the plugin's state directory. */
  reserved: readonly string[] = [];
  /** Whether the test's simulated workload must stop writing. */
  isPaused = false;
  handle: (from: HostId, stream: StorageStream) => Promise<void> = () => Promise.resolve();

  constructor(rig: StorageRig, name: string, path: string) {
    this.#rig = rig;
    this.id = name.padEnd(32, '0') as HostId;
    this.path = join(rig.dir, name, path);
    this.#stateDir = join(rig.dir, name, 'state');
  }

  async start(): Promise<void> {
    const context = this.#context();
    const running = await storagePlugin(this.#ports()).start(context);
    const stop = running.stop.bind(running);
    // Like the daemon, stop the plugin's timers together with the plugin.
    running.stop = () => {
      context.timers.stop();
      return stop();
    };
    this.running = running;
  }

  async restart(): Promise<void> {
    await this.running?.stop();
    this.fact = null;
    await this.start();
  }

  /** Removes the storage from this host. `instead` lists the storages that it has from now on. */
  async drop(instead: readonly Partial<DesiredStorage>[] = []): Promise<void> {
    const view = { storage: instead, instances: [] } as unknown as DesiredView;
    await this.running?.reconcile(view, new AbortController().signal);
  }

  /** Reconciles the host with the given lease state. `more` adds further storages that differ in the given fields. */
  async desire(
    leaseState: { epoch: number | null; active: HostId; activeEpoch: number },
    more: readonly Partial<DesiredStorage>[] = [],
  ): Promise<void> {
    const storage: DesiredStorage = {
      id: this.storageId,
      name: 'dbdata',
      driver: this.driver,
      path: this.path,
      lease: 'storage/prod/x',
      epoch: leaseState.epoch,
      hosts: [...this.#rig.hosts.keys()],
      active: { host: leaseState.active, address: '', apiPort: 0, epoch: leaseState.activeEpoch },
      ...this.settings,
    };
    const all = [storage, ...more.map((changes) => ({ ...storage, ...changes }))];
    const view = { storage: all, instances: this.instances } as unknown as DesiredView;
    const outcome = await this.running?.reconcile(view, new AbortController().signal);
    this.failures = outcome?.failures ?? [];
  }

  row(): StorageFact['storage'][number] | undefined {
    return this.running?.facts().storage[0];
  }

  #ports(): StoragePorts {
    return {
      reserved: [this.#stateDir, ...this.reserved],
      mountProblem: this.mountProblem,
      snapshotWaitMs: this.snapshotWaitMs,
      whileStopped: (_id, work) => {
        this.restarts++;
        return work();
      },
      open: (host) => this.#open(host),
      serve: (handle) => {
        this.handle = handle;
      },
      facts: () =>
        [...this.#rig.hosts.values()]
          .filter((host) => host.fact !== null && (host === this || !this.#rig.cut.has(host.id)))
          .map((host) => ({ host: host.id, ageMs: 0, fact: host.fact as StorageFact })),
      onFacts: (_timers, listener) => (this.onFacts = listener),
      askOthers: async () =>
        [...this.#rig.hosts.values()]
          .filter((host) => host !== this && host.isServing)
          .filter((host) => !this.#rig.cut.has(host.id) && !this.#rig.cut.has(this.id))
          .flatMap((host) => host.running?.facts() ?? []),
      usedElsewhere: (id) =>
        Math.max(
          0,
          ...[...this.#rig.hosts.values()]
            .filter((host) => host !== this && !this.#rig.cut.has(host.id))
            .flatMap((host) => host.fact?.storage ?? [])
            .filter((one) => one.id === id)
            .map(({ use = 0 }) => use),
        ),
      heldAgoMs: () => this.heldAgoMs,
      confirmCopies: (_id, epoch, copies) => (this.confirmed = { epoch, copies }),
      hasLastWrite: () => Promise.resolve(this.hasLastWrite),
      restart: () => {
        this.restarts++;
      },
      pause: () => {
        if (!this.pauseWorks) return Promise.resolve(null);
        this.pauses++;
        this.isPaused = true;
        return Promise.resolve(() => {
          const wasPaused = this.isPaused;
          this.isPaused = false;
          return Promise.resolve(wasPaused);
        });
      },
    };
  }

  #open(to: HostId): Promise<StorageStream> {
    this.#rig.onOpen();
    const host = this.#rig.hosts.get(to);
    const isCut = (): boolean =>
      host?.isServing !== true || this.#rig.cut.has(to) || this.#rig.cut.has(this.id);
    if (host === undefined || isCut()) return Promise.reject(new Error('HOST_UNREACHABLE'));
    const [near, far] = streamPair();
    const send = (message: Uint8Array): Promise<void> => {
      this.#rig.sentBytes += message.length;
      this.#rig.onSend();
      if (this.#rig.sentBytes > this.#rig.cutAtBytes) far.abort('cut');
      return far.send(message);
    };
    host.handle(this.id, { ...far, send }).then(
      () => far.close(),
      (error: unknown) => far.abort(String(error)),
    );
    // A stream that stayed open must not carry another request to a host that has become unreachable.
    let isUsed = false;
    const request = (message: Uint8Array): Promise<void> => {
      if (isUsed && message[0] === 1 && isCut()) near.abort('cut');
      isUsed = true;
      return near.send(message);
    };
    return Promise.resolve({ ...near, send: request });
  }

  #context(): PluginContext {
    const quiet = (): void => undefined;
    return {
      self: { clusterId: 'c'.repeat(32) as ClusterId, hostId: this.id, env: 'prod' },
      clock: {
        monotonicMs: () => performance.now() + this.aheadMs,
        wallMs: () => Date.now() + this.aheadMs,
      },
      log: { debug: quiet, info: quiet, warn: quiet, error: quiet },
      stateDir: this.#stateDir,
      requestReconcile: () => {
        this.reconciles++;
      },
      timers: new Timers(systemClock),
      reportDamage: quiet,
      publish: (_topic, value) => {
        this.fact = value as StorageFact;
        for (const host of this.#rig.hosts.values())
          if (host !== this) setImmediate(() => host.onFacts?.());
      },
      blobs: {
        has: () => false,
        path: () => null,
        put: () => Promise.reject(new Error('no blobs here')),
        fetch: () => Promise.reject(new Error('no blobs here')),
      },
    };
  }
}

/** Creates two connected streams. Each reads what the other sends, until either is closed or aborted. */
export function streamPair(): [StorageStream, StorageStream] {
  const stop = new AbortController();
  const [a, b] = [new Pipe(stop.signal), new Pipe(stop.signal)];
  const end = (out: Pipe, into: Pipe): StorageStream => ({
    send: (message) =>
      stop.signal.aborted ? Promise.reject(new Error('gone')) : out.push(message),
    messages: into,
    close: () => Promise.resolve(out.end()),
    abort: (reason) => stop.abort(new Error(reason)),
    ended: stop.signal,
  });
  return [end(a, b), end(b, a)];
}

class Pipe implements AsyncIterable<Uint8Array> {
  readonly #queue: Uint8Array[] = [];
  #isEnded = false;
  #wake: () => void = () => undefined;
  readonly #stop: AbortSignal;

  constructor(stop: AbortSignal) {
    this.#stop = stop;
    stop.addEventListener('abort', () => this.#wake());
  }

  push(message: Uint8Array): Promise<void> {
    this.#queue.push(message.slice());
    this.#wake();
    return Promise.resolve();
  }

  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    for (;;) {
      const next = this.#queue.shift();
      if (next !== undefined) yield next;
      else if (this.#stop.aborted) throw this.#stop.reason as Error;
      else if (this.#isEnded) return;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}

/** Waits until `check` no longer throws. */
export function until(check: () => void, withinMs = 15_000): Promise<unknown> {
  return eventually(
    () => {
      check();
      return true;
    },
    { withinMs },
  );
}

export function put(host: RigHost, name: string, text: string): void {
  writeFileSync(join(host.path, name), text);
}

export function get(host: RigHost, name: string): string {
  return readFileSync(join(host.path, name), 'utf8');
}

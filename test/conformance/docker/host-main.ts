/**
 * Runs the Docker plugin inside a test host's namespaces, where it can reach the engine's loopback, routes and
 * containers. It serves calls from the test over IPC, with one response per call.
 */
import { join } from 'node:path';
import type { ClusterId, HostId } from '../../../crdt/ids.ts';
import type { DesiredView, PluginContext } from '../../../plugins/api.ts';
import type { InstanceRun, OutputLine, VolumeDetails } from '../../../plugins/container-runtime.ts';
import { dockerPlugin } from '../../../plugins/docker/plugin.ts';
import { openDirBlobs } from './blobs.ts';
import { MinimalDaemon } from './minimal-daemon.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

export interface HostCalls {
  reconcile(view: DesiredView): Promise<{
    pending?: readonly string[];
    changes: readonly string[];
    failures: readonly { item: string; code: string; message: string; isTransient: boolean }[];
  }>;
  /**
   * Sets the desired view. From then on, the host reconciles automatically on every change and routes traffic to ready
   * containers.
   */
  keep(view: DesiredView): Promise<void>;
  facts(): Promise<unknown>;
  /** Returns how often the plugin has published its status and requested a reconciliation. */
  counts(): Promise<{ published: number; requested: number }>;
  engine(): Promise<{ state: string; version?: string; reason?: string }>;
  compare(
    reference: string,
    held: { readonly manifest: string; readonly imageId: string },
  ): Promise<string>;
  push(reference: string): Promise<{
    reference: string;
    manifest: string;
    imageId: string;
    sizeBytes: number;
    layers: string[];
  }>;
  fetched(): Promise<string[]>;
  logs(
    containerId: string,
    options: { tail?: number; timestamps?: boolean },
  ): Promise<{ stream: string; text: string }[]>;
  pastLines(
    of: { instance: string; containerId: string },
    span: { after?: string; before?: string; tail: number },
  ): Promise<readonly OutputLine[]>;
  runs(instance: string): Promise<readonly InstanceRun[]>;
  /** Follows the container's logs until they contain `until`. */
  follow(containerId: string, until: string): Promise<string>;
  exec(
    containerId: string,
    options: {
      command: string[];
      isTty: boolean;
      input?: string;
      inputMiB?: number;
      columns?: number;
      /** Disconnect as soon as this text appears in the output. */
      leaveAt?: string;
    },
  ): Promise<{ stdout: string; stderr: string; exitCode: number }>;
  setGates(open: ReadonlyMap<string, { epoch: number; mayStart: boolean }>): Promise<void>;
  startNow(lease: string): Promise<void>;
  unprepared(lease: string): Promise<string | null>;
  stopAll(lease: string): Promise<void>;
  volumes(): Promise<readonly VolumeDetails[]>;
  removeVolume(name: string): Promise<void>;
  purge(): Promise<void>;
  stop(): Promise<void>;
}

const [, , dir = '', socket = '', clusterId = '', hostId = '', overrides = '{}', ...peers] =
  process.argv;
const counts = { published: 0, requested: 0 };
const isVerbose = process.env['TRELLIS_TEST_VERBOSE'] !== undefined;
const print = (event: string, values?: Record<string, unknown>): void => {
  if (isVerbose)
    process.stdout.write(`${hostId.slice(0, 4)} ${event} ${JSON.stringify(values ?? {})}\n`);
};
const blobs = await openDirBlobs(join(dir, 'blobs'), peers);
const context: PluginContext = {
  self: { clusterId: clusterId as ClusterId, hostId: hostId as HostId, env: 'default' },
  clock: { monotonicMs: () => performance.now(), wallMs: () => Date.now() },
  log: { debug: print, info: print, warn: print, error: print },
  stateDir: join(dir, 'state'),
  timers: new Timers(systemClock),
  reportDamage: (copy) => print('damaged', { copy }),
  requestReconcile: (reason) => {
    counts.requested++;
    print('requested', { reason });
    daemon.look();
  },
  publish: () => {
    counts.published++;
    daemon.heard();
  },
  blobs,
};
const config = {
  endpoint: `unix://${socket}`,
  ...(JSON.parse(overrides) as object),
};
const daemon = new MinimalDaemon(context, () => plugin);
const plugin = await dockerPlugin(() => daemon.names?.forwarding ?? null, config).start(context);
const forever = new AbortController().signal;

const calls: HostCalls = {
  reconcile: (view) => plugin.reconcile(view, forever),
  keep: (view) => daemon.keep(view),
  facts: async () => plugin.facts(),
  counts: async () => ({ ...counts }),
  engine: () => plugin.runtime.engine(),
  push: async (reference) => {
    const pushed = await plugin.runtime.pushImage(reference, {
      signal: forever,
      onProgress: (what, done, total) => print('push', { what, done, total }),
    });
    return { ...pushed, layers: [...pushed.layers] };
  },
  compare: (reference, held) => plugin.runtime.compareImage(reference, held as never),
  fetched: async () => [...blobs.fetched],
  logs: async (containerId, options) => {
    const out: { stream: string; text: string }[] = [];
    for await (const chunk of plugin.runtime.logs(containerId, {
      follow: false,
      signal: forever,
      ...options,
    })) {
      out.push({ stream: chunk.stream, text: Buffer.from(chunk.bytes).toString() });
    }
    return out;
  },
  pastLines: (of, { after = null, before = null, tail }) =>
    plugin.runtime.pastLines(of, { after, before, tail, signal: forever }),
  runs: async (name) => plugin.runtime.runs(name),
  follow: async (containerId, until) => {
    const stop = new AbortController();
    let text = '';
    for await (const chunk of plugin.runtime.logs(containerId, {
      follow: true,
      signal: stop.signal,
    })) {
      text += Buffer.from(chunk.bytes).toString();
      if (text.includes(until)) stop.abort();
    }
    return text;
  },
  exec: async (containerId, options) => {
    const leaving = new AbortController();
    const session = await plugin.runtime.exec(containerId, {
      command: options.command,
      isTty: options.isTty,
      signal: leaving.signal,
    });
    if (options.columns !== undefined) await session.resize(options.columns, 24);
    if (options.input !== undefined) void session.write(Buffer.from(options.input));
    if (options.inputMiB !== undefined) {
      const piece = Buffer.alloc(1 << 20);
      for (let sent = 0; sent < options.inputMiB; sent++) await session.write(piece);
    }
    if (!options.isTty) session.end();
    const out = { stdout: '', stderr: '' };
    for await (const chunk of session.output) {
      out[chunk.stream] += Buffer.from(chunk.bytes).toString();
      if (options.leaveAt !== undefined && out.stdout.includes(options.leaveAt)) leaving.abort();
    }
    return { ...out, exitCode: leaving.signal.aborted ? -1 : await session.exitCode() };
  },
  setGates: async (open) => plugin.exclusive.setGates(open),
  startNow: async (lease) => plugin.exclusive.startNow(lease),
  unprepared: async (lease) => plugin.exclusive.unpreparedReason(lease)?.text ?? null,
  stopAll: (lease) => plugin.exclusive.stopAll(lease, forever),
  volumes: () => plugin.runtime.volumes(),
  removeVolume: (name) => plugin.runtime.removeVolume(name),
  purge: () => {
    context.timers.stop();
    return plugin.purge(forever);
  },
  stop: () => {
    context.timers.stop();
    return plugin.stop();
  },
};

process.on('message', (message: { id: number; name: keyof HostCalls; args: never[] }) => {
  void (async () => {
    try {
      const call = calls[message.name] as (...args: never[]) => Promise<unknown>;
      process.send?.({ id: message.id, value: await call(...message.args) });
    } catch (error) {
      const { code, message: text, stack } = error as Error & { code?: string };
      process.send?.({ id: message.id, error: { code, message: text, stack } });
    }
  })();
});
process.on('disconnect', () => process.exit(0));
process.send?.({ id: 0, value: 'ready' });

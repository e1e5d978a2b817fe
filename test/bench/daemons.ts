/**
 * A testbed cluster whose hosts run the release bundle instead of the work tree, and helpers for fast calls to its
 * daemons.
 */
import { Agent, request } from 'node:http';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { Testbed } from '../testbed/testbed.ts';
import type { BenchContext } from './context.ts';

export interface BundleClusterOptions {
  readonly hosts: number;
  readonly engines: boolean;
  /**
   * Whether each host gets its own copy of the bundle. Memory is then counted as on separate machines, rather than
   * divided among daemons that share the same files.
   */
  readonly ownBundles: boolean;
  readonly roles?: readonly string[];
  /** Whether all hosts share a directory at /srv/shared. */
  readonly hasSharedDisk?: boolean;
  /** The `trellis` command of another release, which all hosts then run. */
  readonly command?: string;
}

export class BundleCluster extends TestCluster {
  readonly #context: BenchContext;
  readonly #options: BundleClusterOptions;

  private constructor(bed: Testbed, context: BenchContext, options: BundleClusterOptions) {
    super(bed);
    this.#context = context;
    this.#options = options;
  }

  /** Creates a cluster with all hosts joined and ready, and the operator logged in on the first host. */
  static async make(context: BenchContext, options: BundleClusterOptions): Promise<BundleCluster> {
    await context.bundle();
    const bed = await Testbed.create({
      hosts: options.hosts,
      engines: options.engines,
      hasTrellis: false,
      hasSharedDisk: options.hasSharedDisk ?? false,
    });
    const cluster = new BundleCluster(bed, context, options);
    try {
      await Promise.all(bed.hosts.map((host) => cluster.install(host)));
      await cluster.found(options.roles);
      for (let index = 1; index < options.hosts; index++) await cluster.join(index, options.roles);
      await cluster.waitReady(options.hosts);
      return cluster;
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
  }

  /** Adds a host and joins it to the cluster. */
  async grow(): Promise<void> {
    const host = await this.bed.grow({ engine: this.#options.engines, hasTrellis: false });
    await this.install(host);
    await this.join(host.index, this.#options.roles);
  }

  async install(host: LocalHost): Promise<void> {
    const command =
      this.#options.command ??
      this.#context.command ??
      (await (this.#options.ownBundles ? this.#unpackInside(host) : this.#context.sharedBundle()));
    await host.mustExec(`mkdir -p /usr/local/bin && ln -sf ${command} /usr/local/bin/trellis`);
    // Like the installer, check that the bundle runs, which also warms the compile cache.
    await host.mustExec('trellis --version && trellis daemon --version', { timeoutMs: 60_000 });
  }

  async #unpackInside(host: LocalHost): Promise<string> {
    await host.mustExec(['mkdir', '-p', '/opt']);
    const parent = `${host.rootPath}/opt`;
    await mustRun('tar', ['-C', parent, '-xzf', await this.#context.bundle()], {
      timeoutMs: 120_000,
    });
    return '/opt/trellis/bin/trellis';
  }

  /** Returns the path of the daemon's Unix socket as seen from this process. */
  socket(index: number): string {
    return socketOf(this.bed.host(index));
  }

  /** Starts the daemon without waiting for it to respond. */
  async launch(index: number): Promise<HostProcess> {
    const host = this.bed.host(index);
    const daemon = await host.spawn(['trellis', 'daemon'], { label: 'trellis' });
    this.keepDaemon(host, daemon);
    return daemon;
  }

  /** Stops the daemon gracefully, as a service manager would. */
  async stopDaemon(index: number): Promise<void> {
    const daemon = this.daemon(index);
    await daemon.signal('TERM');
    await daemon.exited;
  }
}

export function socketOf(host: LocalHost): string {
  return `${host.rootPath}/run/trellis/trellis.sock`;
}

const agent = new Agent({ keepAlive: true });

export interface Answer {
  readonly status: number;
  readonly text: string;
}

/** Sends an HTTP request over a Unix socket with keep-alive. Rejects if there is no response within 30 s. */
export function ask(
  socketPath: string,
  path: string,
  options: { readonly method?: string; readonly body?: unknown } = {},
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const body = options.body === undefined ? '' : JSON.stringify(options.body);
    const outgoing = request({
      socketPath,
      agent,
      path,
      method: options.method ?? (options.body === undefined ? 'GET' : 'POST'),
      headers: { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) },
    });
    outgoing.setTimeout(30_000, () => outgoing.destroy(new Error(`no response to ${path}`)));
    outgoing.on('error', reject);
    outgoing.on('response', (response) => {
      let text = '';
      response.setEncoding('utf8');
      response.on('data', (chunk: string) => (text += chunk));
      response.on('error', reject);
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }));
    });
    outgoing.end(body);
  });
}

/** Calls an API operation on the daemon, and throws its error message if it fails. */
export async function call<T>(socket: string, operation: string, params: unknown): Promise<T> {
  const { status, text } = await ask(socket, `/api/v1/${operation}`, { body: params });
  if (status !== 200) throw new Error(`${operation}: ${status} ${text.slice(0, 300)}`);
  return JSON.parse(text) as T;
}

/** Waits until the daemon's API reports that it is ready. */
export async function untilReady(socket: string, withinMs = 30_000): Promise<void> {
  await eventually(async () => (await ask(socket, '/healthz')).status === 200, {
    withinMs,
    everyMs: 2,
  });
}

export interface ProcessUse {
  readonly pssMegabytes: number;
  readonly rssMegabytes: number;
  readonly anonymousMegabytes: number;
  /** The CPU time of the process and its child processes. */
  readonly cpuMs: number;
}

const ticksPerSecond = 100;

/** Returns the memory and CPU usage of a process inside a host. A megabyte is 1,000,000 bytes. */
export async function processUsage(host: LocalHost, pid: number): Promise<ProcessUse> {
  const rollup = await host.mustExec(`cat /proc/${pid}/smaps_rollup`);
  const stat = await host.mustExec(`cat /proc/${pid}/stat`);
  const megabytes = (field: string): number =>
    (Number(new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(rollup)?.[1]) * 1024) / 1e6;
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // Sum utime, stime and the times of exited children, both for the process and for the shells that run its commands.
  const shells = await host.exec(`cat /proc/[0-9]*/stat | grep -E '^[0-9]+ [(]sh[)] . ${pid} '`);
  const all = [
    fields,
    ...shells.stdout
      .trim()
      .split('\n')
      .map((line) => line.split(' ').slice(2)),
  ];
  const ticks = all
    .flatMap((one) => one.slice(11, 15))
    .reduce((sum, field) => sum + Number(field), 0);
  return {
    pssMegabytes: megabytes('Pss'),
    rssMegabytes: megabytes('Rss'),
    anonymousMegabytes: megabytes('Pss_Anon'),
    cpuMs: (ticks * 1_000) / ticksPerSecond,
  };
}

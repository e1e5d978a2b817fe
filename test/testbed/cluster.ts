/**
 * A Trellis cluster on a testbed, driven through the CLI on any host, as a user would. The daemons run the code in the
 * work tree.
 */
import { connect } from 'node:net';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { FromGuard, GuardStatus, ToGuard } from '../../daemon/lease/guard-api.ts';
import { makeClient } from '../../daemon/cli/client.ts';
import type { HostRow } from '../../daemon/answers/host.ts';
import type { InstanceRow } from '../../daemon/answers/service.ts';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { externalParentsOf, signalAll } from './process-tree.ts';
import { Testbed } from './testbed.ts';
import type { TestbedOptions } from './testbed.ts';
import type { Params } from '../../daemon/commands/client.ts';

export interface ClusterOptions extends TestbedOptions {
  /** The roles of each host, passed to `init` and `join`. */
  readonly roles?: readonly (readonly string[])[];
  /** The environment of each host. The first is 'prod', and each new one is put first in the chain. */
  readonly envs?: readonly ['prod', ...string[]];
  /** Turns encryption off in the first environment, for tests of the plain path. */
  readonly isPlain?: boolean;
  /** Environment variables for the daemons. */
  readonly daemonEnv?: Readonly<Record<string, string>>;
}

/**
 * A guard process that restarts within this many milliseconds keeps its leases. It renewed them at most 400 ms before
 * it exited, a lease lasts 1.5 s, and cgroup gates close 300 ms before expiry. A guard that runs from source on a busy
 * machine may take longer, and then another host may correctly take over.
 */
export const guardBackMsMax = 700;

/**
 * The `daemonEnv` of tests that are not about timing, so that a busy machine does not make a host count as dead. Lease
 * timing stays the same.
 */
export const relaxedTimeouts = { TRELLIS_TIMEOUT_FACTOR: '4' };

export interface CliResult {
  readonly code: number;
  /** The parsed standard output, or null if it is not JSON. */
  readonly data: unknown;
  readonly stdout: string;
  readonly stderr: string;
}

export class TestCluster {
  readonly bed: Testbed;
  readonly #daemonEnv: Readonly<Record<string, string>>;
  readonly #daemons = new Map<LocalHost, HostProcess>();

  constructor(bed: Testbed, daemonEnv: ClusterOptions['daemonEnv'] = {}) {
    this.#daemonEnv = daemonEnv;
    this.bed = bed;
  }

  /** Creates a cluster on the first host, and joins the others one at a time. Resolves when all hosts are ready. */
  static async create(options: ClusterOptions): Promise<TestCluster> {
    const cluster = new TestCluster(await Testbed.create(options), options.daemonEnv);
    try {
      const others = cluster.bed.hosts.slice(1);
      await Promise.all([
        cluster.found(options.roles?.[0]),
        ...others.map(({ index }) => cluster.startDaemon(index)),
      ]);
      if (options.isPlain === true)
        await cluster.ask(0, 'env/set', { key: 'network.encrypt', value: ['off'] });
      const envOf = (index: number): string => options.envs?.[index] ?? 'prod';
      const groups = Map.groupBy(cluster.bed.hosts.keys(), envOf);
      const envs = [...groups.keys()];
      for (const [later, name] of envs.slice(1).entries())
        await cluster.json(0, ['env', 'create', name, '--before', envs[later]!]);
      for (const { index } of others)
        await cluster.admit(index, options.roles?.[index], 0, options.envs?.[index]);
      for (const group of groups.values()) await cluster.waitReady(group.length, group);
      return cluster;
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
  }

  passphrase = '';

  async found(roles: readonly string[] = []): Promise<{ readonly recovery: string }> {
    await this.startDaemon(0);
    const flags = roles.flatMap((role) => ['--role', role]);
    const answer = await this.json<{ passphrase: string; recovery: string }>(0, [
      'init',
      '--name',
      'testbed',
      '--env',
      'prod',
      ...flags,
    ]);
    this.passphrase = answer.passphrase;
    return answer;
  }

  async join(index: number, roles: readonly string[] = [], from = 0): Promise<void> {
    await this.startDaemon(index);
    await this.admit(index, roles, from);
  }

  /** Joins a host whose daemon is already running. */
  async admit(index: number, roles: readonly string[] = [], from = 0, env?: string): Promise<void> {
    const flags = roles.flatMap((role) => ['--role', role]);
    if (env !== undefined) flags.push('--env', env);
    const ticket = await this.trellis(from, ['invite', '--json', ...flags]);
    this.bed.host(index).writeFile('/run/ticket', ticket.stdout, 0o600);
    await this.json(index, ['join', '--code-file', '/run/ticket']);
  }

  async login(index: number): Promise<void> {
    this.bed.host(index).writeFile('/run/passphrase', `${this.passphrase}\n`, 0o600);
    await this.json(index, ['login', '--passphrase-file', '/run/passphrase']);
  }

  /** Starts `trellis daemon` on the host and waits until it responds. */
  async startDaemon(index: number, args: readonly string[] = []): Promise<HostProcess> {
    const host = this.bed.host(index);
    const daemon = await host.spawn(['trellis', 'daemon', ...args], {
      label: 'trellis',
      env: this.#daemonEnv,
    });
    this.keepDaemon(host, daemon);
    // The deadline is long enough for three daemons to start at once on a busy machine.
    await eventually(() => this.ask(index, 'cluster/info'), {
      withinMs: 120_000,
      what: `the daemon of ${host.name} responds`,
    });
    return daemon;
  }

  /** Registers a daemon process. For subclasses that start their daemons differently. */
  protected keepDaemon(host: LocalHost, daemon: HostProcess): void {
    this.#daemons.set(host, daemon);
  }

  daemon(index: number): HostProcess {
    const daemon = this.#daemons.get(this.bed.host(index));
    if (daemon === undefined) throw new Error(`no daemon was started on host ${index}`);
    return daemon;
  }

  async signalDaemon(index: number, signal: 'TERM' | 'KILL' | 'STOP' | 'CONT'): Promise<void> {
    // When run from a clone, the `trellis` command starts the runtime as a child process. Signal both.
    await this.bed.host(index).mustExec(`pkill -${signal} -f '[d]aemon(/main.ts|.mjs) daemon'`);
    if (signal === 'TERM' || signal === 'KILL') await this.daemon(index).exited;
  }

  /** Returns the PID of the guard process inside the host. */
  async guardPid(index: number): Promise<number> {
    return Number(await this.bed.host(index).mustExec('cat /run/trellis/guard/guard.pid'));
  }

  /**
   * Signals the guard process without waiting. A killed guard is restarted by its supervisor, and one that exits
   * normally is restarted by its daemon.
   */
  async signalGuard(index: number, signal: 'TERM' | 'KILL' | 'STOP' | 'CONT'): Promise<void> {
    const pid = await this.guardPid(index);
    await this.bed.host(index).mustExec(['kill', '-s', signal, String(pid)]);
  }

  /**
   * Stops the guard process and waits for its replacement, however that is started. Returns an upper bound on the
   * milliseconds without a guard.
   */
  async replaceGuard(index: number, signal: 'TERM' | 'KILL'): Promise<number> {
    const { pid } = await this.leaseStatus(index);
    const startMs = performance.now();
    await this.signalGuard(index, signal);
    await eventually(
      async () => {
        const status = await this.leaseStatus(index);
        return status.pid !== pid && status.env !== '';
      },
      { withinMs: 30_000, everyMs: 10, what: `another guard on h${index + 1}` },
    );
    return performance.now() - startMs;
  }

  /**
   * Signals the container engine. `STOP` makes it hang, including all threads and children. `KILL` leaves its
   * containers running; see LocalHost.stopEngine.
   */
  async signalEngine(index: number, signal: 'KILL' | 'STOP' | 'CONT'): Promise<void> {
    const host = this.bed.host(index);
    const script = `kill -s ${signal} $(cat /run/docker.pid)`;
    await host.mustExec(script);
    // Processes that entered the host from outside were stopped along with the engine, but are not resumed with it.
    if (signal === 'CONT') signalAll(externalParentsOf(host.initPid ?? 0), 'SIGCONT');
  }

  /** Queries the guard process on its own socket, so it works even if the daemon is dead or paused. */
  async leaseStatus(index: number): Promise<GuardStatus> {
    return askGuard(`${this.bed.host(index).rootPath}/run/trellis/guard/guard.sock`);
  }

  /**
   * Returns the hosts whose guard reports that it holds the lease with its gate open. `title` names the lease, for
   * example 'service db'.
   */
  async holders(title: string): Promise<{ index: number; epoch: number; name: string }[]> {
    const on = this.bed.hosts.filter((host) => host.isOn);
    const found = await Promise.all(
      on.map(async ({ index }) => {
        const status = await this.leaseStatus(index).catch(() => null);
        const lease = status?.leases.find((one) => one.title === title && one.gate === 'open');
        return lease === undefined ? [] : [{ index, epoch: lease.epoch, name: lease.name }];
      }),
    );
    return found.flat();
  }

  /** Waits until the guard on every running host reports `count` voters. The cluster adds one voter every few seconds. */
  async waitVoters(count: number): Promise<void> {
    const isMet = async ({ index }: LocalHost): Promise<boolean> =>
      (await this.leaseStatus(index)).chosen?.config.voters.length === count;
    for (const host of this.bed.hosts.filter(({ isOn }) => isOn))
      await eventually(() => isMet(host), {
        withinMs: 90_000,
        everyMs: 100,
        what: `${host.name} knows ${count} voters`,
      });
  }

  async trellis(index: number, args: readonly string[], timeoutMs = 150_000): Promise<CliResult> {
    const { code, stdout, stderr } = await this.bed.host(index).trellis(args, { timeoutMs });
    return { code, data: parse(stdout), stdout, stderr };
  }

  /** Runs a command with --json and returns its parsed output. Throws with the command's output if it fails. */
  async json<T = unknown>(index: number, args: readonly string[], timeoutMs?: number): Promise<T> {
    const result = await this.trellis(index, [...args, '--json'], timeoutMs);
    if (result.code !== 0)
      throw new Error(
        `h${index + 1}: trellis ${args.join(' ')}: exit ${result.code}: ${result.stdout}${result.stderr}`,
      );
    return result.data as T;
  }

  /**
   * Calls the daemon's API on its socket, as the CLI does. Use this for polling, because each CLI command takes 0.2 s
   * of CPU time and all tests share two cores.
   */
  async ask<T = unknown>(
    index: number,
    call: string,
    params: Params = {},
    timeoutMs = askMs,
  ): Promise<T> {
    const socket = `${this.bed.host(index).rootPath}/run/trellis/trellis.sock`;
    return (await makeClient(socket).call(call, params, { timeoutMs })) as T;
  }

  async apply(
    index: number,
    yaml: string,
    flags: readonly string[] = ['--wait'],
  ): Promise<CliResult> {
    this.bed.host(index).writeFile('/run/desired.yaml', yaml);
    return this.trellis(index, ['apply', '-f', '/run/desired.yaml', '--json', ...flags]);
  }

  async mustApply(index: number, yaml: string, flags?: readonly string[]): Promise<void> {
    const result = await this.apply(index, yaml, flags);
    if (result.code !== 0)
      throw new Error(`apply: exit ${result.code}: ${result.stdout}${result.stderr}`);
  }

  hosts(index: number): Promise<HostRow[]> {
    return this.ask<HostRow[]>(index, 'host/ls');
  }

  ps(index: number, service?: string): Promise<InstanceRow[]> {
    return this.ask<InstanceRow[]>(index, 'service/ps', service === undefined ? {} : { service });
  }

  /** Waits until each host in `from` reports `count` ready hosts. */
  async waitReady(
    count: number,
    from: readonly number[] = this.bed.hosts.map((_, index) => index).slice(0, count),
  ): Promise<void> {
    for (const index of from) {
      await eventually(
        async () => {
          const rows = await this.hosts(index);
          const ready = rows.filter((row) => row.state === 'ready').length;
          if (ready !== count)
            throw new Error(
              `h${index + 1} sees ${JSON.stringify(rows.map((row) => [row.name, row.state]))}`,
            );
          return true;
        },
        { withinMs: 60_000, everyMs: 250 },
      );
    }
  }

  /** Waits until the host reports that everything matches the desired state and nothing needs attention. */
  async waitAsDesired(index: number, withinMs = 60_000): Promise<void> {
    const isMet = async (): Promise<boolean> => {
      const status = await this.ask<StatusAnswer>(index, 'cluster/status');
      if (!status.ok) throw new Error(JSON.stringify(status));
      return true;
    };
    const what = `all is as desired on h${index + 1}`;
    await eventually(isMet, { withinMs, everyMs: 100, what });
  }

  /** Returns the sorted names of the running containers on a host. */
  async containers(index: number): Promise<string[]> {
    const { stdout } = await this.bed.host(index).docker(['ps', '--format', '{{.Names}}']);
    return stdout
      .split('\n')
      .filter((name) => name !== '')
      .toSorted();
  }

  log(index: number): string {
    return this.daemon(index).log();
  }

  /** Recovers a host after a power cut: boots it, starts its engine and daemon, and logs in again. */
  async powerOn(index: number): Promise<void> {
    const host = this.bed.host(index);
    await host.boot();
    await host.startEngine();
    await this.startDaemon(index);
    await this.login(index);
  }

  async destroy(): Promise<void> {
    await this.bed.destroy();
  }
}

const guardAnswerMs = 3_000;
const askMs = 10_000;

function askGuard(socketPath: string): Promise<GuardStatus> {
  return new Promise((resolve, reject) => {
    const socket = connect(socketPath);
    const write = (line: ToGuard): void => void socket.write(`${JSON.stringify(line)}\n`);
    let text = '';
    socket.setTimeout(guardAnswerMs, () => socket.destroy(new Error('the guard did not respond')));
    socket.on('connect', () => {
      write({ kind: 'hello', v: 1, version: 'test' });
      write({ kind: 'status', id: 1 });
    });
    socket.on('data', (chunk: Buffer) => {
      const lines = (text + chunk.toString()).split('\n');
      text = lines.pop() ?? '';
      for (const line of lines) {
        const answer = JSON.parse(line) as FromGuard;
        if (answer.kind !== 'status' || answer.id !== 1) continue;
        socket.destroy();
        resolve(answer.status);
      }
    });
    socket.on('error', reject);
    socket.on('close', () => reject(new Error('the guard closed the connection')));
  });
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

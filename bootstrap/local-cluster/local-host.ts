/**
 * A simulated host on this machine. It has its own root file system (an overlay on the machine's), its own network,
 * PID, mount and UTS namespaces, and optionally its own container engine. Killing its init process simulates a power
 * failure: all its processes and containers die at once, and only its disk remains. See host-init.sh.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  lstatSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { refuse, ClusterError } from '../../daemon/base/errors.ts';
import { gatewayAddress, prefixLength, type LanSwitch } from './lan-switch.ts';
import { isRunning, killProcess, processId, type ProcessId } from './process-id.ts';
import {
  runCommand,
  firstLine,
  lastLines,
  startDetached,
  type CommandOptions,
  type CommandResult,
  commandFailed,
} from './run-command.ts';
import { gatesOf, removeCgroup, thawCgroup, type HostRecord } from './run-record.ts';

export const repoDir = resolve(import.meta.dirname, '../..');
const nodeDir = dirname(process.execPath);

export interface LocalHostOptions extends Pick<HostRecord, 'index' | 'name' | 'ip'> {
  /**
   * The directory that stores the simulated host's data. It contains the overlay file system's `upper` and `work`
   * directories, plus `docker` and `logs`.
   */
  readonly dir: string;
  /**
   * Whether to install a `/usr/local/bin/trellis` that runs the working tree. If false, the host looks as if Trellis
   * was never installed.
   */
  readonly hasTrellis: boolean;
  /** A root file system to use as the overlay's lower layer. Defaults to the machine's own root. */
  readonly lower?: string;
  readonly lanSwitch: LanSwitch;
  readonly cgroup: string;
  /** Whether the simulated host is killed when the process that created it exits or is killed. */
  readonly diesWithParent: boolean;
  /**
   * Called whenever one of the host's processes starts or exits, so that the on-disk list of processes to clean up
   * stays current.
   */
  onProcesses(): void;
}

export interface ExecOptions extends CommandOptions {
  readonly env?: Readonly<Record<string, string>>;
}

export interface SpawnOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** Prefix of the log file's name. Defaults to 'process'. */
  readonly label?: string;
}

export interface HostProcess {
  /** The PID in the host's PID namespace. */
  readonly pid: number;
  /** The file that receives standard output and standard error, as a path on the real machine. */
  readonly logFile: string;
  log(): string;
  signal(signal: 'TERM' | 'KILL' | 'STOP' | 'CONT' | 'HUP' | 'INT'): Promise<void>;
  /** Resolves to the exit code, which is 137 if the process was killed, including by a simulated power failure. */
  readonly exited: Promise<number>;
}

export class LocalHost {
  readonly index: number;
  readonly name: string;
  readonly dir: string;
  ip: string;
  /** Commands that run in order at the end of every boot, like the units of a service manager. */
  readonly bootCommands: string[] = [];
  readonly #options: LocalHostOptions;
  #init: ProcessId | null = null;
  #supervisor: ProcessId | null = null;
  #engine: HostProcess | null = null;
  #spawned = 0;

  constructor(options: LocalHostOptions) {
    this.index = options.index;
    this.name = options.name;
    this.ip = options.ip;
    this.dir = options.dir;
    this.#options = options;
  }

  get isOn(): boolean {
    return this.#init !== null;
  }

  /** The PID of the simulated host's init process as seen from the real machine, or null while the host is off. */
  get initPid(): number | null {
    return this.#init?.pid ?? null;
  }

  /** The simulated host's root directory, as a path on the real machine. Available only while the host is on. */
  get rootPath(): string {
    return `/proc/${this.#on().pid}/root`;
  }

  get processes(): readonly ProcessId[] {
    return [this.#supervisor, this.#init].filter((id) => id !== null);
  }

  /** The host's cgroups, as paths relative to each controller's root. */
  get cgroups(): readonly string[] {
    return [this.#options.cgroup];
  }

  /** Attaches to a host that another process booted. */
  adopt(initPid: number): void {
    this.#init = processId(initPid);
  }

  /** Boots the host with its existing disk and a new boot ID. Firewall rules, addresses and processes are not preserved. */
  async boot(): Promise<void> {
    if (this.isOn) refuse(`${this.name} is already running`, 'power it off first');
    const isFresh = !existsSync(join(this.dir, 'upper'));
    for (const name of ['upper', 'work', 'root', 'docker', 'logs'])
      mkdirSync(join(this.dir, name), { recursive: true });
    writeFileSync(join(this.dir, 'boot-id'), `${randomUUID()}\n`);
    const outer = await this.#startInit();
    this.#init = processId(outer);
    this.#options.onProcesses();
    await this.#options.lanSwitch.plug(this.index, outer);
    await this.finishBoot(isFresh);
    for (const command of this.bootCommands) await this.mustExec(command);
  }

  /** Returns the command that starts the host's init process, which prints `ready PID`. */
  protected initCommand(): string[] {
    const unshare = ['unshare', '-m', '-u', '-i', '-n', '-p', '-f', '--kill-child'];
    return [...unshare, 'sh', join(import.meta.dirname, 'host-init.sh')];
  }

  /** Returns the nsenter options for the namespaces that `initCommand` creates. */
  protected namespaceFlags(): string[] {
    return ['-m', '-u', '-i', '-n', '-p'];
  }

  /** Configures the host after it has been connected to the switch. */
  protected async finishBoot(isFresh: boolean): Promise<void> {
    // New namespaces inherit IP forwarding from the machine. On a real host it is off at boot, and the container engine
    // checks it.
    const forwarding = 'echo 0 > /proc/sys/net/ipv4/ip_forward';
    const firstBoot = isFresh ? this.#firstBootScript() : '';
    await this.mustExec([firstBoot, forwarding, this.#networkScript()].join('\n'));
  }

  /**
   * Simulates a power failure and resolves once all of the host's processes are dead. Unsynced writes are not lost,
   * because the kernel keeps running.
   */
  async powerCut(): Promise<void> {
    const dead = this.processes;
    if (this.#init === null) return;
    killProcess(this.#init);
    const cgroups = () => [...this.cgroups, ...gatesOf(this.dir)];
    const isDead = () => {
      // A frozen process dies only after it is thawed. Thaw on every check, because Trellis's guard process, which
      // freezes services that lose their lease, may freeze a cgroup again before it exits.
      for (const cgroup of cgroups()) thawCgroup(cgroup);
      return !dead.some(isRunning);
    };
    await waitUntil(isDead, 10_000, `powering off ${this.name}`);
    this.#init = this.#supervisor = this.#engine = null;
    await this.#options.lanSwitch.unplug(this.index);
    for (const cgroup of cgroups()) removeCgroup(cgroup);
    this.#options.onProcesses();
  }

  /** Runs a command on the host and waits for it to finish. A string is run by the shell. */
  async exec(
    command: string | readonly string[],
    options: ExecOptions = {},
  ): Promise<CommandResult> {
    const timeoutMs = options.timeoutMs ?? 30_000;
    const inner = typeof command === 'string' ? ['sh', '-c', command] : command;
    // Run `timeout` inside the host, because killing nsenter would leave the command running.
    const limited = ['timeout', '-s', 'KILL', String(timeoutMs / 1000), ...inner];
    return runCommand('nsenter', this.#enter(limited, options.env), {
      ...options,
      timeoutMs: timeoutMs + 5_000,
    });
  }

  /** Runs a command on the host and returns its standard output. Throws COMMAND_FAILED for a nonzero exit code. */
  async mustExec(command: string | readonly string[], options: ExecOptions = {}): Promise<string> {
    const result = await this.exec(command, options);
    if (result.code === 0) return result.stdout;
    const text = typeof command === 'string' ? command.trim() : command.join(' ');
    const reason = `exit code ${result.code}: ${result.stderr.trim() || result.stdout.trim()}`;
    throw commandFailed(`${this.name}: ${text.slice(0, 300)}`, reason);
  }

  /** Starts a background process on the host, with its output going to a log file on the machine. */
  async spawn(
    command: string | readonly string[],
    options: SpawnOptions = {},
  ): Promise<HostProcess> {
    const number = ++this.#spawned;
    const logFile = join(
      this.dir,
      'logs',
      `${options.label ?? 'process'}-${number}-${Date.now() % 1_000_000}.log`,
    );
    const inner = typeof command === 'string' ? ['sh', '-c', `exec ${command}`] : command;
    const pidFile = `/run/testbed/${randomUUID()}.pid`;
    const script = `echo $$ > ${pidFile}.new && mv ${pidFile}.new ${pidFile} && exec "$@"`;
    const log = openSync(logFile, 'a');
    const args = this.#enter(['sh', '-c', script, 'sh', ...inner], options.env);
    const child = spawn('nsenter', args, { stdio: ['ignore', log, log], detached: true });
    closeSync(log);
    child.unref();
    const exited = exitOf(child);
    const pid = await this.#readPid(pidFile, exited);
    return {
      pid,
      logFile,
      exited,
      log: () => readFileSync(logFile, 'utf8'),
      signal: async (signal) => {
        await this.exec(['kill', '-s', signal, String(pid)]);
      },
    };
  }

  /** Runs the working tree's `trellis` CLI on the host. */
  trellis(args: readonly string[], options: ExecOptions = {}): Promise<CommandResult> {
    return this.exec(['trellis', ...args], options);
  }

  docker(args: readonly string[], options: ExecOptions = {}): Promise<CommandResult> {
    return this.exec(['docker', ...args], options);
  }

  /** Starts dockerd and waits up to 30 seconds for it to respond. Does nothing if it is already running. */
  async startEngine(): Promise<void> {
    if (this.#engine !== null) return;
    this.#engine = await this.spawn(['dockerd'], { label: 'dockerd' });
    const engine = this.#engine;
    let hasExited = false;
    void engine.exited.then(() => (hasExited = true));
    const wait =
      'for i in $(seq 600); do curl -fs -m 2 -o /dev/null --unix-socket /run/docker.sock http://d/_ping && exit 0; sleep 0.05; done; exit 1';
    const answer = await this.exec(wait, { timeoutMs: 35_000 });
    if (answer.code === 0 && !hasExited) return;
    throw new ClusterError('ENGINE_UNREACHABLE', {
      endpoint: `${this.name}:/run/docker.sock`,
      reason: `dockerd ${hasExited ? 'exited' : 'did not start in time'}, and its last output was: ${lastLines(engine.log())}`,
      todo: hasExited ? 'fix the problem and try again' : 'try again when the machine is less busy',
    });
  }

  /** Merges settings such as { 'live-restore': true } into dockerd's configuration. They apply at its next start. */
  configureEngine(settings: Readonly<Record<string, unknown>>): void {
    const path = '/etc/docker/daemon.json';
    const current = JSON.parse(this.readFile(path)) as Record<string, unknown>;
    this.writeFile(path, JSON.stringify({ ...current, ...settings }));
  }

  /**
   * Stops dockerd. With `stop`, dockerd shuts down cleanly and stops its containers, unless live-restore is set. With
   * `kill`, dockerd dies abruptly and the containers keep running. In that case, unless live-restore is set, dockerd
   * 20.10 stops the containers when it next starts and ignores their restart policy.
   */
  async stopEngine(how: 'stop' | 'kill' = 'stop'): Promise<void> {
    // Use the PID file, because something else on the host, such as an installer, may have started dockerd.
    const pid = (await this.exec('cat /run/docker.pid')).stdout.trim();
    if (pid !== '') {
      const script = `kill -s ${how === 'stop' ? 'TERM' : 'KILL'} ${pid}; while kill -0 ${pid} 2>/dev/null; do sleep 0.02; done`;
      await this.mustExec(script);
      if (how === 'kill') await this.exec('rm -f /run/docker.pid');
    }
    this.#engine = null;
  }

  /** Changes the host's IP address as DHCP would. The old address is removed immediately. */
  async changeAddress(ip: string): Promise<void> {
    this.ip = ip;
    await this.mustExec(`ip addr flush dev eth0\n${this.#networkScript()}`);
    this.#options.onProcesses();
  }

  readFile(path: string): string {
    return readFileSync(this.#fileInside(path), 'utf8');
  }

  writeFile(path: string, content: string | Uint8Array, mode = 0o644): void {
    const file = this.#fileInside(path);
    mkdirSync(dirname(file), { recursive: true });
    // An absolute link would lead out of the host, to a file of the real machine.
    if (lstatSync(file, { throwIfNoEntry: false })?.isSymbolicLink() === true) rmSync(file);
    writeFileSync(file, content);
    chmodSync(file, mode);
  }

  exists(path: string): boolean {
    return existsSync(this.#fileInside(path));
  }

  /**
   * Maps a path inside the simulated host to a path on the real machine. While the host is off, only the files that the
   * host itself wrote are visible.
   */
  #fileInside(path: string): string {
    return join(this.isOn ? this.rootPath : join(this.dir, 'upper'), path);
  }

  #on(): ProcessId {
    if (this.#init === null) refuse(`${this.name} is off`, 'boot it first');
    return this.#init;
  }

  #enter(command: readonly string[], env: Readonly<Record<string, string>> = {}): string[] {
    const all: Record<string, string> = {
      PATH: `${nodeDir}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
      HOME: '/root',
      LANG: 'C.UTF-8',
      TRELLIS_BOOT_ID_PATH: '/run/boot-id',
      TRELLIS_HARDWARE_ROOT: '/run/hardware',
      ...env,
    };
    const pairs = Object.entries(all).map(([name, value]) => `${name}=${value}`);
    const target = ['-t', String(this.#on().pid), ...this.namespaceFlags(), '-r', '-w'];
    return [...target, '--', 'env', '-i', ...pairs, ...command];
  }

  /** Starts the simulated host's init process and returns its PID as seen from the real machine. */
  async #startInit(): Promise<number> {
    const { diesWithParent, lower } = this.#options;
    const env = {
      HOST_DIR: this.dir,
      HOST_NAME: this.name,
      REPO_DIR: repoDir,
      NODE_DIR: nodeDir,
      ...(lower === undefined ? {} : { HOST_LOWER: lower }),
    };
    const log = openSync(join(this.dir, 'logs', 'init.log'), 'a');
    const child = startDetached(this.initCommand(), { diesWithParent, stderr: log, env });
    closeSync(log);
    this.#supervisor = child.pid === undefined ? null : processId(child.pid);
    this.#options.onProcesses();
    const line = await firstLine(child);
    const match = /^ready (\d+)$/.exec(line);
    if (match) return Number(match[1]);
    const reason = readFileSync(join(this.dir, 'logs', 'init.log'), 'utf8').slice(-500);
    throw commandFailed(`boot of ${this.name}`, reason);
  }

  /**
   * Returns the first-boot script. It removes any Trellis installation inherited from the machine, and clears the DNS
   * configuration because the host has no internet access.
   */
  #firstBootScript(): string {
    // Tests set this to a build of the work tree, which starts faster than the sources.
    const command = process.env['TRELLIS_LOCAL_COMMAND'] || `${repoDir}/bootstrap/trellis.mjs`;
    const shim = `#!/bin/sh\\nexec "${process.execPath}" "${command}" "$@"\\n`;
    const engine = JSON.stringify({
      'cgroup-parent': `/${this.#options.cgroup}`,
      'storage-driver': 'overlay2',
    });
    return `
      rm -rf /var/lib/trellis /etc/trellis /usr/local/bin/trellis /usr/local/lib/trellis /var/log/trellis*
      rm -rf /etc/systemd/system/trellis* /etc/init.d/trellis /etc/docker
      mkdir -p /etc/docker
      echo '${engine}' > /etc/docker/daemon.json
      echo ${this.name} > /etc/hostname
      rm -f /etc/resolv.conf; : > /etc/resolv.conf
      printf '127.0.0.1 localhost\\n::1 localhost\\n127.0.1.1 ${this.name}\\n' > /etc/hosts
      ${this.#options.hasTrellis ? `printf '${shim}' > /usr/local/bin/trellis; chmod 755 /usr/local/bin/trellis` : ''}`;
  }

  #networkScript(): string {
    return `
      ip addr add ${this.ip}/${prefixLength} dev eth0
      ip link set eth0 up
      ip route replace default via ${gatewayAddress}`;
  }

  async #readPid(pidFile: string, exited: Promise<number>): Promise<number> {
    const path = `${this.rootPath}${pidFile}`;
    let code: number | null = null;
    void exited.then((value) => (code = value));
    await waitUntil(() => existsSync(path) || code !== null, 10_000, 'starting a process');
    if (!existsSync(path)) throw commandFailed('spawn', `exit code ${code}`);
    return Number(readFileSync(path, 'utf8'));
  }
}

/** Polls until a condition holds. Process exits and new files produce no events across namespaces. */
async function waitUntil(holds: () => boolean, withinMs: number, what: string): Promise<void> {
  const deadline = Date.now() + withinMs;
  while (!holds()) {
    if (Date.now() > deadline)
      throw new ClusterError('TIMED_OUT', { what, seconds: withinMs / 1000, todo: 'try again' });
    await new Promise((next) => setTimeout(next, 5));
  }
}

function exitOf(child: ChildProcess): Promise<number> {
  return new Promise((settle) => {
    child.on('error', () => settle(127));
    child.on('exit', (code) => settle(code ?? 137));
  });
}

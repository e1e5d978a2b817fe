/**
 * A cluster of Debian hosts with systemd, installed as users do it: the first host with `install.sh` from a bundle, the others
 * with the command that `trellis invite` prints. Everything of `TestCluster` works, except starting and signaling daemons: use
 * `systemctl` for that.
 *
 *   const cluster = await SystemdCluster.install({ hosts: 3 });
 *   try {
 *     await makeImage(cluster.host(0), 'demo/app:1');          // or: await cluster.loadImage(0, '/path/rootfs.tar', 'demo/db:1')
 *     cluster.host(0).writeFile('/root/app/compose.yaml', text);
 *     await cluster.json(0, ['apply', '-f', '/root/app/compose.yaml', '--wait']);
 *     await cluster.host(1).mustExec('systemctl restart trellis');
 *     await cluster.onLan(['curl', `http://${cluster.host(2).ip}:8080/`]);
 *     await cluster.reboot(0, 1, 2);                           // graceful, all at once
 *     await cluster.host(0).powerOff();                        // graceful; or powerCut()
 *     await cluster.powerOn(0);
 *   } finally {
 *     await cluster.destroy();
 *   }
 *
 * A power cut kills all processes of a host but keeps the machine's page cache. `/srv` of a host is the plain directory
 * `<host.dir>/srv`. Hosts can attach loop devices and mount btrfs.
 */
import { copyFileSync } from 'node:fs';
import { buildBundle } from '../../bootstrap/release/build.ts';
import { runCommand } from '../../bootstrap/local-cluster/run-command.ts';
import type { CommandOptions, CommandResult } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';
import { TestCluster } from './cluster.ts';
import { SystemdHost } from './systemd-host.ts';
import { systemdRoot } from './systemd-root.ts';
import { Testbed } from './testbed.ts';

export interface SystemdOptions {
  readonly hosts: number;
  /** The path of a bundle archive. By default, one is built from this checkout. */
  readonly bundle?: string;
  /** More Debian packages to install on the hosts. */
  readonly packages?: readonly string[];
  /** Debian packages to put into apt's cache, so that Trellis can install them. */
  readonly cached?: readonly string[];
  /** How many more hosts to boot without Trellis. */
  readonly spareHosts?: number;
  readonly hostClass?: typeof SystemdHost;
}

const slow = { timeoutMs: 5 * 60_000 };

export class SystemdCluster extends TestCluster {
  #bundle: Promise<string> | undefined;

  /** Boots hosts that have a running Docker engine but no Trellis. */
  static async boot(
    hosts: number,
    packages?: readonly string[],
    cached?: readonly string[],
    hostClass = SystemdHost,
  ): Promise<SystemdCluster> {
    const lower = await systemdRoot(packages, cached);
    const options = { hosts, lower, hostClass, engines: false, hasTrellis: false };
    return new SystemdCluster(await Testbed.create(options));
  }

  /** Boots hosts and installs Trellis on them. Resolves when all are ready and logged in. */
  static async install(options: SystemdOptions): Promise<SystemdCluster> {
    const cluster = await SystemdCluster.boot(
      options.hosts + (options.spareHosts ?? 0),
      options.packages,
      options.cached,
      options.hostClass,
    );
    try {
      await cluster.runInstaller(0, ['--name', 'testbed'], options.bundle);
      await cluster.#joinOthers(options.hosts);
      return cluster;
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
  }

  host(index: number): SystemdHost {
    return this.bed.host(index) as SystemdHost;
  }

  /** Builds the bundle of this checkout on the first call, and returns its path. */
  checkoutBundle(): Promise<string> {
    this.#bundle ??= buildBundle(`${this.bed.dir}/bundle`).then(({ file }) => file);
    return this.#bundle;
  }

  /** Unpacks a bundle, by default this checkout's, into /root/trellis and runs its `install.sh`. */
  async runInstaller(index: number, args: readonly string[], bundle?: string): Promise<void> {
    const host = this.host(index);
    copyFileSync(bundle ?? (await this.checkoutBundle()), `${host.rootPath}/root/trellis.tar.gz`);
    await host.mustExec('cd /root && rm -rf trellis && tar -xzf trellis.tar.gz', slow);
    await host.mustExec(['sh', '/root/trellis/share/install.sh', ...args], slow);
  }

  /**
   * Imports a root file system archive from this machine as an image. `changes` are Dockerfile lines, such as `CMD
   * […]`.
   */
  async loadImage(
    index: number,
    archive: string,
    reference: string,
    changes: readonly string[] = [],
  ): Promise<void> {
    const host = this.host(index);
    copyFileSync(archive, `${host.rootPath}/root/image.tar`);
    const flags = changes.flatMap((change) => ['--change', change]);
    await host.mustExec(['docker', 'import', ...flags, '/root/image.tar', reference], slow);
    await host.mustExec(['rm', '/root/image.tar']);
  }

  /** Returns a command line that runs one of this machine's programs on the testbed LAN, outside all hosts. */
  lanCommand(command: readonly string[]): [string, ...string[]] {
    return ['nsenter', '-t', String(this.bed.switch.pid), '-n', '--', ...command];
  }

  /** Runs one of this machine's programs on the testbed LAN. */
  onLan(command: readonly string[], options?: CommandOptions): Promise<CommandResult> {
    const [program, ...args] = this.lanCommand(command);
    return runCommand(program, args, options);
  }

  /** Gracefully reboots these hosts, all at once. Resolves when each is logged in again. */
  async reboot(...indexes: readonly number[]): Promise<void> {
    await Promise.all(indexes.map((index) => this.host(index).reboot()));
    await Promise.all(indexes.map((index) => this.#loginAfterBoot(index)));
  }

  /** Boots a host that is off. Resolves when it is logged in again. */
  override async powerOn(index: number): Promise<void> {
    await this.host(index).boot();
    await this.#loginAfterBoot(index);
  }

  async #loginAfterBoot(index: number): Promise<void> {
    await eventually(() => this.ask(index, 'cluster/info'), {
      withinMs: 120_000,
      everyMs: 250,
      what: `the daemon of ${this.host(index).name} responds`,
    });
    await this.login(index);
  }

  async #joinOthers(count: number): Promise<void> {
    const keys = this.host(0).readFile('/var/lib/trellis/first-keys.txt');
    // Older releases use the first wording.
    const passphrase = /Passphrase.*shown only (?:now|once\)):\s+(\S+)/.exec(keys)?.[1];
    if (passphrase === undefined) throw new Error('the installer saved no passphrase');
    this.passphrase = passphrase;
    const others = this.bed.hosts.slice(1, count);
    if (others.length > 0) {
      const invite = ['invite', '--uses', String(others.length)];
      const { command } = await this.json<{ command: string }>(0, invite);
      await Promise.all(others.map((host) => host.mustExec(command, slow)));
    }
    await this.waitReady(count);
    await Promise.all(others.map(({ index }) => this.login(index)));
  }
}

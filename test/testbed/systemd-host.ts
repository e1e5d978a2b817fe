/** A testbed host that runs systemd as its init process. `SystemdCluster` creates these hosts. */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { gatewayAddress, prefixLength } from '../../bootstrap/local-cluster/lan-switch.ts';
import { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { isRunning } from '../../bootstrap/local-cluster/process-id.ts';
import { eventually } from '../await.ts';

const cgroupRoot = '/sys/fs/cgroup';

export class SystemdHost extends LocalHost {
  override get cgroups(): readonly string[] {
    return [...new Set(this.#cgroupsByHierarchy().map(({ name }) => name))];
  }

  /** Resolves when systemd has finished starting its units. */
  override async boot(): Promise<void> {
    if (!existsSync(path.join(this.dir, 'upper'))) this.#configure();
    await super.boot();
  }

  /** Shuts the host down gracefully, and resolves when it is off. */
  async powerOff(withinMs = 180_000): Promise<void> {
    await this.#shutDown('poweroff', withinMs);
  }

  /** Shuts the host down gracefully and boots it again. */
  async reboot(withinMs = 180_000): Promise<void> {
    await this.#shutDown('reboot', withinMs);
    await this.boot();
  }

  /** Returns the output of `journalctl` with these options. The journal survives reboots. */
  journal(...options: readonly string[]): Promise<string> {
    return this.mustExec(['journalctl', '--no-pager', '--quiet', ...options]);
  }

  protected override initCommand(): string[] {
    const dirs = this.#cgroupsByHierarchy().map(({ root, name }) => path.join(root, name));
    return ['sh', path.join(import.meta.dirname, 'systemd-init.sh'), ...dirs];
  }

  protected override namespaceFlags(): string[] {
    return [...super.namespaceFlags(), '-C', '-T'];
  }

  protected override async finishBoot(): Promise<void> {
    const isUp = async (): Promise<boolean> => {
      const { stdout } = await this.exec(['systemctl', 'is-system-running']);
      return ['running', 'degraded'].includes(stdout.trim());
    };
    await eventually(isUp, { withinMs: 180_000, everyMs: 250, what: `${this.name} has booted` });
  }

  async #shutDown(verb: 'poweroff' | 'reboot', withinMs: number): Promise<void> {
    const { processes } = this;
    // The shutdown may kill the command before it exits, so its exit code is ignored.
    await this.exec(['systemctl', verb]);
    await eventually(() => !processes.some(isRunning), {
      withinMs,
      what: `${this.name} has shut down`,
    });
    // The host is already off; this only removes its cgroups and its network port.
    await this.powerCut();
  }

  #configure(): void {
    this.writeFile('/etc/hostname', `${this.name}\n`);
    this.writeFile('/etc/hosts', `127.0.0.1 localhost\n127.0.1.1 ${this.name}\n`);
    this.writeFile('/etc/machine-id', `${randomBytes(16).toString('hex')}\n`);
    const network = [
      '[Match]\nName=eth0\n[Network]',
      `Address=${this.ip}/${prefixLength}`,
      `Gateway=${gatewayAddress}`,
      'LinkLocalAddressing=no\n',
    ];
    this.writeFile('/etc/systemd/network/eth0.network', network.join('\n'));
  }

  /**
   * With cgroup v1, the host is placed below the test run's cgroups, so their limits apply to it. cgroup v2 does not
   * enable controllers for the children of a cgroup that has processes, so there the host is placed at the top level.
   */
  #cgroupsByHierarchy(): { readonly root: string; readonly name: string }[] {
    const [own = ''] = super.cgroups;
    if (existsSync(`${cgroupRoot}/cgroup.controllers`)) return [{ root: cgroupRoot, name: own }];
    const lines = readFileSync('/proc/self/cgroup', 'utf8').trim().split('\n');
    return lines.map((line) => {
      const [, controller = '', parent = ''] = line.split(':');
      const hierarchy = controller.replace('name=', '') || 'unified';
      return { root: path.join(cgroupRoot, hierarchy), name: path.join('.', parent, own) };
    });
  }
}

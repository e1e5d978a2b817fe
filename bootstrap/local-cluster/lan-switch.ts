/**
 * The virtual switch that connects the simulated hosts on this machine. It is a bridge in its own network namespace, so
 * the packet filters of container engines on the machine never see its frames. The switch owns the gateway address and
 * has no other routes, so packets to any other network get an immediate "unreachable" reply.
 */
import { oneAtATime } from '../../daemon/base/one-at-a-time.ts';
import { mustRun } from './run-command.ts';

export const gatewayAddress = '10.44.0.254';
export const prefixLength = 24;

export function hostAddress(index: number): string {
  return `10.44.0.${index + 1}`;
}

export class LanSwitch {
  /** The process that keeps the network namespace alive. */
  readonly pid: number;
  /** Serializes changes, so that an older rule set cannot overwrite a newer one. */
  readonly #serialized = oneAtATime();

  constructor(pid: number) {
    this.pid = pid;
  }

  /** Creates the bridge. Call it once per namespace. */
  async setUp(): Promise<void> {
    await this.inside(`
      ip link set lo up
      ip link add br0 type bridge
      ip addr add ${gatewayAddress}/${prefixLength} dev br0
      ip link set br0 up
      echo 1 > /proc/sys/net/ipv4/ip_forward`);
  }

  /** Connects a host with a veth pair, whose far end becomes eth0 in the namespace of `initPid`. */
  async plug(host: number, initPid: number): Promise<void> {
    await this.unplug(host);
    await this.inside(`
      ip link add ${port(host)} type veth peer name eth0 address ${macAddress(host)} netns ${initPid}
      ip link set ${port(host)} master br0
      ${this.portScript(host)}`);
  }

  /** Removes the host's switch port, and its eth0 along with it, if they exist. */
  async unplug(host: number): Promise<void> {
    await this.inside(`ip link del ${port(host)} 2>/dev/null || true`);
  }

  /** Returns the commands that activate a host's new switch port. */
  protected portScript(host: number): string {
    return `ip link set ${port(host)} up`;
  }

  protected inside(script: string): Promise<string> {
    return this.inNamespace(['sh', '-e', '-s'], script);
  }

  protected inNamespace(command: string[], input: string): Promise<string> {
    const run = () =>
      mustRun('nsenter', ['-t', String(this.pid), '-n', '--', ...command], { input });
    return this.#serialized(run);
  }
}

/**
 * Returns a MAC address for a host that stays the same across reboots. If it changed, the host would be unreachable for
 * seconds because of stale ARP caches.
 */
export function macAddress(host: number): string {
  return `02:54:00:00:00:${(host + 1).toString(16).padStart(2, '0')}`;
}

export function port(host: number): string {
  return `p${host}`;
}

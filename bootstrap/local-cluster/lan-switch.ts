/**
 * The virtual switch that connects the simulated hosts on this machine. It is a bridge in its own network namespace, so
 * the packet filters of container engines on the machine never see its frames. It can disconnect hosts, drop packets
 * and limit bandwidth, per host and per direction.
 *
 * Packet loss and one-way blocks use an nftables bridge table that is regenerated and replaced atomically on every
 * change. The switch owns the gateway address, so a disconnected host also loses its gateway. The switch has no other
 * routes, so packets to any other network get an immediate "unreachable" reply.
 */
import { mustRun } from './run-command.ts';
import { ClusterError } from '../../daemon/errors.ts';

export const gatewayAddress = '10.44.0.254';
export const prefixLength = 24;

export function hostAddress(index: number): string {
  return `10.44.0.${index + 1}`;
}

/** Byte counters of a host's switch port, from the host's point of view. */
export interface Traffic {
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

export class LanSwitch {
  /** The process that keeps the network namespace alive. */
  readonly pid: number;
  readonly #cut = new Set<number>();
  /** Directions in which all frames are dropped, as 'from>to'. */
  readonly #dropped = new Set<string>();
  readonly #lossPercent = new Map<number, number>();
  readonly #kbit = new Map<number, number>();
  /** Serializes changes, so that an older rule set cannot overwrite a newer one. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(pid: number) {
    this.pid = pid;
  }

  /** Creates the bridge. Call it once per namespace. */
  async setUp(): Promise<void> {
    await this.#inside(`
      ip link set lo up
      ip link add br0 type bridge
      ip addr add ${gatewayAddress}/${prefixLength} dev br0
      ip link set br0 up
      echo 1 > /proc/sys/net/ipv4/ip_forward`);
  }

  /** Connects a host with a veth pair, whose far end becomes eth0 in the namespace of `initPid`. */
  async plug(host: number, initPid: number): Promise<void> {
    await this.unplug(host);
    await this.#inside(`
      ip link add ${port(host)} type veth peer name eth0 address ${macAddress(host)} netns ${initPid}
      ip link set ${port(host)} master br0
      ip link set ${port(host)} ${this.#cut.has(host) ? 'down' : 'up'}
      ${this.#slowCommand(host)}`);
  }

  /** Removes the host's switch port, and its eth0 along with it, if they exist. */
  async unplug(host: number): Promise<void> {
    await this.#inside(`ip link del ${port(host)} 2>/dev/null || true`);
  }

  /**
   * Blocks all traffic to and from a host by taking its switch port down, while the host's own interface stays
   * configured. If the host is powered off, it will be disconnected when it boots.
   */
  async cut(host: number): Promise<void> {
    this.#cut.add(host);
    await this.#inside(
      `if ip link show ${port(host)} >/dev/null 2>&1; then ip link set ${port(host)} down; fi`,
    );
  }

  /** Removes all simulated network faults from a host: disconnection, one-way blocks, packet loss and bandwidth limits. */
  async heal(host: number): Promise<void> {
    this.#cut.delete(host);
    this.#lossPercent.delete(host);
    const wasSlow = this.#kbit.delete(host);
    for (const pair of this.#dropped) {
      if (pair.split('>').includes(String(host))) this.#dropped.delete(pair);
    }
    await this.#render();
    await this.#inside(
      `ip link set ${port(host)} up${wasSlow ? `\ntc qdisc del dev ${port(host)} root` : ''}`,
    );
  }

  async healAll(): Promise<void> {
    const hosts = new Set([...this.#cut, ...this.#lossPercent.keys(), ...this.#kbit.keys()]);
    this.#dropped.clear();
    await this.#render();
    for (const host of hosts) await this.heal(host);
  }

  /** Drops every frame from one host to another, leaving the opposite direction open. */
  async oneWay(from: number, to: number): Promise<void> {
    this.#dropped.add(`${from}>${to}`);
    await this.#render();
  }

  /** Drops this percentage of the frames from the host and, independently, to the host. Pass 0 to stop. */
  async lose(host: number, percent: number): Promise<void> {
    if (!(percent >= 0 && percent <= 100))
      throw new ClusterError('INVALID', {
        reason: `packet loss must be from 0 to 100 percent, not ${percent}`,
      });
    this.#lossPercent.set(host, percent);
    await this.#render();
  }

  /**
   * Limits the bandwidth of traffic to the host. Pass 0 to remove the limit. Traffic from the host is not limited,
   * unless the receiving host has a limit of its own.
   */
  async slow(host: number, kbit: number): Promise<void> {
    const wasSlow = this.#kbit.has(host);
    if (kbit > 0) this.#kbit.set(host, kbit);
    else this.#kbit.delete(host);
    await this.#inside(
      `${wasSlow ? `tc qdisc del dev ${port(host)} root` : ''}\n${this.#slowCommand(host)}`,
    );
  }

  /**
   * Partitions the network so that hosts in different groups cannot reach each other. Replaces any earlier partition or
   * one-way block.
   */
  async partition(groups: readonly (readonly number[])[]): Promise<void> {
    this.#dropped.clear();
    groups.forEach((group, i) => {
      const others = groups.filter((_, j) => j !== i).flat();
      for (const from of group) for (const to of others) this.#dropped.add(`${from}>${to}`);
    });
    await this.#render();
  }

  /** Returns the bytes sent and received since the host was connected, including frame headers. */
  async traffic(host: number): Promise<Traffic> {
    const [link] = JSON.parse(await this.#inside(`ip -s -j link show ${port(host)}`)) as [
      { stats64: { rx: { bytes: number }; tx: { bytes: number } } },
    ];
    return { sentBytes: link.stats64.rx.bytes, receivedBytes: link.stats64.tx.bytes };
  }

  #slowCommand(host: number): string {
    const kbit = this.#kbit.get(host);
    if (kbit === undefined) return '';
    return `tc qdisc add dev ${port(host)} root tbf rate ${kbit}kbit burst ${Math.max(16, kbit >> 6)}kb latency 400ms`;
  }

  #render(): Promise<string> {
    const losses = [...this.#lossPercent].filter(([, percent]) => percent > 0);
    const loss = (keyword: string) =>
      losses.map(
        ([host, percent]) =>
          `${keyword} "${port(host)}" numgen random mod 1000 <= ${Math.ceil(percent * 10) - 1} drop`,
      );
    const drops = [...this.#dropped].map((pair) => {
      const [from, to] = pair.split('>').map(Number) as [number, number];
      return `iifname "${port(from)}" oifname "${port(to)}" drop`;
    });
    const chain = (hook: string, rules: string[]) =>
      `chain ${hook} {\ntype filter hook ${hook} priority 0;\n${rules.join('\n')}\n}`;
    const text = [
      'table bridge faults {}',
      'delete table bridge faults',
      'table bridge faults {',
      chain('forward', [...drops, ...loss('iifname'), ...loss('oifname')]),
      chain('input', loss('iifname')),
      chain('output', loss('oifname')),
      '}',
    ].join('\n');
    return this.#inNamespace(['nft', '-f', '-'], text);
  }

  #inside(script: string): Promise<string> {
    return this.#inNamespace(['sh', '-e', '-s'], script);
  }

  #inNamespace(command: string[], input: string): Promise<string> {
    const run = () =>
      mustRun('nsenter', ['-t', String(this.pid), '-n', '--', ...command], { input });
    const result = this.#queue.then(run);
    this.#queue = result.catch(() => undefined); // The caller receives the error, and the queue continues with the next change.
    return result;
  }
}

/**
 * Returns a MAC address for a host that stays the same across reboots. If it changed, the host would be unreachable for
 * seconds because of stale ARP caches.
 */
function macAddress(host: number): string {
  return `02:54:00:00:00:${(host + 1).toString(16).padStart(2, '0')}`;
}

function port(host: number): string {
  return `p${host}`;
}

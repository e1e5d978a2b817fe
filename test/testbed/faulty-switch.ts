/**
 * A switch that can disconnect hosts, drop packets and limit bandwidth, per host and per direction.
 *
 * Packet loss and one-way blocks use an nftables bridge table that is regenerated and replaced atomically on every
 * change. The switch owns the gateway address, so a disconnected host also loses its gateway.
 */
import { LanSwitch, port } from '../../bootstrap/local-cluster/lan-switch.ts';
import { ClusterError } from '../../daemon/base/errors.ts';

/** Byte counters of a host's switch port, from the host's point of view. */
export interface Traffic {
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

export class FaultySwitch extends LanSwitch {
  readonly #cut = new Set<number>();
  /** Directions in which all frames are dropped, as 'from>to'. */
  readonly #dropped = new Set<string>();
  readonly #lossPercent = new Map<number, number>();
  readonly #kbit = new Map<number, number>();

  /**
   * Blocks all traffic to and from a host by taking its switch port down, while the host's own interface stays
   * configured. If the host is powered off, it will be disconnected when it boots.
   */
  async cut(host: number): Promise<void> {
    this.#cut.add(host);
    await this.inside(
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
    await this.inside(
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
    await this.inside(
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
    const [link] = JSON.parse(await this.inside(`ip -s -j link show ${port(host)}`)) as [
      { stats64: { rx: { bytes: number }; tx: { bytes: number } } },
    ];
    return { sentBytes: link.stats64.rx.bytes, receivedBytes: link.stats64.tx.bytes };
  }

  protected override portScript(host: number): string {
    const state = this.#cut.has(host) ? 'down' : 'up';
    return `ip link set ${port(host)} ${state}\n${this.#slowCommand(host)}`;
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
    return this.inNamespace(['nft', '-f', '-'], text);
  }
}

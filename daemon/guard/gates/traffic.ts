/**
 * The traffic gate is a second line of defense that the kernel enforces without any running process. Packets to and
 * from an exclusive container pass only while its address is in an nftables set whose elements time out when the lease
 * expires. Traffic therefore stops in time even if the guard and daemon are killed.
 *
 * It uses a dedicated nftables table, whose chains run before all other packet filter rules. A drop there is final,
 * even for established connections. Its set timeouts have millisecond precision, which ipset lacks. A single
 * interactive nft process receives all updates on standard input, because spawning one per update costs twenty times as
 * much. Each line is one transaction. The sequence "add, delete, add" resets a timeout on every kernel, even if the
 * element has expired.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { reasonOf } from '../../base/errors.ts';
import type { Log } from '../../base/ports.ts';

/** The chain priority. It runs before priority 0, where container engines and iptables put their rules. */
const priority = -20;
/** Maximum number of addresses in one nft command. A line with several commands is one transaction. */
const addressesPerLineMax = 256;
const restartMs = 1_000;
/**
 * A lease that expires further in the future than this is treated as never expiring, so its addresses get no nftables
 * timeout. This applies to leases held without renewal.
 */
const endlessMs = 86_400_000;
/** Maximum unread input for a slow nft process. Beyond this, it is restarted and sent the complete state. */
const unreadBytesMax = 1 << 20;
const errorCharsMax = 300;

export interface TrafficState {
  readonly addresses: readonly string[];
  /**
   * The time until which traffic may pass, on the clock used for lease deadlines. Null blocks traffic, and a time more
   * than `endlessMs` ahead means no limit.
   */
  readonly untilMs: number | null;
}

export class TrafficGate {
  readonly #table: string;
  readonly #log: Log;
  readonly #nowMs: () => number;
  readonly #command: readonly string[];
  readonly #leases = new Map<string, TrafficState>();
  #child: ChildProcess | null = null;
  #restart: NodeJS.Timeout | null = null;
  #repairTimer: NodeJS.Timeout | null = null;
  /** The number of errors that nft has reported so far. */
  #faults = 0;
  #isClosed = false;
  /**
   * The reason why the nftables rules are not working, or null if they work. This is only a warning, because freezing
   * the workload is what guarantees exclusivity.
   */
  fault: string | null = null;

  constructor(options: {
    /**
     * The first 8 digits of the cluster id and the first 4 of the host id. They name the table, since several hosts may
     * share a machine.
     */
    readonly cluster8: string;
    readonly host4: string;
    readonly log: Log;
    /** Returns the current time on the clock used for lease deadlines, which includes time spent suspended. */
    readonly nowMs: () => number;
    /** An alternative command for running nft, for example in another network namespace. */
    readonly command?: readonly string[];
  }) {
    this.#table = `trellis_x_${options.cluster8}_${options.host4}`;
    this.#log = options.log;
    this.#nowMs = options.nowMs;
    this.#command = options.command ?? ['nft'];
  }

  /**
   * Sets the addresses to filter for each lease, and starts nft if there are any. Unlisted addresses are no longer
   * filtered. `open` has the deadlines of the leases that this host holds, so that a running workload is not blocked
   * when its addresses are first added.
   */
  setLeases(
    wanted: ReadonlyMap<string, readonly string[]>,
    open: ReadonlyMap<string, number> = new Map(),
  ): void {
    let isChanged = false;
    for (const name of this.#leases.keys()) {
      if (!wanted.has(name)) isChanged = this.#leases.delete(name) || isChanged;
    }
    for (const [name, addresses] of wanted) {
      const known = this.#leases.get(name);
      const usable = addresses.filter(isIpv4);
      if (known?.addresses.join() === usable.join()) continue;
      this.#leases.set(name, {
        addresses: usable,
        untilMs: known?.untilMs ?? open.get(name) ?? null,
      });
      isChanged = true;
    }
    if (!isChanged) return;
    if (this.#child === null && this.#leases.size > 0) this.#start();
    else this.#writeAll();
  }

  /** Lets the lease's traffic pass until the given time, or blocks it if null. Takes effect at the next `flush`. */
  set(name: string, untilMs: number | null): void {
    const known = this.#leases.get(name);
    if (known === undefined) return;
    this.#leases.set(name, { ...known, untilMs });
    this.#dirty.add(name);
  }

  readonly #dirty = new Set<string>();

  /** Sends all pending changes to the kernel in as few transactions as possible. */
  flush(): void {
    if (this.#dirty.size === 0) return;
    const states = [...this.#dirty].flatMap((name) => this.#leases.get(name) ?? []);
    this.#dirty.clear();
    const live = [...this.#leases.values()].filter(({ untilMs }) => untilMs !== null);
    const count = (some: readonly TrafficState[]): number =>
      some.reduce((sum, { addresses }) => sum + addresses.length, 0);
    // nft reads its input one byte at a time, and refilling the set names each address once instead of three times.
    const isRefill = count(live) <= Math.min(addressesPerLineMax, 2 * count(states));
    this.#write(isRefill ? [this.#refillLine(live)] : this.#refreshLines(states));
  }

  /** Stops nft but leaves the table in place, so that its entries still expire on time. */
  close(): void {
    this.#isClosed = true;
    if (this.#restart !== null) clearTimeout(this.#restart);
    if (this.#repairTimer !== null) clearTimeout(this.#repairTimer);
    this.#child?.stdin?.end();
  }

  #start(): void {
    if (this.#isClosed) return;
    const [program = 'nft', ...args] = this.#command;
    // In interactive mode, nft saves every command to $HOME/.nft.history.
    const env = { ...process.env, HOME: '/dev/null' };
    const child = spawn(program, [...args, '-i'], { stdio: ['pipe', 'ignore', 'pipe'], env });
    this.#child = child;
    this.fault = null;
    child.on('error', (error) => this.#onExit(child, `cannot start nft: ${error.message}`));
    child.on('exit', (status, signal) => this.#onExit(child, `nft exited (${signal ?? status})`));
    child.stdin?.on('error', (error) => this.#onExit(child, reasonOf(error)));
    child.stderr?.on('data', (bytes: Buffer) => {
      const text = bytes.toString('utf8').trim().slice(0, errorCharsMax);
      if (text === '') return;
      this.fault = text.split('\n')[0] ?? text;
      this.#faults += 1;
      this.#log.warn('guard.traffic-gate', { error: text });
      this.#scheduleRepair();
    });
    this.#writeAll();
  }

  /**
   * Recreates the table, retrying periodically until it succeeds. Restarting a firewall service flushes all tables,
   * including this one.
   */
  #scheduleRepair(): void {
    if (this.#repairTimer !== null || this.#isClosed) return;
    this.#repairTimer = setTimeout(() => {
      this.#writeAll();
      const before = this.#faults;
      this.#repairTimer = setTimeout(() => {
        this.#repairTimer = null;
        if (this.#faults !== before) this.#scheduleRepair();
        else if (this.#child !== null) this.fault = null;
      }, restartMs);
      this.#repairTimer.unref();
    }, restartMs);
    this.#repairTimer.unref();
  }

  #onExit(child: ChildProcess, why: string): void {
    if (this.#child !== child) return;
    this.#child = null;
    child.kill('SIGKILL');
    if (this.#isClosed) return;
    if (this.fault !== why) this.#log.warn('guard.traffic-gate', { error: why });
    this.fault = why;
    this.#restart = setTimeout(() => {
      if (this.#leases.size > 0) this.#start();
    }, restartMs);
    this.#restart.unref();
  }

  /** Recreates the whole table in one transaction, including the current timeouts. */
  #writeAll(): void {
    const table = `ip ${this.#table}`;
    const addresses = [...this.#leases.values()].flatMap((lease) => lease.addresses);
    const all = [...new Set(addresses)];
    const chain = (hook: string, rules: readonly string[]): string =>
      `chain ${hook} { type filter hook ${hook} priority ${priority}; policy accept; ${rules.join('; ')}; }`;
    const to = 'ip daddr @exclusive ip daddr != @live drop';
    const from = 'ip saddr @exclusive ip saddr != @live drop';
    const body = [
      'set exclusive { type ipv4_addr; }',
      'set live { type ipv4_addr; flags timeout; }',
      chain('forward', [to, from]),
      chain('output', [to]),
      chain('input', [from]),
    ].join('; ');
    // The first `add` ensures that the table exists, so that `delete` cannot fail.
    const lines = [`add table ${table}; delete table ${table}; add table ${table} { ${body}; }`];
    const fill = [...chunksOf(all)].map(
      (chunk) => `add element ${table} exclusive { ${chunk.join(', ')} }`,
    );
    const states = [...this.#leases.values()];
    // Use a single transaction, so that no packet sees the rules without the entries that allow it.
    const refresh = this.#refreshLines(states);
    this.#write([[...lines, ...fill, ...refresh].join('; ')]);
  }

  #refillLine(states: readonly TrafficState[]): string {
    const set = `ip ${this.#table} live`;
    const nowMs = this.#nowMs();
    const elements = new Map<string, string>();
    for (const { addresses, untilMs } of states) {
      const leftMs = Math.floor((untilMs ?? 0) - nowMs);
      if (leftMs > 0) for (const one of addresses) elements.set(one, elementOf(one, leftMs));
    }
    const fill = `; add element ${set} { ${[...elements.values()].join(',')} }`;
    return `flush set ${set}${elements.size === 0 ? '' : fill}`;
  }

  #refreshLines(states: readonly TrafficState[]): string[] {
    const set = `ip ${this.#table} live`;
    const nowMs = this.#nowMs();
    const lines: string[] = [];
    const byTime = new Map<number, string[]>();
    for (const { addresses, untilMs } of states) {
      const leftMs = untilMs === null ? 0 : Math.max(0, Math.floor(untilMs - nowMs));
      byTime.set(leftMs, [...(byTime.get(leftMs) ?? []), ...addresses]);
    }
    for (const [leftMs, addresses] of byTime) {
      for (const chunk of chunksOf([...new Set(addresses)])) {
        const there = chunk.map((address) => `${address} timeout 1s`).join(', ');
        const names = chunk.join(', ');
        const parts = [`add element ${set} { ${there} }`, `delete element ${set} { ${names} }`];
        if (leftMs > 0) {
          const timed = chunk.map((address) => elementOf(address, leftMs)).join(', ');
          parts.push(`add element ${set} { ${timed} }`);
        }
        lines.push(parts.join('; '));
      }
    }
    return lines;
  }

  #write(lines: readonly string[]): void {
    const stdin = this.#child?.stdin;
    if (stdin === null || stdin === undefined || lines.length === 0) return;
    stdin.write(lines.map((line) => `${line}\n`).join(''));
    if (stdin.writableLength > unreadBytesMax && this.#child !== null) {
      this.#onExit(this.#child, 'nft is not reading its input');
    }
  }
}

function elementOf(address: string, leftMs: number): string {
  return leftMs > endlessMs ? address : `${address} timeout ${leftMs}ms`;
}

function* chunksOf(list: readonly string[]): Generator<readonly string[]> {
  for (let start = 0; start < list.length; start += addressesPerLineMax) {
    yield list.slice(start, start + addressesPerLineMax);
  }
}

/** Accepts only IPv4 addresses, because any other text would be injected into an nft command. */
function isIpv4(text: string): boolean {
  return /^(\d{1,3}\.){3}\d{1,3}$/.test(text);
}

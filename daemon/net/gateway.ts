/**
 * Checks whether the default gateway is reachable. In a two-host cluster this is the only way to tell whether the other
 * host has failed or this one is cut off. The check runs in the background while needed, so that synchronous code can
 * read a cached result.
 *
 * Some cloud gateways respond only to ARP, not to pings or connections. For those the kernel's ARP table is checked
 * instead; each ping makes the kernel revalidate the gateway's entry.
 */
import { readFileSync } from 'node:fs';
import type { Log } from '../base/ports.ts';
import { startProgram } from '../system/start-program.ts';
import { unlessFailing, isCode } from '../base/system-calls.ts';
import { tryConnect } from '../system/try-connect.ts';

const pollIntervalMs = 1_000;
const timeoutSeconds = 1;
/** Polling stops after this many results that nobody asked for, as when a third host has joined. */
const unusedPollsMax = 30;
/**
 * An ARP entry must survive this many polls before the gateway counts as reachable, because the kernel takes up to 8
 * seconds to notice that a neighbor is gone.
 */
const neighborPollsMin = 10;

export class Gateway {
  readonly #log: Log;
  #isAnswering = false;
  #timer: NodeJS.Timeout | null = null;
  #isAsking = false;
  #hasPing = true;
  /**
   * The gateways that have responded at least once. If one of them stops responding it is unreachable, whatever its ARP
   * entry says.
   */
  readonly #responded = new Set<string>();
  #neighborPolls = 0;
  #unusedPolls = 0;

  constructor(log: Log) {
    this.#log = log;
  }

  /**
   * Whether the gateway responded to the latest check. The first call starts polling, so the result is false for about
   * a second.
   */
  answers(): boolean {
    this.#unusedPolls = 0;
    if (this.#timer === null) {
      this.#timer = setInterval(() => this.#poll(), pollIntervalMs).unref();
      this.#poll();
    }
    return this.#isAnswering;
  }

  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    this.#isAnswering = false;
    this.#neighborPolls = 0;
  }

  #poll(): void {
    if (++this.#unusedPolls > unusedPollsMax) return this.stop();
    const address = defaultGateway();
    if (address === null) this.#isAnswering = false;
    if (address === null || this.#isAsking) return;
    this.#isAsking = true;
    void this.#probe(address).then((isAnswering) => {
      this.#isAsking = false;
      this.#isAnswering = isAnswering || this.#isNeighbor(address);
      if (isAnswering) this.#responded.add(address);
    });
  }

  #isNeighbor(address: string): boolean {
    const isThere = !this.#responded.has(address) && hasNeighbor(address);
    this.#neighborPolls = isThere ? this.#neighborPolls + 1 : 0;
    return this.#neighborPolls >= neighborPollsMin;
  }

  /**
   * Probes the gateway with ping, or with a TCP connection if ping is unavailable. A refused connection also counts as
   * a response.
   */
  async #probe(address: string): Promise<boolean> {
    if (this.#hasPing) {
      const args = ['-n', '-c', '1', '-W', String(timeoutSeconds), address];
      const { code, signal } = await startProgram('ping', args, { stdio: 'ignore' }).ended;
      if (code === 0 || code === noAnswer || signal !== null) return code === 0;
      // ping is missing or not permitted to send packets, so its exit code says nothing about the gateway.
      this.#hasPing = false;
      this.#log.info('gateway.no-ping', { instead: 'connection' });
    }
    return respondsToTcp(address, discardPort);
  }
}

/** The exit code of ping when it sent a packet but received no reply. */
const noAnswer = 1;

/** The TCP discard port. Almost nothing listens on it, so nearly every device responds by refusing the connection. */
const discardPort = 9;

/**
 * Returns the IPv4 gateway of the default route with the lowest metric, or null if there is none or the routing table
 * cannot be read.
 */
export function defaultGateway(
  read: () => string = () => readFileSync('/proc/net/route', 'utf8'),
): string | null {
  let best: { address: string; metric: number } | null = null;
  for (const line of tableLines(read)) {
    const [, destination, gateway = '', , , , metricText = '', mask] = line.split(/\s+/);
    const isDefault = destination === '00000000' && mask === '00000000';
    if (!isDefault || !/^[0-9A-F]{8}$/i.test(gateway) || gateway === '00000000') continue;
    const address = Buffer.from(gateway, 'hex').toReversed().join('.');
    const metric = Number(metricText);
    if (best === null || metric < best.metric) best = { address, metric };
  }
  return best?.address ?? null;
}

/**
 * Whether the kernel's ARP table has a MAC address for a neighbor. The entry has none if the neighbor did not respond
 * in time.
 */
export function hasNeighbor(
  address: string,
  read: () => string = () => readFileSync('/proc/net/arp', 'utf8'),
): boolean {
  return tableLines(read).some((line) => {
    const [of, , flags = ''] = line.split(/\s+/);
    return of === address && (Number(flags) & (completeEntry | fixedEntry)) === completeEntry;
  });
}

const completeEntry = 0x2;
/** The flag of a static ARP entry, which the kernel never revalidates. */
const fixedEntry = 0x4;

function tableLines(read: () => string): readonly string[] {
  // The kernel's routing or ARP table is unavailable, for example outside Linux. The gateway then counts as
  // unreachable, so in a two-host cluster this host never takes over from the other.
  return unlessFailing(() => read().split('\n').slice(1), []);
}

/** Whether a machine accepts or refuses a connection within a second. */
export async function respondsToTcp(host: string, port: number): Promise<boolean> {
  const error = await tryConnect({ host, port }, 1_000);
  return error === null || isCode(error, 'ECONNREFUSED');
}

/**
 * Lists the addresses at which peers can reach this host. They can change while the daemon runs (a new DHCP lease, a
 * replaced network card) and no event reports that, so the list is polled.
 */
import { networkInterfaces } from 'node:os';

export interface LocalAddress {
  readonly interface: string;
  readonly address: string;
  readonly family: 'ip4' | 'ip6';
}

/**
 * Matches the interfaces of container engines and similar virtual networks. Their addresses are local to this machine,
 * so other hosts cannot use them to reach it.
 */
const virtualInterface =
  /^(docker|br-|veth|trellis|tr-[0-9a-f]{12}$|tr-fork|virbr|cni|flannel|cali|tunl|kube|podman|lxc|dummy)/;

/**
 * How long the address list is cached. Reading it gets slower with every running container, and it is needed on every
 * state change.
 */
const cacheMs = 500;
/** Reading takes longer with each container's interface, and is then limited to this share of time. */
const [readShare, cacheMsMax] = [0.001, 5_000];
let cached: { readonly list: readonly LocalAddress[]; readonly untilMs: number } | null = null;

let floating: readonly string[] = [];

/** Declares the addresses that move between hosts, which must never be advertised as this host's own. */
export function setFloatingAddresses(addresses: readonly string[]): void {
  floating = addresses;
}

/**
 * Returns the usable addresses, sorted with IPv4 first. Loopback, link-local and container networks are excluded. The
 * result may be up to `cacheMsMax` old.
 */
export function localAddresses(): readonly LocalAddress[] {
  const nowMs = performance.now();
  if (cached === null || nowMs >= cached.untilMs) {
    const list = readAddresses();
    const restMs = Math.min(cacheMsMax, (performance.now() - nowMs) / readShare);
    cached = { list, untilMs: nowMs + Math.max(cacheMs, restMs) };
  }
  return cached.list;
}

function readAddresses(): readonly LocalAddress[] {
  const out: LocalAddress[] = [];
  for (const [name, entries] of Object.entries(networkInterfaces())) {
    if (virtualInterface.test(name)) continue;
    for (const { address, family, internal } of entries ?? []) {
      if (internal || address.startsWith('169.254.') || address.startsWith('fe80:')) continue;
      if (floating.includes(address)) continue;
      out.push({ interface: name, address, family: family === 'IPv6' ? 'ip6' : 'ip4' });
    }
  }
  const key = (item: LocalAddress): string => `${item.family} ${item.interface} ${item.address}`;
  return out.toSorted((a, b) => (key(a) < key(b) ? -1 : 1));
}

/**
 * Returns the addresses in `all` at which a browser can reach a server bound to `listen`, falling back to loopback.
 * IPv6 addresses are omitted if `listen` is 0.0.0.0.
 */
export function reachableAt(listen: string, all: readonly string[]): readonly string[] {
  if (listen !== '0.0.0.0' && listen !== '::') return [listen];
  const usable = all.filter(
    (address) => !address.startsWith('127.') && (listen === '::' || !address.includes(':')),
  );
  return usable.length === 0 ? ['127.0.0.1'] : [...new Set(usable)];
}

/** Polls the local addresses and calls `changed` whenever the list changes. Returns a function that stops polling. */
export function watchLocalAddresses(
  changed: (addresses: readonly LocalAddress[]) => void,
  options: { readonly everyMs?: number; readonly read?: () => readonly LocalAddress[] } = {},
): () => void {
  const read = options.read ?? localAddresses;
  let last = JSON.stringify(read());
  const timer = setInterval(() => {
    const now = read();
    const text = JSON.stringify(now);
    if (text === last) return;
    last = text;
    changed(now);
  }, options.everyMs ?? 2_000);
  timer.unref();
  return () => clearInterval(timer);
}

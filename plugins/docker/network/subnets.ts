/** IPv4 subnet arithmetic: choosing a subnet without overlaps, and allocating fixed addresses in it. No side effects. */
import { z } from 'zod';
import { parseAs } from '../../../crdt/shapes.ts';
import { formatIpv4, ipv4Number } from '../../../crdt/addresses/networks.ts';

export interface Subnet {
  /** The subnet's first address as an unsigned integer. */
  readonly base: number;
  readonly length: number;
}

/**
 * The prefix length of the Trellis bridge network (1024 addresses). The last quarter is left to the engine for manually
 * attached containers.
 */
const ownLength = 22;
/** The first usable address is the gateway, so instance addresses start at this offset. */
const firstOffset = 2;
const lastOffset = 767;
/** The number of addresses that one host can allocate. Instances beyond that are rejected. */
export const addressesMax = lastOffset - firstOffset + 1;

/** Parses 'a.b.c.d/n' and clears the host bits. Returns null for any other format. */
export function parseSubnet(text: string): Subnet | null {
  const match = /^(\d+\.\d+\.\d+\.\d+)\/(\d+)$/.exec(text);
  const address = match === null ? null : ipv4Number(match[1] ?? '');
  const length = Number(match?.[2]);
  if (address === null || length > 32) return null;
  return { base: (address & mask(length)) >>> 0, length };
}

export function formatSubnet({ base, length }: Subnet): string {
  return `${formatIpv4(base)}/${length}`;
}

export function overlaps(a: Subnet, b: Subnet): boolean {
  const shorter = mask(Math.min(a.length, b.length));
  return ((a.base ^ b.base) & shorter) === 0;
}

/** How many times a subnet is halved in search of a range without static addresses. */
const halvingsMax = 6;

/**
 * Finds a range without static addresses from which the engine can assign dynamic ones. Otherwise the first container
 * to start could take another container's static address. Returns no options if there are no static addresses.
 */
export function dynamicRange(
  subnet: Subnet,
  chosen: readonly number[],
): { Gateway?: string; IPRange?: string } {
  const inside = chosen.filter((address) => overlaps({ base: address, length: 32 }, subnet));
  if (inside.length === 0) return {};
  let gateway = subnet.base + 1;
  while (inside.includes(gateway)) gateway++;
  const Gateway = formatIpv4(gateway);
  for (let length = subnet.length + 1; length <= subnet.length + halvingsMax; length++) {
    if (length > 30) break;
    for (let base = subnet.base; base < subnet.base + 2 ** (32 - subnet.length);) {
      const range = { base, length };
      if (!inside.some((address) => overlaps({ base: address, length: 32 }, range)))
        return { Gateway, IPRange: formatSubnet(range) };
      base += 2 ** (32 - length);
    }
  }
  return { Gateway };
}

/**
 * Returns candidate subnets in order of preference. First come the 64 blocks of 10.213.0.0/16, starting at a
 * host-specific offset so that hosts tend to differ. Blocks from the other two private ranges follow, for networks that
 * use all of 10.0.0.0/8.
 */
export function candidateSubnets(hostId: string): Subnet[] {
  const start = Number.parseInt(hostId.slice(0, 2), 16) % 64 || 0;
  const blocks = (prefix: string, first: number, count: number): Subnet[] =>
    Array.from({ length: count }, (_, index) => first + 4 * ((start + index) % count)).map(
      (third) => parseSubnet(`${prefix}.${third}.0/${ownLength}`)!,
    );
  return [...blocks('10.213', 0, 64), ...blocks('172.16', 128, 16), ...blocks('192.168', 128, 16)];
}

/** Parses the subnets in /proc/net/route (little-endian hex). Skips the default route, which overlaps everything. */
export function parseRoutes(text: string): Subnet[] {
  const out: Subnet[] = [];
  for (const line of text.split('\n').slice(1)) {
    const fields = line.trim().split(/\s+/);
    const base = littleEndian(fields[1]);
    const netmask = littleEndian(fields[7]);
    if (netmask !== 0) out.push({ base, length: netmask.toString(2).replaceAll('0', '').length });
  }
  return out;
}

export interface Allocation {
  readonly subnet: string;
  readonly addresses: Readonly<Record<string, string>>;
}

/**
 * Allocates addresses for `wanted`, keeping existing ones. Instances that are no longer desired keep theirs until space
 * runs out, so a returning instance gets the same address. Returns the same object if nothing changed, or null if
 * `wanted` does not fit.
 */
export function allocate(allocation: Allocation, wanted: readonly string[]): Allocation | null {
  const subnet = parseSubnet(allocation.subnet);
  if (subnet === null || wanted.length > addressesMax) return null;
  const missing = wanted.filter((instance) => allocation.addresses[instance] === undefined);
  if (missing.length === 0) return allocation;
  const needed = new Set(wanted);
  const kept = Object.entries(allocation.addresses);
  const idle = kept.filter(([instance]) => !needed.has(instance));
  const surplus = kept.length + missing.length - addressesMax;
  const dropped = new Set(idle.slice(0, Math.max(0, surplus)).map(([instance]) => instance));
  const addresses = Object.fromEntries(kept.filter(([instance]) => !dropped.has(instance)));
  const taken = new Set(Object.values(addresses));
  let offset = firstOffset;
  for (const instance of missing) {
    while (taken.has(formatIpv4(subnet.base + offset))) offset++;
    addresses[instance] = formatIpv4(subnet.base + offset);
    offset++;
  }
  return { subnet: allocation.subnet, addresses };
}

/**
 * Adds the addresses that existing containers already use, in case the allocation file was lost. Returns the same
 * object if nothing changed.
 */
export function reclaim(allocation: Allocation, claims: ReadonlyMap<string, string>): Allocation {
  let result = allocation;
  for (const [instance, address] of claims) {
    if (result.addresses[instance] !== undefined) continue;
    const next = { ...result, addresses: { ...result.addresses, [instance]: address } };
    // The check also rejects an address that is already taken.
    if (checkAllocation(next) !== null) result = next;
  }
  return result;
}

const allocationShape = z.object({
  subnet: z.string(),
  addresses: z.record(z.string(), z.string()),
});

/** Validates an allocation that was read from a file. Returns null if any entry is invalid. */
export function checkAllocation(raw: unknown): Allocation | null {
  const allocation = parseAs(allocationShape, raw);
  const subnet = parseSubnet(allocation?.subnet ?? '');
  if (allocation === null || subnet === null) return null;
  const offsets = Object.values(allocation.addresses).map(
    (one) => (ipv4Number(one) ?? 0) - subnet.base,
  );
  const isInRange = offsets.every((offset) => offset >= firstOffset && offset <= lastOffset);
  return isInRange && new Set(offsets).size === offsets.length ? allocation : null;
}

function mask(length: number): number {
  return length === 0 ? 0 : (0xffff_ffff << (32 - length)) >>> 0;
}

/** Parses eight hex digits in little-endian byte order. Returns 0 for other text. */
function littleEndian(hex = ''): number {
  const bytes = Buffer.from(hex, 'hex');
  return bytes.length === 4 ? bytes.readUInt32LE() : 0;
}

/** Decides how to change the records of one name. No side effects. */
import { isIPv6, SocketAddress } from 'node:net';
import type { RecordChange, ZoneRecord } from './zone.ts';

export interface Wanted {
  /** The addresses of load balancers that have worked for long enough. */
  readonly stable: readonly string[];
  /** Those of load balancers that have just begun to work. They are added only if the name would have no other. */
  readonly recent: readonly string[];
  /** Those of online hosts that have not reported on their load balancer. They are neither added nor removed. */
  readonly unknown: readonly string[];
}

export interface NameFacts {
  readonly name: string;
  readonly wanted: Wanted;
  /** The value of this environment's ownership record. */
  readonly owner: string;
  readonly ttl: number;
  /** The A, AAAA and CNAME records of the name, and the TXT records of its `ownerName`. */
  readonly current: readonly ZoneRecord[];
  readonly texts: readonly ZoneRecord[];
  readonly isTakeover: boolean;
}

export interface Decision {
  readonly state: 'ok' | 'waiting' | 'foreign';
  readonly reason: string;
  readonly changes: readonly RecordChange[];
  /** The name's records after the changes. */
  readonly records: readonly ZoneRecord[];
}

const ownerPattern = /^heritage=trellis,[\w=,-]+$/;

export function ownerValue(clusterId: string, env: string): string {
  return `heritage=trellis,cluster=${clusterId},environment=${env}`;
}

/** Returns the name of the ownership record. It is below the name, because a CNAME record tolerates no other. */
export function ownerName(name: string): string {
  return name.startsWith('*.') ? `_trellis-wildcard${name.slice(1)}` : `_trellis.${name}`;
}

/** Returns the one spelling of an address in which it is compared. */
export function canonicalAddress(address: string): string {
  return isIPv6(address) ? new SocketAddress({ address, family: 'ipv6' }).address : address;
}

export function formatRecord({ type, value }: Pick<ZoneRecord, 'type' | 'value'>): string {
  return `${type} ${value}`;
}

export function decide(facts: NameFacts): Decision {
  const { name, owner, ttl, current, texts, wanted } = facts;
  const isOwned = texts.some(({ value }) => value === owner);
  const rivals = texts.filter(({ value }) => value !== owner && ownerPattern.test(value));
  const aliases = current.filter(({ type }) => type === 'CNAME');
  const unchanged = { changes: [], records: current };
  if (!facts.isTakeover && rivals.length > 0)
    return {
      ...unchanged,
      state: 'foreign',
      reason: 'another cluster or environment owns the name',
    };
  if (!facts.isTakeover && (isOwned ? aliases : current).length > 0)
    return { ...unchanged, state: 'foreign', reason: 'Trellis did not create its records' };

  const addresses = current.filter(({ type }) => type !== 'CNAME');
  const present = addresses.map(({ value }) => canonicalAddress(value));
  const tolerated = [...wanted.recent, ...wanted.unknown].filter((one) => present.includes(one));
  const preferred = [...wanted.stable, ...tolerated];
  const target = new Set(preferred.length > 0 ? preferred : wanted.recent);
  if (target.size === 0)
    return { ...unchanged, state: 'waiting', reason: 'no load balancer is working' };

  const isProxied = current.some((one) => one.isProxied === true);
  const added = [...target.difference(new Set(present))].map((value): ZoneRecord => ({
    name,
    type: isIPv6(value) ? 'AAAA' : 'A',
    value,
    ttl,
    isProxied,
  }));
  const kept = addresses.filter(({ value }) => target.has(canonicalAddress(value)));
  const stale = addresses.filter((one) => !kept.includes(one));
  // All values of a type share their TTL, so it changes before any is added.
  const retimed = addresses.flatMap((one) =>
    one.ttl === ttl || one.isProxied === true ? [] : { ...one, ttl },
  );
  const claim = isOwned ? [] : [{ name: ownerName(name), type: 'TXT', value: owner, ttl }];
  // The claim comes first, so that any host can complete changes that were interrupted.
  const changes = [
    ...each('add', claim),
    ...each('set-ttl', retimed),
    ...each('remove', [...rivals, ...aliases]),
    ...each('add', added),
    ...each('remove', stale),
  ];
  return { state: 'ok', reason: '', changes, records: [...kept, ...added] };
}

function each(action: RecordChange['action'], records: readonly ZoneRecord[]): RecordChange[] {
  return records.map((record) => ({ action, record }));
}

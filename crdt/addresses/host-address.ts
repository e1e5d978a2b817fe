/** Addresses that a port is bound to: each belongs to one host at a time, and may go to another one. Pure. */

/** In the one way in which it is stored: '192.168.1.5', '2001:db8::5'. */
export type HostAddress = `${string}.${string}` | `${string}:${string}`;

export const addressWords = 'an address of a host, such as 192.168.1.5';

/** Null: it is none, or one that every host has. IPv6 also in brackets. */
export function readHostAddress(text: string): HostAddress | null {
  if (/^\d+(\.\d+){3}$/.test(text)) return isIpv4(text) ? (text as HostAddress) : null;
  const [, bare] = /^\[?([\da-f:]*:[\da-f:]*)\]?$/i.exec(text) ?? [];
  const groups = bare === undefined ? null : groupsOf(bare.toLowerCase());
  if (groups === null) return null;
  const [first = 0] = groups;
  // Unspecified, loopback and mapped IPv4 addresses; those of a link mean nothing without it, and those of groups are no host's.
  const isCommon = groups.slice(0, 5).every((group) => group === 0);
  return isCommon || (first & 0xff_c0) === 0xfe_80 || first >= 0xff_00 ? null : written(groups);
}

export function isHostAddress(value: unknown): value is HostAddress {
  return typeof value === 'string' && /[.:]/.test(value) && readHostAddress(value) === value;
}

/** As addresses stand before a port: '[2001:db8::5]'. */
export function bracketed(address: HostAddress): string {
  return address.includes(':') ? `[${address}]` : address;
}

/** Of one host: neither all of them, nor loopback, nor a group. */
function isIpv4(text: string): boolean {
  const parts = text.split('.');
  const [first = 0] = parts.map(Number);
  const isWritten = parts.every((part) => String(Number(part)) === part && Number(part) <= 255);
  return isWritten && first > 0 && first !== 127 && first < 224;
}

export function groupsOf(text: string): readonly number[] | null {
  const [head = '', tail, ...more] = text.split('::');
  const read = (part: string): string[] => (part === '' ? [] : part.split(':'));
  const [before, after] = [read(head), read(tail ?? '')];
  const missing = 8 - before.length - after.length;
  if (more.length > 0 || (tail === undefined ? missing !== 0 : missing < 1)) return null;
  const all = [...before, ...Array.from({ length: missing }, () => '0'), ...after];
  return all.every((group) => /^[\da-f]{1,4}$/.test(group))
    ? all.map((group) => Number.parseInt(group, 16))
    : null;
}

/** RFC 5952: the longest run of zeros, and of equal ones the first, is left out. */
export function written(groups: readonly number[]): HostAddress {
  const text = groups.map((group) => group.toString(16)).join(':');
  const runs = text.match(/\b0(:0)+\b/g) ?? [];
  const longest = runs.reduce((best, run) => (run.length > best.length ? run : best), '');
  if (longest === '') return text as HostAddress;
  return text.replace(new RegExp(`(^|:)${longest}($|:)`), '::') as HostAddress;
}

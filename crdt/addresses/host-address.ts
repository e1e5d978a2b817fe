/**
 * Parses the IP addresses that a port can be bound to. An address belongs to one host at a time but can move to another
 * host.
 */

/** An IP address in its canonical stored form, such as '192.168.1.5' or '2001:db8::5'. */
export type HostAddress = `${string}.${string}` | `${string}:${string}`;

export const hostAddressHint = 'a host IP address such as 192.168.1.5';

/**
 * Parses a host IP address; IPv6 may be in brackets. Returns null for invalid input and for addresses that every host
 * has, such as loopback.
 */
export function readHostAddress(text: string): HostAddress | null {
  if (/^\d+(\.\d+){3}$/.test(text)) return isIpv4(text) ? (text as HostAddress) : null;
  const [, bare] = /^\[?([\da-f:]*:[\da-f:]*)\]?$/i.exec(text) ?? [];
  const groups = bare === undefined ? null : parseIpv6Groups(bare.toLowerCase());
  if (groups === null) return null;
  const [first = 0] = groups;
  // Reject addresses that do not identify one host: unspecified, loopback, IPv4-mapped, link-local and multicast.
  const isCommon = groups.slice(0, 5).every((group) => group === 0);
  return isCommon || (first & 0xff_c0) === 0xfe_80 || first >= 0xff_00 ? null : formatIpv6(groups);
}

export function isHostAddress(value: unknown): value is HostAddress {
  return typeof value === 'string' && /[.:]/.test(value) && readHostAddress(value) === value;
}

/** Puts an IPv6 address in brackets so that a port can follow it: '[2001:db8::5]'. */
export function bracketed(address: HostAddress): string {
  return address.includes(':') ? `[${address}]` : address;
}

/** Whether the text is an IPv4 address of a single host: not the wildcard, loopback or multicast. */
function isIpv4(text: string): boolean {
  const parts = text.split('.');
  const [first = 0] = parts.map(Number);
  const isWritten = parts.every((part) => String(Number(part)) === part && Number(part) <= 255);
  return isWritten && first > 0 && first !== 127 && first < 224;
}

export function parseIpv6Groups(text: string): readonly number[] | null {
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

/** Formats an IPv6 address according to RFC 5952, which omits the first of the longest runs of zeros. */
export function formatIpv6(groups: readonly number[]): HostAddress {
  const text = groups.map((group) => group.toString(16)).join(':');
  return new URL(`http://[${text}]`).hostname.slice(1, -1) as HostAddress;
}

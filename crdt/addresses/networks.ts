/** Parses the networks in an allowlist: '10.0.0.0/8', '2001:db8::/32' or a single address. */
import { parseIpv6Groups, formatIpv6 } from './host-address.ts';

export const networkHint = 'a network such as 10.0.0.0/8 or 2001:db8::/32, or a single IP address';

/**
 * Normalizes a network to its stored form, with a prefix length and the host bits cleared. Returns null if it is
 * invalid.
 */
export function readNetwork(text: string): string | null {
  const [, address = '', length] =
    /^\[?([\d.]+|[\da-f:]+)\]?(?:\/(\d{1,3}))?$/.exec(text.trim().toLowerCase()) ?? [];
  const isV6 = address.includes(':');
  const parts = isV6 ? parseIpv6Groups(address) : octetsOf(address);
  if (parts === null) return null;
  const partBits = isV6 ? 16 : 8;
  const bits = length === undefined ? parts.length * partBits : Number(length);
  if (bits > parts.length * partBits) return null;
  const masked = parts.map((part, index) => {
    const dropped = Math.min(partBits, Math.max(0, (index + 1) * partBits - bits));
    return (part >> dropped) << dropped;
  });
  return `${isV6 ? formatIpv6(masked) : masked.join('.')}/${bits}`;
}

export function isNetwork(value: unknown): value is string {
  return typeof value === 'string' && readNetwork(value) === value;
}

/**
 * Parses the octets of an IPv4 address. Leading zeros are rejected, because some programs read them as octal and others
 * ignore them.
 */
export function octetsOf(text: string): readonly number[] | null {
  const parts = text.split('.');
  const isGood = parts.every((part) => /^(0|[1-9]\d{0,2})$/.test(part) && Number(part) <= 255);
  return parts.length === 4 && isGood ? parts.map(Number) : null;
}

export function formatIpv4(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join('.');
}

export function ipv4Number(text: string): number | null {
  const parts = text.split('.').map(Number);
  if (parts.length !== 4 || parts.some((part) => !Number.isInteger(part) || part < 0 || part > 255))
    return null;
  return parts.reduce((sum, part) => sum * 256 + part, 0);
}

/** Helpers for the plugins that manage packet filter rules. */
import type { ItemFailure } from '../api.ts';
import { readTextOrEmpty } from '../../daemon/base/system-calls.ts';

/** CAP_NET_ADMIN, from capabilities(7). */
const netAdmin = 1n << 12n;

export function hasNetAdmin(status: string = readTextOrEmpty('/proc/self/status')): boolean {
  return (BigInt(`0x${/^CapEff:\s*([0-9a-f]+)/m.exec(status)?.[1] ?? '0'}`) & netAdmin) !== 0n;
}

export function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 1 && port <= 65_535;
}

/** Builds a failure that only an operator can resolve. */
export function conflict(item: string, reason: string, todo: string): ItemFailure {
  const message = `${reason}; ${todo}`;
  return { item, code: 'CONFLICT', message, details: { reason, todo }, isTransient: false };
}

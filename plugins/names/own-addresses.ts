/**
 * Makes services' own addresses addresses of this host, so that its programs find a way to them and its rules can lead them on. As
 * routes to lo and not as addresses on it: programs that open a socket for every address of the host see none of them.
 */
import { readFile } from 'node:fs/promises';
import { mustRunTool } from '../shared/tools.ts';
import { isLinkLocal } from './usable-routes.ts';

/** For `ip -batch`. `source`: an address on lo, from which programs of the host come. */
export function routeLines(addresses: readonly string[], source: string): string {
  return addresses
    .map((address) => `route replace local ${address}/32 dev lo scope host src ${source}\n`)
    .join('');
}

/** `former`: those that may be there because of us. Returns whether anything was to be done. Throws PluginError. */
export async function keepOwnAddresses(
  wanted: readonly string[],
  { former, source }: { readonly former: readonly string[]; readonly source: string },
  signal?: AbortSignal,
): Promise<boolean> {
  if (wanted.length === 0 && former.length === 0) return false;
  // The kernel's own table costs nothing, a program much while many containers start.
  const there = linkLocalIn(await readFile('/proc/self/net/fib_trie', 'utf8'));
  const missing = wanted.filter((address) => !there.has(address));
  const gone = former.filter((address) => there.has(address) && !wanted.includes(address));
  if (missing.length === 0 && gone.length === 0) return false;
  const removals = gone.map((address) => `route del local ${address}/32 dev lo\n`).join('');
  const input = removals + routeLines(missing, source);
  await mustRunTool('ip', ['-batch', '-'], { input, ...(signal && { signal }) });
  return true;
}

/** Link-local addresses that are this host's own, by the kernel's table of routes. */
export function linkLocalIn(table: string): ReadonlySet<string> {
  const all = table.matchAll(/\|-- ([\d.]+)\n +\/32 host LOCAL/g);
  return new Set([...all].map(([, address = '']) => address).filter(isLinkLocal));
}

/** Names in haproxy's configuration. Each is made of characters that mean nothing there, whatever it is made from. Pure. */
import { createHash } from 'node:crypto';
import type { Candidate } from '../balancer-api.ts';

/** Of a host's three entries in a backend: the second stands in for the first, see `entries.ts`, and the last is the reserve. */
export type Side = 'a' | 'b';

export const files = {
  config: 'haproxy.cfg',
  sites: 'sites.map',
  guarded: 'guarded.map',
  wildcards: 'wildcards.map',
  aliases: 'aliases.map',
  secure: 'secure.map',
  challenges: 'challenges.map',
  certificates: 'certificates.list',
} as const;

export const backendPrefix = 'trellis:';

export function backendOf(site: string): string {
  const plain = site.replaceAll('/', ':').replace(/^\*/, '_');
  const word = plain.replaceAll(/[^\w.:-]/g, '-');
  return `${backendPrefix}${word}${word === plain ? '' : `::${digest(site)}`}`;
}

/** The backend that checks the hosts of a pool once, for all sites that lead to it. */
export function checkerOf(pool: string): string {
  return `trellis-check:${pool.replace('/', ':').replaceAll(/[^\w.:-]/g, '-')}`;
}

export function serverOf({ host, name }: Pick<Candidate, 'host' | 'name'>): string {
  return `${name}.${host.slice(0, 8)}`.replaceAll(/[^\w.-]/g, '-');
}

export function entryOf(candidate: Pick<Candidate, 'host' | 'name'>, side: Side | 'z'): string {
  return `${serverOf(candidate)}.${side}`;
}

export function certificateFile(id: string): string {
  return `certificates/${id.replaceAll(/[^\w.-]/g, '_').slice(0, 100)}.${digest(id)}.pem`;
}

/** As haproxy is told of it: a relative path would get the `crt-base` of an adopted configuration put before it. */
export function certificatePath(file: string): string {
  return `/proc/self/cwd/${file}`;
}

export function digest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/**
 * The names of the files, sections and variables in the haproxy configuration, and a helper for long ACLs. Whatever the
 * input, the names contain no characters that are special to haproxy.
 */
import { createHash } from 'node:crypto';
import type { Candidate } from '../schema/desired.ts';

/**
 * Selects a host's main ('a') or spare ('b') server entry in a backend (see `entries.ts`). The host's third entry is
 * the backup.
 */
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
  authScript: 'forward-auth.lua',
  clusterCa: 'cluster-ca.crt',
} as const;

export const backendPrefix = 'trellis:';

export function backendOf(site: string): string {
  const plain = site.replaceAll('/', ':').replace(/^\*/, '_');
  const word = plain.replaceAll(/[^\w.:-]/g, '-');
  return `${backendPrefix}${word}${word === plain ? '' : `::${digest(site)}`}`;
}

/** Returns the name of the backend that health-checks a pool's hosts on behalf of all sites that use the pool. */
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

/**
 * Returns an absolute certificate path, because haproxy would resolve a relative one against any `crt-base` in the
 * administrator's own configuration.
 */
export function certificatePath(file: string): string {
  return `/proc/self/cwd/${file}`;
}

export function digest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

export const host = 'txn.trellis_host';
/** The haproxy variable that contains the name of the site's backend. */
export const site = 'txn.trellis_site';
export const client = 'txn.trellis_client';
export const isOurs = `{ var(${site}) -m found }`;

/** haproxy allows at most 64 words per line. */
const wordsInLineMax = 40;

/** Splits a long ACL into several lines. haproxy combines lines with the same ACL name. */
export function aclLines(head: string, patterns: readonly string[]): readonly string[] {
  const lines: string[] = [];
  for (let from = 0; from < patterns.length; from += wordsInLineMax)
    lines.push(`acl ${head} ${patterns.slice(from, from + wordsInLineMax).join(' ')}`);
  return lines;
}

export function serverAddress({ address, port }: Candidate, number: number): string {
  return `${address.includes(':') ? `[${address}]` : address}:${port ?? number}`;
}

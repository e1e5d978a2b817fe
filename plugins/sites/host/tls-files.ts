/**
 * Generates the haproxy files that depend on this host's certificates. They can be updated while haproxy runs. No side
 * effects.
 */
import { certificateId } from '../schema/certificate-id.ts';
import { isAddressName, placeOfSite } from '../../../crdt/addresses/site-name.ts';
import type { DesiredSite } from '../schema/desired.ts';
import { backendOf, certificateFile, certificatePath, files } from './labels.ts';

export interface TlsFiles {
  /** The key and chain of each certificate, by file name. */
  readonly certificates: ReadonlyMap<string, string>;
  /** The lines of the crt-list, each with a certificate file, one domain and its exclusions. */
  readonly list: readonly string[];
  /** The entries of each map file, by file name. */
  readonly maps: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** The default certificate file for clients that send no SNI name, or null if there is none. */
  readonly first: string | null;
}

export interface CertificateSource {
  /** Returns the certificate with this file name and ID, or null if this host does not have it. */
  pem(file: string, id: string): string | null;
  readonly thumbprint: string | null;
  isHere(address: string): boolean;
}

/**
 * Builds the TLS files for the sites. Port 80 refuses the requests for an HTTPS site until it has a certificate, and
 * then redirects them.
 */
export function buildTlsFiles(sites: readonly DesiredSite[], held: CertificateSource): TlsFiles {
  const certificates = new Map<string, string>();
  const byDomain = new Map<string, string>();
  const uploaded = new Set<string>();
  const secure = new Map<string, string>();
  const challenges = new Map<string, string>();
  for (const { name, tls, aliases } of sites.filter(({ wildcard }) => wildcard === undefined)) {
    const place = placeOfSite(name);
    if (place.kind === 'tcp' || tls === 'off') continue;
    secure.set(backendOf(name), 'waiting');
    for (const domain of [place.domain, ...aliases]) {
      if (tls === 'acme' && held.thumbprint !== null) challenges.set(domain, held.thumbprint);
      const id = certificateId(tls, domain);
      const file = certificateFile(id);
      const pem = certificates.get(file) ?? held.pem(file, id);
      if (pem === null) continue;
      certificates.set(file, pem);
      byDomain.set(domain, file);
      if (tls !== 'acme' && !domain.startsWith('*')) uploaded.add(domain);
      if (domain === place.domain) secure.set(backendOf(name), 'yes');
    }
  }
  for (const { name, tls, wildcard } of sites)
    if (wildcard !== undefined && tls !== 'off')
      secure.set(backendOf(name), secure.get(backendOf(wildcard)) ?? 'waiting');
  const addresses = [...byDomain.keys()].filter(isAddressName);
  const address = addresses.find((one) => held.isHere(one)) ?? addresses[0];
  // haproxy prefers a wildcard with an ECDSA key to an exact match with an RSA key, unless the wildcard excludes it.
  const byWildcard = Map.groupBy(uploaded, (domain) => domain.replace(/^[^.]+/, '*'));
  const exclusions = (wildcard: string, file: string): string[] =>
    (byWildcard.get(wildcard) ?? [])
      .filter((domain) => byDomain.get(domain) !== file)
      .map((domain) => `!${domain}`);
  const list = [...byDomain]
    .toSorted(([a], [b]) => Number(b === address) - Number(a === address))
    .map(([domain, file]) =>
      [certificatePath(file), domain, ...exclusions(domain, file)].join(' '),
    );
  const maps = new Map([
    [files.secure, secure],
    [files.challenges, challenges],
  ]);
  return { certificates, list, maps, first: byDomain.get(address ?? '') ?? null };
}

export function secureFiles({ certificates, list, maps }: TlsFiles): Record<string, string> {
  const text = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');
  const all: Record<string, string> = Object.fromEntries(certificates);
  all[files.certificates] = text(list);
  for (const [file, entries] of maps) all[file] = text([...entries].map((one) => one.join(' ')));
  return all;
}

/** The files of a configuration that follow the certificates which this host holds. They can change while haproxy runs. Pure. */
import { certificateId } from '../../crdt/sites/certificate-id.ts';
import { isAddressName, placeOfSite } from '../../crdt/sites/site-name.ts';
import type { DesiredSite } from '../balancer-api.ts';
import { backendOf, certificateFile, certificatePath, files } from './labels.ts';

export interface SecureParts {
  /** Key and chain, by file. */
  readonly certificates: ReadonlyMap<string, string>;
  /** Lines of the list: a file, and the one domain that it is for. */
  readonly list: readonly string[];
  /** By file, their entries. */
  readonly maps: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** The file for visitors who name no domain; null: there is none. */
  readonly first: string | null;
}

export interface Held {
  /** By file, and by id; null: this host has none. */
  pem(file: string, id: string): string | null;
  readonly thumbprint: string | null;
  isHere(address: string): boolean;
}

/** Until a domain has its certificate, port 80 serves it; from then on it redirects. */
export function secureParts(sites: readonly DesiredSite[], held: Held): SecureParts {
  const certificates = new Map<string, string>();
  const byDomain = new Map<string, string>();
  const secure = new Map<string, string>();
  const challenges = new Map<string, string>();
  for (const { name, tls, aliases } of sites) {
    const place = placeOfSite(name);
    if (place.kind === 'tcp' || tls === 'off') continue;
    for (const domain of [place.domain, ...aliases]) {
      if (tls === 'acme' && held.thumbprint !== null) challenges.set(domain, held.thumbprint);
      const id = certificateId(tls, domain);
      const file = certificateFile(id);
      const pem = certificates.get(file) ?? held.pem(file, id);
      if (pem === null) continue;
      certificates.set(file, pem);
      byDomain.set(domain, file);
      if (domain === place.domain) secure.set(backendOf(name), 'yes');
    }
  }
  const addresses = [...byDomain.keys()].filter(isAddressName);
  const address = addresses.find((one) => held.isHere(one)) ?? addresses[0];
  const list = [...byDomain]
    .toSorted(([a], [b]) => Number(b === address) - Number(a === address))
    .map(([domain, file]) => `${certificatePath(file)} ${domain}`);
  const maps = new Map([
    [files.secure, secure],
    [files.challenges, challenges],
  ]);
  return { certificates, list, maps, first: byDomain.get(address ?? '') ?? null };
}

/** Texts of the secure parts, by file. */
export function secureFiles({ certificates, list, maps }: SecureParts): Record<string, string> {
  const text = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');
  return {
    ...Object.fromEntries(certificates),
    [files.certificates]: text(list),
    ...Object.fromEntries(
      [...maps].map(([file, entries]) => [file, text([...entries].map((one) => one.join(' ')))]),
    ),
  };
}

/** Certificates as hosts name them to each other: 'acme/shop.example.com' was ordered, 'own/office' was uploaded. Pure. */
import { labelPattern } from '../file/field-reader.ts';
import { isDomain } from './site-name.ts';

/** `tls`: of a site, and not 'off'. Each domain has an ordered certificate of its own, so that one which cannot be proved holds up no other. */
export function certificateId(tls: string, domain: string): string {
  return tls === 'acme' ? `acme/${domain}` : `own/${tls}`;
}

export function isOrdered(id: string): boolean {
  return id.startsWith('acme/');
}

/** The domain, or the name that it was uploaded under. */
export function certificateName(id: string): string {
  return id.slice(id.indexOf('/') + 1);
}

export function isCertificateId(value: unknown): value is string {
  if (typeof value !== 'string') return false;
  const name = certificateName(value);
  return isOrdered(value) ? isDomain(name) : value.startsWith('own/') && labelPattern.test(name);
}

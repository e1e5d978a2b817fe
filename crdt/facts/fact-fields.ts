/** Lenient parsers for single untrusted values. They fall back to defaults and never throw. */

export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

export function textOr(value: unknown, other = ''): string {
  return typeof value === 'string' ? value : other;
}

export function numberOr(value: unknown, other = 0): number {
  return typeof value === 'number' && Number.isFinite(value) ? value : other;
}

/**
 * Whether a value is a numeric IPv4 or IPv6 address. Names and any characters that could terminate a firewall rule or
 * configuration line are rejected.
 */
export function isAddress(text: unknown): text is string {
  if (typeof text !== 'string') return false;
  const isV4 =
    /^\d{1,3}(\.\d{1,3}){3}$/.test(text) && text.split('.').every((octet) => Number(octet) < 256);
  return isV4 || (text.includes(':') && /^[0-9a-f:]{2,39}$/i.test(text));
}

/**
 * Exact timestamps: UTC strings with nanoseconds, such as '2026-12-20T14:02:11.034123456Z'. They sort chronologically
 * as strings and keep the engine's full precision, which a number would lose.
 */

const isoPattern =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)? ?(Z|[+-]\d\d:?\d\d)?$/i;

/** Parses an ISO 8601 time, assuming UTC if it has no zone. Returns null if it is invalid. */
export function parseTimestamp(text: string): string | null {
  const found = isoPattern.exec(text);
  if (found === null) return null;
  const [, date = '', minute = '', second = '00', fraction = '', zone = 'Z'] = found;
  const ms = Date.parse(`${date}T${minute}:${second}${zone}`);
  // Validate the day, because `Date` turns February 30 into March 2.
  const isDay = new Date(`${date}T00:00Z`).toJSON()?.startsWith(date) === true;
  return isDay && Number.isFinite(ms) ? withFraction(ms, fraction) : null;
}

export function timestampFromMs(wallMs: number): string {
  return withFraction(wallMs, String(Math.floor(wallMs) % 1_000).padStart(3, '0'));
}

/** Converts a Unix time, given as decimal seconds, to an exact timestamp. */
export function timestampFromSeconds(text: string): string {
  const [whole = '', fraction = ''] = text.split('.');
  return withFraction(Number(whole) * 1_000, fraction);
}

function withFraction(wallMs: number, fraction: string): string {
  return `${new Date(wallMs).toISOString().slice(0, 19)}.${fraction.padEnd(9, '0')}Z`;
}

/** Formats a time for a message: '2026-01-31 12:00:00 UTC'. */
export function utcSecond(wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
}

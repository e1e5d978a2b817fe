/**
 * Parses and formats durations, sizes and CPU amounts. Parsers return null for invalid input, and the caller reports
 * the position.
 */

const durationUnitsMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
const sizeUnits = {
  '': 1,
  k: 1e3,
  K: 1e3,
  M: 1e6,
  G: 1e9,
  T: 1e12,
  // Lowercase units are binary, as in `docker run -m 512m`.
  m: 2 ** 20,
  g: 2 ** 30,
  t: 2 ** 40,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40,
} as const;

export const stopGraceMsMax = 3_600_000;

/**
 * Parses a duration such as '500ms', '1.5m', '1h30m', '10 s' or '2min' into whole milliseconds. A number without a unit
 * is rejected, except 0.
 */
export function parseDuration(value: unknown): number | null {
  if (value === 0 || value === '0') return 0;
  const totalMs = typeof value === 'string' ? durationMs(value) : null;
  return Number.isSafeInteger(totalMs) ? totalMs : null;
}

/** Parses a duration into milliseconds, allowing fractions. Returns null if it is invalid. */
export function durationMs(value: string): number | null {
  // Units are case-insensitive, except that 'M' is rejected because it could mean months.
  const text = /\d *M($|[ \d])/.test(value) ? value : value.trim().toLowerCase();
  if (text.length > 32 || !/^(\d+(\.\d+)? *[a-z]+ *)+$/.test(text)) return null;
  let totalMs = 0;
  for (const [, amount, word = ''] of text.matchAll(/(\d+(?:\.\d+)?) *([a-z]+)/g)) {
    const unit = unitOf(word);
    if (unit === null) return null;
    totalMs += Number(amount) * durationUnitsMs[unit];
  }
  return totalMs;
}

function unitOf(word: string): keyof typeof durationUnitsMs | null {
  if (Object.hasOwn(durationUnitsMs, word)) return word as keyof typeof durationUnitsMs;
  if (/^milli(second)?s?$|^msecs?$/.test(word)) return 'ms';
  const long = /^(?:(s)ec(?:ond)?|(m)in(?:ute)?|(h)(?:ou)?r|(d)ay)s?$/.exec(word);
  const [, ...units] = long ?? [];
  return (units.find((unit) => unit !== undefined) ?? null) as keyof typeof durationUnitsMs | null;
}

/** Formats a duration in the shortest form that `parseDuration` accepts. */
export function formatDuration(ms: number): string {
  for (const unit of ['d', 'h', 'm', 's'] as const) {
    const size = durationUnitsMs[unit];
    if (ms !== 0 && ms % size === 0) return `${ms / size}${unit}`;
  }
  return ms === 0 ? '0s' : `${ms}ms`;
}

/**
 * Parses a size into bytes: '128Mi' and '1Gi' are powers of 1024, '64M' is a power of 1000, and '512m' and '1g' are
 * powers of 1024 as in `docker run`. A trailing 'b' or 'B', a space before the unit, and a plain byte count are also
 * accepted.
 */
export function parseSize(value: unknown): number | null {
  if (typeof value === 'number') return Number.isSafeInteger(value) && value >= 0 ? value : null;
  if (typeof value !== 'string' || value.length > 32) return null;
  const match = /^(\d+(?:\.\d+)?) *(?:([kKmMgGtT])(i?))?[bB]?$/.exec(value.trim());
  if (match === null) return null;
  const [, amount, unit = '', binary = ''] = match;
  const name = binary === '' ? unit : `${unit.toUpperCase()}i`;
  const bytes = Number(amount) * sizeUnits[name as keyof typeof sizeUnits];
  return Number.isSafeInteger(bytes) ? bytes : null;
}

/** Formats a size in the shortest form that `parseSize` accepts: '64M' instead of '62500Ki'. */
export function formatSize(bytes: number): string {
  if (bytes === 0) return '0';
  const units = ['Ti', 'Gi', 'Mi', 'Ki', 'T', 'G', 'M', 'k', ''] as const;
  const exact = units.filter((unit) => bytes % sizeUnits[unit] === 0);
  const unit = exact.reduce((best, one) =>
    bytes / sizeUnits[one] < bytes / sizeUnits[best] ? one : best,
  );
  return `${bytes / sizeUnits[unit]}${unit}`;
}

/** Parses a CPU amount in cores: 0.5, '0.5' or '500m'. It must be a multiple of 0.001. */
export function parseCpu(value: unknown): number | null {
  if (typeof value === 'number') return wholeMillis(value);
  if (typeof value !== 'string' || value.length > 32) return null;
  const match = /^(\d+(?:\.\d+)?)(m?)$/.exec(value.trim());
  if (match === null) return null;
  return wholeMillis(Number(match[1]) / (match[2] === 'm' ? 1_000 : 1));
}

function wholeMillis(cores: number): number | null {
  const millis = Math.round(cores * 1_000);
  if (!Number.isSafeInteger(millis) || millis < 0) return null;
  return Math.abs(cores * 1_000 - millis) < 1e-6 ? millis / 1_000 : null;
}

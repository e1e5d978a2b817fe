/** Time zone lookups that use the runtime's built-in time zone data. */
import { isZoneAbbreviation } from '../../crdt/window-text.ts';
import { unlessFailing } from './system-calls.ts';

/** Caches one formatter per time zone, because creating one is slow. Null marks an unknown zone. */
const formats = new Map<string, Intl.DateTimeFormat | null>();
const formatsMax = 500;

export const zoneOffset: ZoneOffset = (zone, wallMs) => {
  const format = formatOf(zone);
  if (format === null) return null;
  // The text ends with an offset such as GMT-03:30, or with only GMT.
  const [, sign, offset = '0'] = /GMT([+-])([\d:]+)/.exec(format.format(wallMs)) ?? [];
  const [hours = 0, minutes = 0, seconds = 0] = offset.split(':').map(Number);
  return (sign === '-' ? -1_000 : 1_000) * (hours * 3_600 + minutes * 60 + seconds);
};

/**
 * Validates a time zone in new input. Rejects abbreviations, which `Intl` accepts with surprising results (BST is
 * Dhaka). `zoneOffset` still resolves abbreviations that are already stored.
 */
export function isTimeZone(zone: string): boolean {
  return !isZoneAbbreviation(zone) && formatOf(zone) !== null;
}

function formatOf(zone: string): Intl.DateTimeFormat | null {
  const known = formats.get(zone);
  if (known !== undefined) return known;
  if (formats.size >= formatsMax) formats.clear();
  const options = { timeZone: zone, timeZoneName: 'longOffset' } as const;
  const made = unlessFailing(() => new Intl.DateTimeFormat('en-US', options), null);
  formats.set(zone, made);
  return made;
}

/** Returns a zone's UTC offset in milliseconds at the given time, or null if the zone is unknown. */
export type ZoneOffset = (zone: string, wallMs: number) => number | null;

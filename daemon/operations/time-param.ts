/** Parses time parameters in the formats that users type. */
import { z } from 'zod';
import { durationMs } from '../../crdt/durations.ts';
import { parseTimestamp, timestampFromMs } from '../base/timestamps.ts';

const clockPattern = /^\d\d:\d\d(?::\d\d(?:[.,]\d{1,9})?)?$/;
const secondsPattern = /^\d{1,12}(?:\.\d{1,6})?$/;
/** Allowance for clock skew: a time of day that is only slightly in the future means today, not yesterday. */
const aheadMsMax = 60_000;
const dayMs = 86_400_000;
/** Longest accepted relative time. A larger number is probably a Unix timestamp. */
const agoMsMax = 10 * 366 * dayMs;

/** A parameter in one of the time formats that `parseTime` accepts. Its validity does not depend on the current time. */
export const timeParam = z
  .string()
  .max(40)
  .refine((text) => parseTime(text, Date.now()) !== null, {
    error:
      'must be a time such as 14:02:11 or 2026-12-20T14:02:11Z (UTC unless a time zone is given), or a relative time such as 5m',
  });

/**
 * Parses a time into an exact timestamp (see `daemon/base/timestamps.ts`), or returns null if it is invalid. Accepts
 * ISO 8601, a time of day such as '14:02' (its most recent occurrence), or a relative time such as '5m' or '90'
 * (seconds).
 */
export function parseTime(text: string, nowWallMs: number): string | null {
  if (clockPattern.test(text)) {
    const at = (wallMs: number): string | null =>
      parseTimestamp(`${new Date(wallMs).toISOString().slice(0, 10)}T${text}`);
    const today = at(nowWallMs);
    const isAhead = today !== null && Date.parse(today) > nowWallMs + aheadMsMax;
    return isAhead ? at(nowWallMs - dayMs) : today;
  }
  const agoMs = secondsPattern.test(text) ? Number(text) * 1_000 : durationMs(text);
  if (agoMs === null) return parseTimestamp(text);
  return agoMs <= agoMsMax ? timestampFromMs(nowWallMs - agoMs) : null;
}

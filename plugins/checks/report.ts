/** What a host publishes about its checks. Every viewer can read it, so it has no output, file names or log lines. */
import { z } from 'zod';
import { textOrEmpty, numberOrZero, orNull, recordOf, type Parsed } from '../../crdt/shapes.ts';
import { defineFact, type FactOf } from '../../crdt/facts/topic.ts';

/** Times are from the host's wall clock, and 0 means never. */
const time = z.number().gt(-8e15).lt(8e15).catch(0);
const hash = z.string().regex(/^[0-9a-f]{64}$/);

export const resultShape = z.object({
  /** A check is `pending` until it has passed, or has failed often enough. */
  state: z.enum(['pending', 'ok', 'failing', 'skipped']).catch('pending'),
  reason: textOrEmpty.transform((text) => text.slice(0, 250)),
  version: numberOrZero,
  ranMs: time,
  tookMs: numberOrZero,
  /** When the state last changed. */
  sinceMs: time,
  failures: numberOrZero,
  /** When `onFailure` last ran. */
  reactedMs: time,
  /** When a log check last had enough matches. */
  matchedMs: time,
  /** The last boot during which the check passed. */
  passedBoot: textOrEmpty,
  /** The hashes of the accepted and the latest listing, or ''. */
  accepted: hash.catch(''),
  current: hash.catch(''),
});
export type Result = Parsed<typeof resultShape>;

/** `listsMs` is when the package lists were last refreshed. */
export const updatesShape = z.object({ all: z.number(), security: numberOrZero, listsMs: time });
export type Updates = Parsed<typeof updatesShape>;

const shape = z.object({
  results: recordOf(resultShape),
  installedMs: time,
  updates: orNull(updatesShape),
});
export const checksTopic = defineFact('checks', shape);
export type Report = FactOf<typeof checksTopic>;
export const noReport: Report = { results: {}, installedMs: 0, updates: null };

/** In the host's own copy, an invalid hash must not count as "nothing accepted yet". */
export const savedReportShape = shape.extend({
  results: z.record(z.string(), resultShape.extend({ accepted: hash.default('') })),
});

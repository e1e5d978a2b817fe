/** The requests that read logs on another host, and their replies. */
import { z } from 'zod';
import { allSeries, logLevels } from '../service.ts';
import { timeMsMax } from '../store/line.ts';
import { segmentsMax } from '../store/segments.ts';
import { memoized } from '../../../crdt/memoized.ts';

export const pageLinesMax = 10_000;

const text = z.string().max(1_000);
const series = z.enum(allSeries);
const level = z.enum(logLevels);
const time = z.number().min(0).max(timeMsMax);

const filterSchema = z.object({
  series: z.array(series).max(allSeries.length),
  source: text.optional(),
  sources: z.array(text).max(10_000).readonly().optional(),
  services: z.array(text).max(1_000).optional(),
  grep: text.optional(),
  boot: text.optional(),
  /** The lowest level. */
  level: level.optional(),
  hidesMetrics: z.boolean().optional(),
  sinceMs: z.number(),
  /** Selects the lines whose ID sorts before this text. */
  before: text,
  limit: z.int().min(1).max(pageLinesMax),
});
export type Filter = z.infer<typeof filterSchema>;

export const readSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('owners') }),
  z.object({ kind: z.literal('segments'), owner: text }),
  z.object({
    kind: z.literal('lines'),
    owner: text,
    filter: filterSchema,
    /** Defaults to all segments. */
    ids: z
      .array(text)
      .max(3 * segmentsMax)
      .optional(),
  }),
]);
export type ReadRequest = z.infer<typeof readSchema>;

export const ownersSchema = z.array(text);
export const segmentsSchema = z.array(
  z.object({ id: text, bytes: z.number(), isOpen: z.boolean(), lastMs: time }),
);

export const pageSchema = z.object({
  /** Newest first. */
  lines: z.array(
    z.object({
      /** The time, segment and offset. IDs order the lines of all hosts, and are the same in every copy. */
      id: text,
      series,
      atMs: time,
      boot: text,
      level,
      source: text,
      service: text.exactOptional(),
      text: z.string(),
    }),
  ),
  /** The `before` of the next page, or '' if there are no older lines. */
  next: text,
  damaged: z.array(text),
});
export type Page = z.infer<typeof pageSchema>;

/** Returns the text that sorts just before the IDs of the lines at a time. */
export function idAt(atMs: number): string {
  return String(Math.max(0, Math.min(timeMsMax + 1, Math.ceil(atMs)))).padStart(13, '0');
}

/** Leaves room in a message between hosts. */
const pageBytesMax = 3 << 20;
const otherFieldsBytesMax = 400;
const sizeOf = memoized((line: object): number => Buffer.byteLength(JSON.stringify(line)));

/** Keeps the newest lines that fit in a page. Lines before `next` are dropped, because others may lie between them. */
export function trimPage<Line extends Page['lines'][number]>(
  page: { lines: Line[]; next: string },
  limit: number,
): void {
  const lines = page.lines
    .filter(({ id }) => id >= page.next)
    .toSorted((a, b) => (a.id < b.id ? 1 : -1));
  // Measuring is slow, and most pages would fit even if every character had to be escaped.
  const worstBytes = lines.reduce(
    (sum, one) => sum + otherFieldsBytesMax + 6 * (one.text.length + one.source.length),
    0,
  );
  if (lines.length <= limit && worstBytes <= pageBytesMax) return void (page.lines = lines);
  let bytes = 0;
  const end = lines.findIndex((line, index) => {
    bytes += sizeOf(line);
    return index >= limit || (index > 0 && bytes > pageBytesMax);
  });
  page.lines = end < 0 ? lines : lines.slice(0, end);
  if (end > 0) page.next = lines[end - 1]!.id;
}

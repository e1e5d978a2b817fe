/** When certificates are ordered, tried again and told of. Every time follows from the life of the certificate, or from the authority. Pure. */
import type { Claim, Try } from '../../crdt/facts/certificates-fact.ts';
import type { SiteSettings } from '../../crdt/sites/site.ts';
import { isAsWanted } from './standing.ts';
import type { Standing } from './standing.ts';

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;
const retriesMs = [15 * minuteMs, hourMs, 6 * hourMs, dayMs];
const lookMsMin = 5_000;

type Life = Pick<Claim, 'fromMs' | 'untilMs'>;

/** When the next order is due; 0: at once. */
export function orderDueMs(
  { best, last }: Pick<Standing, 'best' | 'last'>,
  settings: SiteSettings,
): number {
  const renewMs = best === null || !isAsWanted(best, settings) ? 0 : renewalMs(best);
  // Another host may well get the lease that one did not.
  return Math.max(renewMs, last === null || last.state === 'blocked' ? 0 : last.nextMs);
}

/** In the authority's window, else when a third of its life is left. */
export function renewalMs({ fromMs, untilMs, renewMs }: Claim): number {
  return Math.min(renewMs ?? Math.round(untilMs - (untilMs - fromMs) / 3), untilMs);
}

/** Chance, and yet the same on every host and at every look. */
export function momentIn(
  window: { readonly startMs: number; readonly endMs: number },
  print: string,
): number {
  const share = Number.parseInt(print.slice(0, 8), 16) / 2 ** 32;
  return Math.round(window.startMs + share * (window.endMs - window.startMs));
}

/** `failures`: in a row, this one included. A short life leaves no room for long pauses. */
export function retryAfterMs(failures: number, life: Life | null): number {
  const ms = retriesMs[Math.min(failures, retriesMs.length) - 1] ?? 0;
  return life === null ? ms : Math.min(ms, Math.max(lookMsMin, (life.untilMs - life.fromMs) / 12));
}

/** Looks are frequent at first: the record of a new site is about to be set. */
export function lookAgainMs(waitedMs: number): number {
  return Math.min(minuteMs, Math.max(lookMsMin, waitedMs / 2));
}

export function windowAgainMs({ fromMs, untilMs }: Life): number {
  return Math.min(6 * hourMs, Math.max(lookMsMin, (untilMs - fromMs) / 12));
}

/** When people are told that orders fail: at once where visitors are without HTTPS, or the authority has named a time. */
export function alertAtMs(last: Try, best: Life | null): number {
  if (last.state === 'limited' || (last.state === 'failed' && best === null)) return last.sinceMs;
  const leftMs = best === null ? Number.POSITIVE_INFINITY : best.untilMs - last.sinceMs;
  return last.sinceMs + Math.min(dayMs, Math.max(0, leftMs / 4));
}

/** When people are told that an uploaded certificate, which nobody renews, runs out. */
export function endingAlertMs({ fromMs, untilMs }: Life): number {
  return untilMs - Math.min(30 * dayMs, (untilMs - fromMs) / 4);
}

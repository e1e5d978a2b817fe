/**
 * Maintenance windows, which restrict when steps that cause downtime may run. All other steps run at any time. A
 * service's window overrides its environment's, and if neither has one, nothing waits. All functions in this module are
 * pure.
 *
 * Windows follow the local time of their zone. A window that a daylight saving change skips opens right after the
 * change for its full duration, and one that is repeated opens only once.
 */
import {
  formatDayTime,
  parseWindows,
  zonesOf,
  type WindowSpan,
} from '../../../crdt/window-text.ts';
import type { Service } from '../../../crdt/objects.ts';
import { localMsOf } from './local-time.ts';
import { timestampOf, weekdayOf } from './schedule-times.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { ZoneOffset } from '../../base/time-zones.ts';

/** This host's wall clock time and time zone data. */
export interface WallTime {
  readonly wallMs: number;
  readonly offsetOf: ZoneOffset;
}

/** A period during which a window is continuously open or closed. */
interface Phase {
  readonly isOpen: boolean;
  readonly fromMs: number;
  readonly untilMs: number;
}

const minuteMs = 60_000;
const dayMs = 86_400_000;
/** The range of days to search. A window can last two days, and the next one starts within a week. */
const daysBefore = 2;
const daysAfter = 8;

export function isOpen(window: string, now: WallTime): boolean {
  return phaseAt(window, now).isOpen;
}

/** Returns the wall clock time until which the service's disruptive steps must wait, or null if they may run now. */
export function waitsUntilMs(
  service: Pick<Service, 'window'>,
  environment: { readonly window?: string },
  now: WallTime,
): number | null {
  const window = service.window ?? environment.window;
  if (window === undefined) return null;
  const phase = phaseAt(window, now);
  return phase.isOpen ? null : phase.untilMs;
}

/**
 * Formats when the service's window next opens in the window's time zone, such as 'Sun 02:00 Europe/Berlin'. Returns
 * null if nothing has to wait.
 */
export function formatNextWindow(
  service: Pick<Service, 'window'>,
  environment: { readonly window?: string },
  now: WallTime,
): string | null {
  const untilMs = waitsUntilMs(service, environment, now);
  if (untilMs === null) return null;
  const [zone = 'UTC'] = zonesOf(service.window ?? environment.window ?? '');
  const localMs = localMsOf(untilMs, zone, now.offsetOf);
  const day = Math.floor(localMs / dayMs);
  const minutes = Math.floor((localMs - day * dayMs) / minuteMs);
  return `${formatDayTime(weekdayOf(day), minutes)} ${zone}`;
}

/**
 * Returns the wall clock time until which a group of services that move together must wait for their maintenance
 * windows (the latest of their opening times), or null if all are open.
 */
export function waitTogetherUntilMs(
  services: readonly Pick<Service, 'window'>[],
  environment: { readonly window?: string },
  now: WallTime,
): number | null {
  const waits = services.flatMap((service) => waitsUntilMs(service, environment, now) ?? []);
  return waits.length === 0 ? null : Math.max(...waits);
}

/**
 * Caches whether each maintenance window is open and until when. This is queried for every instance on every evaluation
 * but stays the same for hours.
 */
const phases = memoized((_offsetOf: ZoneOffset) => new Map<string, Phase>());
const phasesMax = 1_000;

function phaseAt(window: string, now: WallTime): Phase {
  const known = phases(now.offsetOf);
  const phase = known.get(window);
  if (phase !== undefined && phase.fromMs <= now.wallMs && now.wallMs < phase.untilMs) return phase;
  const made = makePhase(window, now);
  if (known.size >= phasesMax) known.clear();
  known.set(window, made);
  return made;
}

function makePhase(window: string, now: WallTime): Phase {
  const { wallMs } = now;
  const spans = parseWindows(window);
  // Treat an unparsable window as open, so that syntax from a newer release does not block rollouts forever.
  if ('fault' in spans) return { isOpen: true, fromMs: wallMs, untilMs: wallMs + dayMs };
  const times = spans.flatMap((span) => timesOf(span, now));
  const open = times.find(({ fromMs, untilMs }) => fromMs <= wallMs && wallMs < untilMs);
  if (open !== undefined) return { isOpen: true, ...open };
  const next = times.map(({ fromMs }) => fromMs).filter((fromMs) => fromMs > wallMs);
  return { isOpen: false, fromMs: wallMs, untilMs: Math.min(...next) };
}

/** Returns the periods around the current time during which the window is open. */
function timesOf(
  { days, from, to, zone }: WindowSpan,
  { wallMs, offsetOf }: WallTime,
): readonly { readonly fromMs: number; readonly untilMs: number }[] {
  const today = Math.floor(localMsOf(wallMs, zone, offsetOf) / dayMs);
  const offsetAt = (atMs: number): number => offsetOf(zone, atMs) ?? 0;
  const times = [];
  for (let day = today - daysBefore; day <= today + daysAfter; day++) {
    if (!days.includes(weekdayOf(day))) continue;
    const fromMs = timestampOf(day * dayMs + from * minuteMs, offsetAt);
    const endMs = timestampOf(day * dayMs + to * minuteMs, offsetAt);
    times.push({ fromMs, untilMs: endMs > fromMs ? endMs : fromMs + (to - from) * minuteMs });
  }
  return times;
}

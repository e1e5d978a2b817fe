/** Converts timestamps to local time in a time zone. The caller supplies the zone offsets. */
import type { ZoneOffset } from '../../base/time-zones.ts';

/** Converts a timestamp to local time, expressed as milliseconds as if the zone were UTC. */
export function localMsOf(wallMs: number, zone: string, offsetOf: ZoneOffset): number {
  return wallMs + (offsetOf(zone, wallMs) ?? 0);
}

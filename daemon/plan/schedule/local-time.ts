/** Converts timestamps to local time in a time zone. The caller supplies the zone offsets. */

/** Returns a zone's UTC offset in milliseconds at the given time, or null if the zone is unknown. */
export type ZoneOffset = (zone: string, wallMs: number) => number | null;

/** Converts a timestamp to local time, expressed as milliseconds as if the zone were UTC. */
export function localMsOf(wallMs: number, zone: string, offsetOf: ZoneOffset): number {
  return wallMs + (offsetOf(zone, wallMs) ?? 0);
}

/** Formats times for API responses and messages. */

/** Converts milliseconds to seconds, rounded to one decimal place for messages. */
export function roundedSeconds(ms: number): number {
  return Math.round(ms / 100) / 10;
}

export function isoTime(wallMs: number): string {
  return new Date(wallMs).toISOString();
}

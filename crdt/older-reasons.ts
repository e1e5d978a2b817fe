/**
 * Derives codes from the sentences of older releases, which report no codes. This is the only file that may match
 * Trellis's own messages. The patterns describe released text, so they do not change when a message is reworded.
 */

/** Returns the code for a host's reason not to acquire a lease. */
export function olderUnfitCode(why: string): string {
  if (/did not start/i.test(why)) return 'start-failed';
  if (/(has not been created yet|is being recreated)$/.test(why)) return 'preparing';
  return why.endsWith(' is no candidate') ? 'not-candidate' : 'ineligible';
}

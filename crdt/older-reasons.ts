/**
 * Derives codes from the sentences of older releases, which report no codes. This is the only file that may match
 * Trellis's own messages. The patterns describe released text, so they do not change when a message is reworded.
 */
import type { Reason, StartProblem } from './reason.ts';

/** Returns the code for a host's reason not to acquire a lease. */
export function olderUnfitCode(why: string): string {
  if (/did not start/i.test(why)) return 'start-failed';
  if (/(has not been created yet|is being recreated)$/.test(why)) return 'preparing';
  return why.endsWith(' is no candidate') ? 'not-candidate' : 'ineligible';
}

const pullProblems: readonly (readonly [RegExp, StartProblem])[] = [
  [/ no space is left for it$/, 'disk-full'],
  [/ is waiting for secret /, 'awaits-secret'],
  [/ requires authentication.* secret registry\./, 'bad-secret'],
  [/ requires authentication/, 'needs-login'],
  [/ cannot be reached$/, 'unreachable'],
  [/ requires `docker login`$/, 'private-or-missing'],
];

const startProblems: Readonly<Record<string, typeof pullProblems>> = {
  IMAGE_UNAVAILABLE: pullProblems,
  START_FAILED: [
    [/: port \S+ is in use by /, 'port-taken'],
    [/ it ended /, 'exited'],
  ],
  CONFLICT: [
    [/^\S+ has no (?<resource>\/.* on a data disk)$/, 'missing-disk'],
    [/^\S+ has no (?<resource>\/.*)$/, 'missing-resource'],
    [/^\S+ offers no (?<resource>graphics processor) to containers$/, 'missing-resource'],
    [/^(secret \S+ is not text|a template cannot be rendered with the values )/, 'unusable-secret'],
  ],
};

/** Reads an instance's `reason`, which starts with an error code if it is a failure. */
export function olderInstanceReason(reason: string): Reason {
  const [, code = 'unknown', text = reason] = /^([A-Z][A-Z_]+): (.*)/s.exec(reason) ?? [];
  for (const [pattern, problem] of startProblems[code] ?? []) {
    const found = pattern.exec(text);
    if (found !== null) return { code, text, details: { problem, ...found.groups } };
  }
  const [, service] = /^is waiting for ([\w.-]+)(?: to be \w+)?$/.exec(reason) ?? [];
  return service === undefined
    ? { code, text }
    : { code: 'dependency', text, details: { service } };
}

/** Removes the opening words that older releases expect in the text of START_FAILED. */
export function withoutStartPrefix(text: string): string {
  return text.replace(/^\S+ did not start: /, '');
}

/**
 * Derives codes from the sentences of older releases, which report no codes. This is the only file that may match
 * Trellis's own messages. The patterns describe released text, so they do not change when a message is reworded.
 */
import type { Reason, StartProblem } from './reason.ts';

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

/** Whether a fault of the names plugin means that another program holds a published port. */
export function isOlderPortDispute(message: string): boolean {
  return /^port (tcp|udp)\/\d+ .*is in use by /.test(message);
}

export function isOlderPortConflict(message: string): boolean {
  return /\bport \S+( of \S+)? belongs to /.test(message);
}

export function olderSecretsCode(reason: string): string {
  if (reason.startsWith('volatile secrets are refused')) return 'unsafe-memory';
  return reason.startsWith("the host's guard is not responding") ? 'unknown-vault' : 'other';
}

export function olderEventHost(text: string): string | undefined {
  return /^host (\S+) is (?:alive|dead)$/.exec(text)?.[1];
}

/** Whether a host is missing from a response only because the caller is not logged in. */
export function wasNotAsked(host: { readonly reason: string; readonly isAsked?: false }): boolean {
  return host.isAsked === false || host.reason === 'was not asked';
}

export function olderSeenPlan(since: unknown): string | undefined {
  return /^plan (\S+) was shown$/.exec(String(since))?.[1];
}

/** Splits the reason of an INVALID error into one problem for each parameter. */
export function olderParamProblems(reason: string): readonly string[] {
  return reason.split('; ');
}

// ---- Stored text ----
// Plans, histories and firewall reports have no field for these codes, so this release writes the same text.

/** Finds the plan's warning that `subject` stays on `host`, or on any host, and returns the reason. */
export function whyItStays(
  warnings: readonly string[],
  subject: string,
  host?: string,
): Reason<'no-target' | 'pinned'> | null {
  const begin = host === undefined ? `${subject} stays on` : `${subject} stays on ${host}`;
  const warning = warnings.find(
    (one) => one.startsWith(`${begin}:`) || one.startsWith(`${begin} `),
  );
  if (warning === undefined) return null;
  const text = warning.slice(warning.indexOf(': ') + 2);
  return { code: text === 'no other host can take it' ? 'no-target' : 'pinned', text };
}

/** Removes the effect on the service from a plan's message about a missing value or file. */
export function withoutOutcome(lacking: string): string {
  return lacking.replace(/ (stays as it is|does not start): /, ': ');
}

/** Matches a plan's reason that a host lacks a metadata key. */
export const missingMetadata = /(\S+) is not set, not /g;

export function isAutomaticMove(why: string): boolean {
  const reason = why.replace(/^.*? handed it over: /s, '');
  return /^failing: |did not renew it$|^(the daemon is gone|a better candidate is there|not renewed in time)$/.test(
    reason,
  );
}

/**
 * Parses the "(part N of M)" suffix of a configuration change's description. Returns null if the change was not split
 * into parts.
 */
export function parsePartMessage(
  message: string,
): { readonly text: string; readonly number: number; readonly count: number } | null {
  const found = /^(.*) \(part (\d{1,6}) of (\d{1,6})\)$/s.exec(message);
  return found === null
    ? null
    : { text: found[1] ?? '', number: Number(found[2]), count: Number(found[3]) };
}

/** Returns the program in the `askedBy` field of a firewall report's `taken-over` row. */
export function takenOverProgram(askedBy: string): string {
  return askedBy.replace('taken over: ', '');
}

/** The line in a lease's `trouble` that only repeats that it has no holder. */
export const noHolder = 'no host holds it';

/** Whether an older host raised `all-failed` only because containers were still being created. */
export function isStillCreating(text: string): boolean {
  return /\((?:\S+: \S+ (?:has not been created yet|is being recreated)(?:; )?)+\)$/.test(text);
}

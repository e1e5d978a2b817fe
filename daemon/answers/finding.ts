/** The type of a finding is public API: add fields, but never change or remove one. */

export type Severity = 'bad' | 'warn';

/**
 * A problem that needs an operator, grouped by root cause. For example, a dead host is one finding, not one for each of
 * its services.
 */
export interface Finding {
  /** An ID that stays the same while the problem lasts. */
  readonly id: string;
  readonly kind: string;
  readonly severity: Severity;
  /** The urgency; lower is more urgent. Findings of equal rank are sorted by `since`, newest first. */
  readonly rank: number;
  /** The name of the affected service, host or other object, such as 'mail' or 'h4'. */
  readonly subject: string;
  readonly objects: readonly { readonly kind: string; readonly name: string }[];
  /** A one-line description, such as '1 of 2 running · exited with code 1'. */
  readonly text: string;
  readonly todo: string;
  /** The services that have no ready instance because of the problem. Omitted if there is none. */
  readonly down?: readonly string[];
  /** The outage and its cause in one sentence, such as 'db is down: h2 is unreachable'. Present with `down`. */
  readonly outage?: string;
  /** When the problem began (ISO 8601), or null if unknown. */
  readonly since: string | null;
  readonly acknowledged: { readonly at: string; readonly operator: string | null } | null;
}

/** Joins a subject and its text, which may be a predicate such as 'is unreachable'. */
export function sentenceOf({ subject, text }: Pick<Finding, 'subject' | 'text'>): string {
  const words = text.split(/[ ,:]/);
  if (['is', 'has', 'cannot'].includes(words[0] ?? '')) return `${subject} ${text}`;
  return words.slice(0, 2).includes(subject) ? text : `${subject}: ${text}`;
}

/**
 * The one description of something that is wrong. `status` lists problems, `findings` groups them by cause, `alert ls`
 * shows those that persist, and `doctor` adds probes of the local host. Each converts them to its own response format.
 */
import type { HostId } from '../../crdt/ids.ts';
import { problemTable, type ProblemCode } from './problem-codes/table.ts';
import type { ProblemKind } from './problem-codes/problem-kind.ts';

/** Identifies what a problem is about. The kind is 'host', 'service', 'instance', 'storage', 'alert' or similar. */
export interface ObjectRef {
  readonly kind: string;
  readonly name: string;
}

export interface Problem {
  readonly code: ProblemCode;
  readonly severity: ProblemKind['severity'];
  /** A short name. Acknowledgements are stored under `<code>:<subject>`, so do not reword it in a later release. */
  readonly subject: string;
  readonly objects: readonly ObjectRef[];
  readonly text: string;
  /** The next step for the operator. */
  readonly todo: string;
  /** The unreachable host that causes the problem. The finding about that host then covers it. */
  readonly cause?: ObjectRef;
  /** How long the problem must last before it raises an alert. Defaults to the delay for its code. */
  readonly holdMs?: number;
  /** Set if the text describes a failed attempt, and still applies while the next one is in progress. */
  readonly isRetried?: true;
  /** How far the work is. The delay starts again whenever this changes. */
  readonly stage?: string;
  /** A service that no client can reach because of the problem. It counts as down while the alert lasts. */
  readonly unreachable?: string;
  /** When the problem began, if all hosts can agree on that time. Defaults to the time its alert is raised. */
  readonly sinceWallMs?: number;
  /** The hosts that can observe the problem; all hosts if omitted. */
  readonly observers?: readonly HostId[];
  /** Set if the problem keeps the host from applying its configuration. The host retries until it is fixed. */
  readonly holdsUp?: true;
  /** The field of the `status` response that lists a notice. Without it, the notice appears only as a finding. */
  readonly statusField?: NonNullable<ProblemKind['statusField']>;
}

/** A problem as a check finds it. What it leaves out comes from the check's code. */
export type Symptom = Pick<Problem, 'subject' | 'text' | 'todo'> & Partial<Problem>;

/** Completes a symptom from the table of codes. */
export function problemOf(code: ProblemCode, symptom: Symptom): Problem {
  const { severity, statusField }: ProblemKind = problemTable[code];
  return { code, severity, objects: [], ...(statusField && { statusField }), ...symptom };
}

export function problemId({
  code,
  subject,
}: {
  readonly code: string;
  readonly subject: string;
}): string {
  return `${code}:${subject}`;
}

export function objectRefs(
  kind: string,
  items: readonly (string | { readonly name: string })[],
): readonly ObjectRef[] {
  return items.map((item) => ({ kind, name: typeof item === 'string' ? item : item.name }));
}

/** Returns the name under which operators know an object, such as 'storage shop'. */
export function objectKey({ kind, name }: ObjectRef): string {
  return `${kind} ${name}`;
}

/** Work on one object. `summary` stays the same while it lasts, and `details` shows its progress. */
export interface BackgroundWork extends ObjectRef {
  readonly summary: string;
  readonly details: string;
}

/** Why something failed or is waiting. Code acts on `code` and `details`; `text` is only for people. */
export interface Reason<Code extends string = string> {
  readonly code: Code;
  readonly text: string;
  readonly details?: Readonly<Record<string, string>>;
}

/** The values of `details.problem`, which narrows down the error code of an instance that cannot start. */
export type StartProblem =
  | 'disk-full'
  | 'awaits-secret'
  | 'bad-secret'
  | 'needs-login'
  | 'private-or-missing'
  | 'unreachable'
  | 'not-pulled'
  | 'no-copy'
  | 'port-taken'
  | 'exited'
  | 'refused'
  | 'missing-resource'
  | 'missing-disk'
  | 'unusable-secret';

/** Whether a problem means that the image's registry requires credentials that this host cannot give. */
export function isLoginProblem(problem: unknown): boolean {
  return problem === 'needs-login' || problem === 'bad-secret' || problem === 'awaits-secret';
}

/** Returns the rest of a message that starts with the name of its subject, or null if it does not. */
export function afterName(message: string, name: string): string | null {
  // oxlint-disable-next-line trellis/no-message-matching -- A name is data, not wording.
  return message.startsWith(name) ? message.slice(name.length) : null;
}

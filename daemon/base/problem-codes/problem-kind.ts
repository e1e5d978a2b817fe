/** What the table of problem codes says about each code. */

export interface ProblemKind {
  /** A `notice` means that nothing is failing. It raises no alert, and `status` still succeeds. */
  readonly severity: 'notice' | 'warn' | 'alarm';
  /** How long a problem must last before it raises an alert. A check can override it for one problem. */
  readonly holdMs?: number;
  /** How long a problem must be absent before its alert is cleared. */
  readonly clearMs?: number;
  /** Set if only the host that finds the problem can see it, and so always reports it. */
  readonly isLocal?: true;
  /** Set if `status` succeeds despite the alert. */
  readonly isAdvisory?: true;
  /** The field of the `status` response that lists the problem. */
  readonly statusField?: 'setAside' | 'replication' | 'deployments';
  /** Set if `doctor` does not run the checks for this code. */
  readonly skipsDoctor?: true;
  /**
   * The rank of the finding, which is a warning by default. `undone` and `down` are failures. `graded` is a failure with
   * the rank of `hosts` if the problem is an alarm.
   */
  readonly urgency?: 'undone' | 'down' | 'hosts' | 'graded';
  /** For the manual, in Markdown. */
  readonly meaning: string;
  readonly remedy: string;
}

export type Group = Readonly<Record<string, ProblemKind>>;

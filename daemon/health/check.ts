/** A function of a plugin or of the core that looks for one kind of problem. */
import type { Problem, Symptom } from '../base/problem.ts';
import type { NodeApi } from '../node-api.ts';

export interface Check extends Pick<Problem, 'code' | 'severity'> {
  /** How long a problem must last before it raises an alert. Defaults to no delay. */
  readonly holdMs?: number;
  /** Set if only the host that finds a problem can see it. That host's name is added to the subject and the text. */
  readonly isLocal?: true;
  /** Set if the alert reports a past event and nothing is failing now, so that `status` still succeeds. */
  readonly isAdvisory?: true;
  /** Set if the finding has the severity of the problem. Otherwise it is a warning. */
  readonly gradesFinding?: true;
  readonly skipsDoctor?: true;
  /** Runs on every host once a second, so it must be fast and do no I/O. */
  find(node: NodeApi, nowMs: number): readonly Symptom[];
}

/** A plugin's function that looks for one kind of problem. */
import type { ProblemCode } from '../base/problem-codes/table.ts';
import type { Symptom } from '../base/problem.ts';
import type { NodeApi } from '../node-api.ts';

export interface Check {
  readonly code: ProblemCode;
  /** Set if this check only finds notices, although its code can raise alerts. */
  readonly isNotice?: true;
  /** Runs on every host once a second, so it must be fast and do no I/O. */
  find(node: NodeApi, nowMs: number): readonly Symptom[];
}

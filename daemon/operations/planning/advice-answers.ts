/** Answer of `plan advise`. */
import type { Recommendation } from '../../plan/advice.ts';

export interface AdviceAnswer {
  readonly recommendations: readonly Recommendation[];
  /** Instances that fit on no host, as 'big-0'. Absent: none, or an earlier release. */
  readonly unplaceable?: readonly string[];
}

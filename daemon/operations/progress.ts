/** Reports progress that a terminal may overwrite. Warnings and results go to `context.progress`, and stay visible. */
import type { PlanRows, ProgressCode } from '../answers/wire.ts';

interface Reporter {
  progress(text: string, plan?: PlanRows, code?: ProgressCode): void;
}

/** Reports a change of state. A pipe gets a line for it. */
export function reportStep(context: Reporter, text: string): void {
  context.progress(text, undefined, 'step');
}

/** Updates the progress on a terminal, without a line for a pipe. */
export function reportDetail(context: Reporter, text: string): void {
  context.progress(text, undefined, 'detail');
}

/** Values and files in a plan as people read it. Pure. */
import type { PlanInputs } from '../../../crdt/plan.ts';
import type { PlannedService } from '../planned-services.ts';

export function plannedFiles(
  _before: PlanInputs | null,
  _after: PlanInputs,
): readonly PlannedService[] {
  return [];
}

export function fileWarnings(_inputs: PlanInputs): readonly string[] {
  return [];
}

/** Objects that a plan changes without a step of any instance, and what it warns of for them. Pure. */
import type { PlanInputs } from '../../crdt/plan.ts';
import { fileWarnings, plannedFiles, unreadableIn } from './files/planned-files.ts';
import type { PlannedService } from './planned-services.ts';
import { plannedSites } from './sites/planned-sites.ts';
import { siteSurprises } from './sites/site-surprises.ts';
import { siteWarnings } from './sites/site-warnings.ts';

/** `before` null: nothing was ever committed. */
export function plannedObjects(
  before: PlanInputs | null,
  after: PlanInputs,
): readonly PlannedService[] {
  return [...plannedFiles(before, after), ...plannedSites(before, after)];
}

/** Of what is so after the plan, and was not before it. */
export function objectWarnings(after: PlanInputs, before: PlanInputs | null): readonly string[] {
  const lasting = (inputs: PlanInputs): readonly string[] => [
    ...siteWarnings(inputs),
    ...inputs.services.flatMap(unreadableIn),
  ];
  const known = new Set(before === null ? [] : lasting(before));
  return [
    ...fileWarnings(after),
    ...lasting(after).filter((one) => !known.has(one)),
    ...siteSurprises(before, after),
  ];
}

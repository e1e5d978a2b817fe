/** Web UI components that preview and apply a file. */
export { FilePlan, type ApplyOptions, type PreparedFile } from '../ui/add/file-plan.ts';
export { openAppliedServices, PlanPart } from '../ui/add/plan-part.tsx';
export { Plan } from '../ui/parts/plan.tsx';

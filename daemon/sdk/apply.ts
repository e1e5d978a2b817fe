/** Changes that run the hooks of all plugins, and so are not available to `hooks.ts`. */
export { isComposeText } from '../compose/compose-text.ts';
export { ExtraFiles } from '../compose/extra-files.ts';
export type { DesiredInput } from '../compose/file-input.ts';
export { readProject, unknownRole, type ComposeClient } from '../compose/read-project.ts';
export { invitedHosts, rolesToGive, unknownRoles } from '../operations/cluster/invite.ts';
export { formatCopy, soleCopies } from '../operations/data/sole-copies.ts';
export { compare, parse, parseOriginalText } from '../operations/desired/compare-file.ts';
export { fileError } from '../operations/desired/file-errors.ts';
export { removalPuts, removeObject } from '../operations/desired/remove-objects.ts';
export { apply, applyParsed } from '../operations/desired/run-apply.ts';
export { isVacant, storedBlobs } from '../operations/hosts/departure.ts';
export { changeServices, workPuts, type Change } from '../operations/services/service-change.ts';
export { waitForServices, watchMsDefault } from '../operations/services/waiting.ts';
export { projectDirectory } from '../cli/compose/project-directory.ts';
export { describeDifference } from '../commands/views/project-report.ts';
export {
  isComposeProject,
  storesSettings,
  wasApplied,
} from '../operations/projects/project-settings.ts';

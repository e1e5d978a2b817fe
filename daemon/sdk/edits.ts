/** Changes of the configuration, with their plans and approvals. */
export {
  newFileErrors,
  usersIn,
  valueParam,
  versionPuts,
} from '../operations/desired/file-edits.ts';
export { editDocument, tryDocument } from '../operations/edit-document.ts';
export {
  assertRole,
  editSettings,
  parseWindowSetting,
  settingItems,
} from '../operations/environments/edit-settings.ts';
export { fieldInFile, inFileSyntax } from '../commands/views/format-change.ts';
export { authorsOf } from '../operations/history/authors.ts';
export {
  firstRole,
  firstRoleName,
  hostRolePut,
  newRolePuts,
} from '../operations/hosts/first-role.ts';
export { objectIds } from '../operations/object-ids.ts';
export { approvalSetting } from '../operations/planning/approval-setting.ts';
export {
  approverOf,
  isApprovalOn,
  reportBypass,
  requestApproval,
} from '../operations/planning/approval.ts';
export { inputsAfter, viewAfter } from '../operations/planning/plan-after.ts';
export {
  commit,
  editAndPlan,
  proposeAfter,
  proposePresent,
  refuseUnseen,
  type EditOptions,
} from '../operations/planning/planning.ts';
export { compareDefinitions } from '../operations/history/compare-definitions.ts';
export { makePlan, propose } from '../health/plans/proposal.ts';
export { isPlanStale, needsApproval } from '../health/plans/waiting-steps.ts';

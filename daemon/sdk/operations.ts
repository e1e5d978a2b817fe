/** Implements commands: parameters, permissions, waiting, and calls to other hosts. */
export { askHosts, withTimeout } from '../operations/ask-hosts.ts';
export {
  callOf,
  type AnswerTo,
  type Call,
  type CallName,
  type CallParams,
  type TypedCall,
} from '../commands/call.ts';
export type { Control, InitRequest } from '../operations/cluster/lifecycle.ts';
export {
  assertCanActIn,
  assertExists,
  assertLatest,
  forbidden,
  mayView,
} from '../operations/environments/access.ts';
export { findHost, idPrefixCharsMin, nearestHost, runOn } from '../operations/find-host.ts';
export { handle, type ParamsOf } from '../operations/handle.ts';
export { notFound, onlyMatch } from '../base/only-match.ts';
export { reportStep } from '../operations/progress.ts';
export { parseTime, timeParam } from '../operations/time-param.ts';
export type { HostTools } from '../operations/tools.ts';
export { until, waitAtMost } from '../operations/until.ts';
export {
  assertLevelEverywhere,
  permissionList,
  type PermissionFlags,
} from '../operations/operators/permission-list.ts';
export { makeClient } from '../cli/client.ts';
export { isHome, selfHost } from '../member/self.ts';
export type { TypedClient } from '../commands/client.ts';

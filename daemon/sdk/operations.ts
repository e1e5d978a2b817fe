/** Implements commands in the daemon. */

/** Implements a command. */
export { handle } from '../operations/handle.ts';
/** The validated parameters of a command. */
export type { ParamsOf } from '../operations/handle.ts';
/** A command with its implementation. */
export type { Operation } from '../operations/operation.ts';
/** The caller, the node and the timers of a call. */
export type { OperationContext } from '../operations/operation.ts';
/** What an operation may do on this host. */
export type { HostTools } from '../operations/tools.ts';
/** Returns the node of a call, or throws if the host is in no cluster. */
export { nodeOf } from '../operations/operation.ts';
/** Like `nodeOf`, but also throws on a host that was removed. */
export { memberOf } from '../operations/operation.ts';
/** Returns the caller's login, or throws. */
export { sessionOf } from '../operations/operation.ts';
/** The parameters that `editFlags` add. */
export type { EditOptions } from '../operations/planning/planning.ts';
/** Writes an edit and commits its plan, with `--dry-run`, `--wait` and undo. */
export { editAndPlan } from '../operations/planning/planning.ts';
/** Writes an edit that needs no plan. */
export { editDocument } from '../operations/edit-document.ts';
/** Validates an edit without writing it. */
export { tryDocument } from '../operations/edit-document.ts';
/** Generates IDs for new objects. */
export { objectIds } from '../operations/object-ids.ts';
/** Throws unless a role exists. */
export { assertRole } from '../operations/environments/edit-settings.ts';
/** Returns the writes that create a role. */
export { newRolePuts } from '../operations/hosts/first-role.ts';
/** Builds a typed call of any operation. */
export { callOf } from '../commands/call.ts';
/** The parameters of an operation, by its name. */
export type { CallParams } from '../commands/call.ts';
/** Makes a call on another host. */
export { runOn } from '../operations/find-host.ts';
/** Makes a call on several hosts, and lists those that do not answer. */
export { askHosts } from '../operations/ask-hosts.ts';
/** Waits until a condition holds, or its time is up. */
export { pollUntil } from '../operations/until.ts';

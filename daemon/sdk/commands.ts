/** Defines commands and their text output, in `commands.ts`. The CLI loads this at every start. */

/** Names commands by their keys, and lists them in a section of the help. */
export { section } from '../commands/command.ts';
/** Defines a command for the CLI, the API and the web UI. */
export { command } from '../commands/command.ts';
/** Declares the type of an answer, for the OpenAPI document. */
export { typed } from '../commands/command.ts';
/** The access rules of a command that only reads. */
export { readOnlyAccess } from '../commands/flags.ts';
/** The access rules of a command that changes something. */
export { mutation } from '../commands/flags.ts';
/** The access rules of a command that changes the configuration, and can wait for the result. */
export { editsConfiguration } from '../commands/flags.ts';
/** Defines a flag without a value. */
export { booleanFlag } from '../commands/flags.ts';
/** Defines a flag with a text. */
export { stringFlag } from '../commands/flags.ts';
/** Defines a flag that can be repeated. */
export { stringsFlag } from '../commands/flags.ts';
/** Defines a flag with a duration, such as `30s`. */
export { durationFlag } from '../commands/flags.ts';
/** The flags that all changes of the configuration share, such as `--wait`. */
export { editFlags } from '../commands/flags.ts';
/** `--dry-run`. */
export { dryRunFlag } from '../commands/flags.ts';
/** `--host`. */
export { hostFlag } from '../commands/flags.ts';
/** `--max`, for a list. */
export { maxFlag } from '../commands/flags.ts';
/** `--override`, for an environment that requires approval. */
export { overrideFlag } from '../commands/core/containers.ts';
/** The argument that names a host. */
export { hostArg } from '../commands/flags.ts';
/** The time limit of a command that accepts `--timeout`. */
export { waitTimeLimitMs } from '../commands/flags.ts';
/** Asks for confirmation with the result of a dry run. */
export { confirmDryRun } from '../commands/flags.ts';
/** The consequences that a confirmation prompt lists. */
export type { ToConfirm } from '../commands/spec.ts';
/** What a view gets besides the answer. */
export type { ViewContext } from '../commands/terminal.ts';
/** Creates the view of a list, as a table. */
export { listView } from '../commands/layout.ts';
/** The view of an `EditAnswer`. */
export { editView } from '../commands/views/edits.ts';
/** Formats an `EditAnswer` within a view of your own. */
export { editedText } from '../commands/views/parts.ts';
/** Formats a plan. */
export { planLines } from '../commands/views/parts.ts';
/** Formats objects as a table, with their keys as titles. */
export { recordTable } from '../commands/layout.ts';
/** Formats rows of cells to fit the terminal. */
export { formatTable } from '../commands/layout.ts';
/** Colors a state, such as 'running' or 'failed'. */
export { formatState } from '../commands/layout.ts';
/** Formats an elapsed time, such as '2 min'. */
export { formatElapsed } from '../commands/layout.ts';
/** Replaces the control characters in a user's text. */
export { plainText } from '../commands/plain-text.ts';
/** Defines a flag that names a local file. */
export { localFileFlag } from '../commands/flags.ts';
/** The parameter with which a client confirms the plan that it has shown. */
export { expectedPlanParam } from '../commands/flags.ts';
/** `--wait` and `--timeout`. */
export { waitFlags } from '../commands/flags.ts';

/** Prompts, calls and output for commands that run their own code in the CLI. */
export { askForConfirmation } from '../commands/confirm.ts';
export { run } from '../cli/handlers/logs.ts';
export { plainData, plainText } from '../commands/plain-text.ts';
export { withProject } from '../cli/project-hint.ts';
export { callOperation, progressHooks, show } from '../cli/show.ts';
export { unreadable } from '../system/unreadable.ts';
export type { Params } from '../commands/client.ts';
export { makeStyle, type Style, type Terminal } from '../commands/terminal.ts';
export { usageError } from '../commands/lookup.ts';

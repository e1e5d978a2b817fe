/** Prompts, calls and output for commands that run their own code in the CLI. */
export { usageError } from '../cli/args.ts';
export type { Params } from '../cli/client.ts';
export { askForConfirmation } from '../commands/confirm.ts';
export { run } from '../cli/handlers/logs.ts';
export { plainData, plainText } from '../commands/plain-text.ts';
export { withProject } from '../cli/project-hint.ts';
export { callOperation, progressHooks, show } from '../cli/show.ts';
export { makeStyle, type Style, type Terminal } from '../cli/terminal.ts';
export { unreadable } from '../system/unreadable.ts';

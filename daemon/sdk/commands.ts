/** Command definitions and their text output. The CLI loads this module when it starts, so it must stay light. */
export { command, section, typed } from '../commands/command.ts';
export { containerCommands, imagePattern, overrideFlag } from '../commands/core/containers.ts';
export { fileFlags } from '../commands/core/desired.ts';
export type { Run, ToConfirm } from '../commands/spec.ts';
export { applyReport } from '../commands/views/desired.ts';
export { edited } from '../commands/views/edits.ts';
export { editedText, planLines } from '../commands/views/parts.ts';
export { formatPermissions } from '../commands/views/operators.ts';
export type { ViewContext } from '../commands/terminal.ts';

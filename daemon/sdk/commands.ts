/** Command definitions and their text output. The CLI loads this module when it starts, so it must stay light. */
export { command, section, typed } from '../cli/command.ts';
export { containerCommands, imagePattern, overrideFlag } from '../cli/commands/containers.ts';
export { fileFlags } from '../cli/commands/desired.ts';
export type { Run, ToConfirm } from '../cli/spec.ts';
export type { ViewContext } from '../cli/terminal.ts';
export { applyReport } from '../cli/views/desired.ts';
export { edited } from '../cli/views/edits.ts';
export { editedText, planLines } from '../cli/views/parts.ts';
export { formatPermissions } from '../cli/views/operators.ts';

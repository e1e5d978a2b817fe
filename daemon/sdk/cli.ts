/** For a command's `handler`, which runs in the CLI. */

/** The parsed command line, the terminal and the client. */
export type { Run } from '../commands/spec.ts';
/** Calls the command's operation, and prints its progress. */
export { callOperation } from '../cli/show.ts';
/** Prints an answer, as text or with `--json`. */
export { printAnswer } from '../cli/show.ts';
/** Lists consequences, and throws unless the user agrees. */
export { askForConfirmation } from '../commands/confirm.ts';
/** Reads a local file that the user has named. */
export { readNamed } from '../compose/named-files.ts';
/** Shows how many bytes of a stream have passed. */
export { withProgress } from '../cli/archive-stream.ts';
/** Unpacks a tar stream into a directory. */
export { extractArchive } from '../cli/archive-stream.ts';
/** Reads a text file as people save it, or standard input. */
export { readFileText } from '../cli/desired-input.ts';
/** Creates the error for a wrong command line. */
export { usageError } from '../commands/lookup.ts';

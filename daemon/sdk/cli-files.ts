/** Reads and applies the files that a command line names. */
export { readFileText } from '../cli/desired-input.ts';
export { applyFile, printNotes } from '../cli/file-call.ts';
export { namedBytesMax, packed, readNamed } from '../compose/named-files.ts';
export { extract, withProgress } from '../cli/archive-stream.ts';

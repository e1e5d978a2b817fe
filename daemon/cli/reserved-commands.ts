/** Rejects commands that are reserved for future releases with a clear error. */
import { ClusterError } from '../errors.ts';

/** Command names that are reserved but not implemented yet. */
export const reservedCommands: readonly string[] = [
  'recommend',
  'service move',
  'service split',
  'change',
  'branch',
  'release',
  'task',
  'hw',
  'mirror',
];

/** Throws NOT_SUPPORTED if `argv` names a command that is reserved for a future release. */
export function rejectReservedCommand(argv: readonly string[]): void {
  const words = argv.filter((word) => !word.startsWith('-'));
  const later = reservedCommands.find((name) =>
    name.split(' ').every((word, i) => words[i] === word),
  );
  if (later === undefined) return;
  throw new ClusterError('NOT_SUPPORTED', {
    feature: `\`trellis ${later}\``,
    place: 'the command line',
  });
}

/** Rejects commands that are reserved for future releases with a clear error. */
import { ClusterError } from '../errors.ts';

/** Command names that are reserved but not implemented yet. */
export const reservedCommands: readonly string[] = ['recommend'];

/** Names that people know from other tools, with what to use instead. */
const replacements = new Map([
  ['branch', 'label edits with --change NAME, or collect them with --draft NAME'],
  ['release', 'bundle changes with `trellis change publish NAME`'],
]);

/** Throws NOT_SUPPORTED if `argv` names a command that is reserved for a future release. */
export function rejectReservedCommand(argv: readonly string[]): void {
  const words = argv.filter((word) => !word.startsWith('-'));
  const instead = replacements.get(words[0] ?? '');
  if (instead !== undefined)
    throw new ClusterError('USAGE', {
      reason: `there is no \`trellis ${words[0]}\`: ${instead}`,
      command: 'change',
    });
  const later = reservedCommands.find((name) =>
    name.split(' ').every((word, i) => words[i] === word),
  );
  if (later === undefined) return;
  throw new ClusterError('NOT_SUPPORTED', {
    feature: `\`trellis ${later}\``,
    place: 'the command line',
  });
}

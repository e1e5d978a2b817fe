/** Commands that later releases bring: their names are refused in clear words. */
import { ClusterError } from '../errors.ts';

/** Of the surface, but of a later release. */
export const laterCommands: readonly string[] = [
  'host ack',
  'recommend',
  'service move',
  'service split',
  'secret',
  'env create',
  'env chain',
  'change',
  'branch',
  'release',
  'backup',
  'upgrade',
  'task',
  'hw',
  'mirror',
];

/** Throws NOT_SUPPORTED when `argv` names a command of a later release. */
export function refuseLater(argv: readonly string[]): void {
  const words = argv.filter((word) => !word.startsWith('-'));
  const later = laterCommands.find((name) => name.split(' ').every((word, i) => words[i] === word));
  if (later === undefined) return;
  throw new ClusterError('NOT_SUPPORTED', {
    feature: `\`trellis ${later}\``,
    place: 'the command line',
  });
}

/** Command names that people may expect, with what to use instead. */
import { usageError } from './args.ts';

const replacements = new Map<string, readonly [command: string, advice: string]>([
  ['branch', ['change', 'label edits with --change NAME, or collect them with --draft NAME']],
  ['release', ['change', 'bundle changes with `trellis change publish NAME`']],
  ['recommend', ['plan advise', 'get recommendations with `trellis plan advise`']],
]);

/** Throws a usage error if `argv` names one of these commands. */
export function rejectForeignCommand(argv: readonly string[]): void {
  const name = argv.find((word) => !word.startsWith('-')) ?? '';
  const replacement = replacements.get(name);
  if (replacement === undefined) return;
  const [command, advice] = replacement;
  throw usageError(`there is no \`trellis ${name}\`: ${advice}`, command);
}

/** Summarizes changes to configuration values and files for display. All functions in this module are pure. */
import { compareText } from '../../../crdt/codec.ts';
import type { ResolvedInputs } from '../../../crdt/files/model.ts';
import { firstOf, withMore } from '../../../crdt/listed.ts';
import { isSameValue } from '../../../crdt/same-value.ts';

const linesShownMax = 6;
const lineCharsMax = 80;

/**
 * Lists the configuration values and files that changed for a service, such as 'value shop.currency' or 'file
 * shop.ini'. Additions and removals are omitted, because they result from a change to an environment variable, the
 * command or a file, which is reported itself.
 */
export function describeGivenChanges(
  before: ResolvedInputs | undefined,
  after: ResolvedInputs | undefined,
): readonly string[] {
  if (before === undefined || after === undefined || before === after) return [];
  const news = (
    word: string,
    pairsOf: (of: ResolvedInputs) => Iterable<readonly [string, unknown]>,
  ) => {
    const was = new Map(pairsOf(before));
    const names = [...pairsOf(after)]
      .filter(([name, now]) => was.has(name) && !isSameValue(was.get(name), now))
      .map(([name]) => name);
    return names.length === 0 ? [] : [`${word} ${firstOf(names.toSorted(compareText))}`];
  };
  const all = [
    ...news('value', ({ values }) => values),
    ...news('secret', ({ secrets = [] }) => secrets.map((one) => [one.name, one] as const)),
    ...news('file', ({ files }) => files.map((one) => [one.name, one] as const)),
    ...news('ports of', ({ services }) => services.map((one) => [one.name, one] as const)),
  ];
  const namesOf = ({ values, services }: ResolvedInputs) => [
    values.map(([name]) => name),
    services.map(({ name }) => name),
  ];
  // A template that loops over a group of values or services renders differently when one is added or removed, so
  // report that as a change too.
  const isOtherGroup = after.files.length > 0 && !isSameValue(namesOf(before), namesOf(after));
  return all.length === 0 && isOtherGroup ? ['the values and services used in its files'] : all;
}

/** Quotes text on a single line, truncated and without terminal control characters. */
export function quoted(text: string): string {
  const cut = text.length > lineCharsMax ? `${text.slice(0, lineCharsMax)}…` : text;
  return JSON.stringify(cut).replaceAll(/[\p{Cc}\p{Cf}]/gu, '?');
}

/**
 * Returns a short diff of two texts: the first few lines that appear in only one of them, such as '- "a = 1"' and '+ "a
 * = 2"'.
 */
export function diffLines(before: string, after: string): readonly string[] {
  const [was, is] = [before.split('\n'), after.split('\n')];
  const gone = without(was, is).map((line) => `- ${quoted(line)}`);
  const come = without(is, was).map((line) => `+ ${quoted(line)}`);
  if (gone.length + come.length === 0) return before === after ? [] : ['lines reordered'];
  return [...withMore(gone, linesShownMax / 2), ...withMore(come, linesShownMax / 2)];
}

/**
 * Subtracts `others` from `lines`, respecting duplicates: a line that appears twice in one and once in the other is
 * returned once.
 */
function without(lines: readonly string[], others: readonly string[]): readonly string[] {
  const left = new Map<string, number>();
  for (const line of others) left.set(line, (left.get(line) ?? 0) + 1);
  return lines.filter((line) => {
    const count = left.get(line) ?? 0;
    left.set(line, count - 1);
    return count <= 0;
  });
}

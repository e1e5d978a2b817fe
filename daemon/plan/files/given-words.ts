/** Differences of values and files in a few words for people. Pure. */
import { compareText } from '../../../crdt/codec.ts';
import type { Given } from '../../../crdt/files/model.ts';
import { firstOf, withMore } from '../../../crdt/listed.ts';
import { isSameValue } from '../../../crdt/same-value.ts';

const linesShownMax = 6;
const lineCharsMax = 80;

/** 'value shop.currency', 'file shop.ini'. Only of what both copies have: the rest comes with a change of env, command or a file. */
export function givenNews(before: Given | undefined, after: Given | undefined): readonly string[] {
  if (before === undefined || after === undefined || before === after) return [];
  const news = (word: string, pairsOf: (of: Given) => Iterable<readonly [string, unknown]>) => {
    const was = new Map(pairsOf(before));
    const names = [...pairsOf(after)]
      .filter(([name, now]) => was.has(name) && !isSameValue(was.get(name), now))
      .map(([name]) => name);
    return names.length === 0 ? [] : [`${word} ${firstOf(names.toSorted(compareText))}`];
  };
  const all = [
    ...news('value', ({ values }) => values),
    ...news('file', ({ files }) => files.map((one) => [one.name, one] as const)),
    ...news('ports of', ({ services }) => services.map((one) => [one.name, one] as const)),
  ];
  const namesOf = ({ values, services }: Given) => [
    values.map(([name]) => name),
    services.map(({ name }) => name),
  ];
  // A template that goes through a whole group has more or fewer of them now.
  const isOtherGroup = after.files.length > 0 && !isSameValue(namesOf(before), namesOf(after));
  return all.length === 0 && isOtherGroup ? ['the values and services in its files'] : all;
}

/** In one line, with nothing that a terminal would act upon. */
export function quoted(text: string): string {
  const cut = text.length > lineCharsMax ? `${text.slice(0, lineCharsMax)}…` : text;
  return JSON.stringify(cut).replaceAll(/[\p{Cc}\p{Cf}]/gu, '?');
}

/** '- "a = 1"', '+ "a = 2"': the first lines that only one of the texts has. */
export function lineNews(before: string, after: string): readonly string[] {
  const [was, is] = [before.split('\n'), after.split('\n')];
  const gone = without(was, is).map((line) => `- ${quoted(line)}`);
  const come = without(is, was).map((line) => `+ ${quoted(line)}`);
  if (gone.length + come.length === 0)
    return before === after ? [] : ['its lines in another order'];
  return [...withMore(gone, linesShownMax / 2), ...withMore(come, linesShownMax / 2)];
}

/** A line that is there twice, and once in the other text, counts once. */
function without(lines: readonly string[], others: readonly string[]): readonly string[] {
  const left = new Map<string, number>();
  for (const line of others) left.set(line, (left.get(line) ?? 0) + 1);
  return lines.filter((line) => {
    const count = left.get(line) ?? 0;
    left.set(line, count - 1);
    return count <= 0;
  });
}

/** Field types for lists that are stored as one value, such as networks, domains and mounts. */
import { networkHint, readNetwork } from '../addresses/networks.ts';
import { reportInvalid, listOf } from '../file/field-reader.ts';
import type { FileNode } from '../file/file-tree.ts';
import type { Form } from './field.ts';
import { isTexts, oneLeaf } from './forms.ts';
import type { Group } from './group.ts';

interface Items {
  /** A description of a valid list item, such as 'a domain', for use in error messages. */
  readonly words: string;
  readonly countMax: number;
  /** Normalizes an item to its stored form, or returns null if it is invalid. */
  readonly read: (text: string) => string | null;
}

/**
 * Defines a list field. A single item needs no brackets. An empty list is rejected because it could mean either all or
 * none.
 */
export function listForm({ words, countMax, read }: Items): Form<readonly string[]> {
  return oneLeaf<readonly string[]>({
    type: `a list of at most ${countMax} items, each ${words}`,
    schema: {
      type: ['array', 'string'],
      minItems: 1,
      maxItems: countMax,
      items: { type: 'string' },
    },
    read: (node, path, errors) => {
      const items = node.kind === 'list' ? node.items : wordsIn(node);
      if (items.length === 0) return reportInvalid(node, path, errors, 'is empty; remove it');
      if (items.length > countMax)
        return reportInvalid(node, path, errors, `has more than ${countMax} items`);
      const all = items.map((item) => {
        const text = item.kind === 'scalar' ? item.text : '';
        const shown = JSON.stringify(text.slice(0, 60));
        return (
          read(text) ??
          reportInvalid(item, path, errors, `contains ${shown}, which is not ${words}`)
        );
      });
      return isTexts(all) ? [...new Set(all)] : undefined;
    },
    isGood: (value) =>
      isTexts(value) &&
      value.length > 0 &&
      value.length <= countMax &&
      value.every((item) => read(item) === item),
  });
}

function wordsIn(node: FileNode): readonly FileNode[] {
  if (node.kind !== 'scalar') return [node];
  const words = node.text.split(/[\s,]+/).filter((word) => word !== '');
  return words.map((text) => ({ ...node, text, value: text }));
}

export const networksForm = listForm({ words: networkHint, countMax: 1_000, read: readNetwork });

interface GroupItems<Item> {
  readonly countMax: number;
  readonly format: (items: readonly Item[]) => readonly string[];
  readonly parse: (text: string) => unknown;
  /** Explains why items that are valid by themselves cannot be combined. */
  readonly conflict?: (items: readonly Item[]) => string | null;
}

/** Defines a list of maps that is stored as a list of strings. An empty list counts as unset. */
export function groupList<Item>(
  item: Group<Item, Item>,
  { countMax, format, parse, conflict = () => null }: GroupItems<Item>,
): Form<readonly Item[]> {
  const fits = (value: unknown): boolean =>
    Array.isArray(value) &&
    value.length <= countMax &&
    value.every((one) => item.fits(one)) &&
    conflict(value) === null;
  return {
    type: `a list of at most ${countMax} maps`,
    schema: { type: 'array', maxItems: countMax, items: item.schema },
    parts: item.parts!,
    isList: true,
    leaves: '',
    read: (node, path, errors) => {
      const nodes = listOf(node, path, errors, countMax)?.items ?? [];
      const all = nodes.flatMap((one, i) => item.read(one, `${path}[${i}]`, errors) ?? []);
      const error = conflict(all);
      if (error !== null) return reportInvalid(node, path, errors, error);
      return all.length === 0 ? undefined : all;
    },
    store: (leaves, at, spec) => leaves.set(at, format(spec)),
    find: (leaves, at) => {
      const stored = leaves.value(at, (value) => isTexts(value) && fits(value.map(parse)));
      return isTexts(stored) ? (stored.map(parse) as Item[]) : undefined;
    },
    print: (all) => all.map((one) => item.print(one)),
    fits,
  };
}

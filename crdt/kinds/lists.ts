/** Field types for lists whose items have a canonical form, such as networks and domains. */
import { networkHint, readNetwork } from '../addresses/networks.ts';
import { reportInvalid } from '../file/field-reader.ts';
import type { FileNode } from '../file/file-tree.ts';
import type { Form } from './field.ts';
import { isTexts, oneLeaf } from './forms.ts';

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

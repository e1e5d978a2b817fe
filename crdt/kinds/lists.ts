/** Forms of lists whose items have one way of being written, such as networks and domains. */
import { networkWords, readNetwork } from '../addresses/networks.ts';
import { wrong } from '../file/field-reader.ts';
import type { FileNode } from '../file/file-tree.ts';
import type { Form } from './field.ts';
import { isTexts, oneLeaf } from './forms.ts';

interface Items {
  /** Completes 'must be …'. */
  readonly words: string;
  readonly countMax: number;
  /** As it is stored; null: it is none. */
  readonly read: (text: string) => string | null;
}

/** One item alone needs no brackets. An empty list is refused: it could mean all as well as none. */
export function listForm({ words, countMax, read }: Items): Form<readonly string[]> {
  return oneLeaf<readonly string[]>({
    type: `a list of at most ${countMax}, each ${words}`,
    schema: {
      type: ['array', 'string'],
      minItems: 1,
      maxItems: countMax,
      items: { type: 'string' },
    },
    read: (node, path, errors) => {
      const items = node.kind === 'list' ? node.items : wordsIn(node);
      if (items.length === 0) return wrong(node, path, errors, 'is empty; leave it out');
      if (items.length > countMax)
        return wrong(node, path, errors, `has more than ${countMax} items`);
      const all = items.map((item) => {
        const text = item.kind === 'scalar' ? item.text : '';
        const shown = JSON.stringify(text.slice(0, 60));
        return read(text) ?? wrong(item, path, errors, `has ${shown}, which is not ${words}`);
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

export const networksForm = listForm({ words: networkWords, countMax: 1_000, read: readNetwork });

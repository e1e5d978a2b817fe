/** Formats fields for responses and messages. */
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import { hideInLeaf } from '../../../crdt/file/redaction.ts';
import type { FieldRow } from '../answers.ts';
import { isLocal, type Fields } from './fields.ts';
import { ownerOf, isImagePath } from './paths.ts';

export const rowsMax = 1_000;
export const localText = '(set in each environment)';
const valueCharsMax = 200;

/** Returns both values of a field for display. `isViewer` hides text that may contain passwords. */
export function fieldRow(path: string, values: readonly LeafValue[], isViewer = false): FieldRow {
  const texts = values.map((value) => (typeof value === 'string' ? value : JSON.stringify(value)));
  const [first = '', second = ''] = texts;
  // Long values are cut around their first difference.
  let common = 0;
  while (common < first.length && first[common] === second[common]) common++;
  const start = Math.max(0, common - valueCharsMax / 4);
  const [from = null, to = null] = values.map((value, i) => {
    if (isLocal(value)) return localText;
    if (isImagePath(path) && Array.isArray(value))
      return String(value[1]).replace('sha256:', '').slice(0, 12);
    const shown = isViewer ? hideInLeaf(path.slice(ownerOf(path).length), value) : value;
    const text = texts[i] ?? '';
    if (shown !== value || text.length <= valueCharsMax) return shown;
    return `${start > 0 ? '…' : ''}${text.slice(start, start + valueCharsMax)}…`;
  });
  return { path, from, to };
}

/** Lists fields for display, without those of removed objects. */
export function fieldRows(
  fields: Fields,
  isViewer = false,
): { readonly fields: readonly FieldRow[]; readonly fieldCount: number } {
  const shown = [...fields].filter(([path]) => {
    const owner = ownerOf(path);
    return path === owner || (path !== `${owner}/source` && fields.get(owner)?.[1] !== null);
  });
  const rows = shown.slice(0, rowsMax).map(([path, values]) => fieldRow(path, values, isViewer));
  return { fields: rows, fieldCount: shown.length };
}

/**
 * Handles conflicts over a service's instance count. One command writes the minimum and the maximum as two fields, so
 * users choose between complete ranges and never get the minimum of one edit with the maximum of another.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import type { LeafSource } from '../../../crdt/document/leaf-source.ts';
import type { ConflictEntry } from '../../node-api.ts';

export interface OpenChoice {
  readonly entry: ConflictEntry;
  /** The conflicting fields behind this entry: a single field, or the minimum and maximum of an instance count. */
  readonly fields: readonly ConflictEntry[];
}

const rangePattern = /^(\/count\/[^/]+)\/(min|max)$/;

export function openChoices(conflicts: readonly ConflictEntry[]): readonly OpenChoice[] {
  return conflicts.flatMap((entry): OpenChoice[] => {
    const sibling = siblingOf(entry.pointer);
    const other = conflicts.find(
      (one) => one.doc === entry.doc && one.object === entry.object && one.pointer === sibling,
    );
    if (other === undefined || editsOf(other) !== editsOf(entry))
      return [{ entry, fields: [entry] }];
    // Report the minimum and maximum as one conflict, listed under the minimum, which takes precedence if the two
    // contradict each other.
    return entry.pointer.endsWith('/min') ? [rangeChoice(entry, other)] : [];
  });
}

function rangeChoice(min: ConflictEntry, max: ConflictEntry): OpenChoice {
  const most = new Map(max.values.map(({ hash, value }) => [hash, value]));
  const values = min.values.map((one) => ({
    ...one,
    value: rangeText(one.value, most.get(one.hash) ?? null),
  }));
  const pointer = min.pointer.replace(rangePattern, '$1');
  return { entry: { ...min, pointer, values }, fields: [min, max] };
}

/** Formats a range of instance counts in the form that `service scale` accepts. */
function rangeText(min: LeafValue, max: LeafValue): LeafValue {
  return min === max ? min : `${String(min ?? '')}-${String(max ?? '')}`;
}

/**
 * If resolving a conflict over the minimum or maximum instance count would leave the minimum above the maximum, returns
 * a write that sets the other limit to the same value.
 */
export function otherEnd(put: LeafPut, reader: LeafSource): readonly LeafPut[] {
  const pointer = siblingOf(put.pointer);
  if (pointer === null || put.object === 'names' || put.object === 'settings') return [];
  const [value, other] = [put.value, reader.leaf(put.object, pointer)];
  if (typeof value !== 'number' || typeof other !== 'number') return [];
  const isFine = put.pointer.endsWith('/min') ? value <= other : value >= other;
  return isFine ? [] : [{ object: put.object, pointer, value }];
}

function siblingOf(pointer: string): string | null {
  const [, range, end] = rangePattern.exec(pointer) ?? [];
  return range === undefined ? null : `${range}/${end === 'min' ? 'max' : 'min'}`;
}

function editsOf({ values }: ConflictEntry): string {
  return values
    .map(({ hash }) => hash)
    .toSorted(compareText)
    .join();
}

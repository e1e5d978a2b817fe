/** Finds the version of a tag that a project ran before the edit that gave it a record of its own. */
import { pointerOf, segmentsOf, type LeafValue } from '../../../crdt/document/leaves.ts';
import { parseImageKey } from '../../../crdt/stored-images.ts';
import { envDoc, type NodeApi, type PastEdit } from '../../node-api.ts';
import { createYielder } from '../yielding.ts';
import type { OwnChange } from './revert-edit.ts';

/**
 * Takes the shared version of that time as the previous value of each new record. Deleting the record would give the
 * project today's shared version, which may have moved or been removed since.
 */
export async function withEarlierImages(
  node: NodeApi,
  changes: readonly OwnChange[],
): Promise<readonly OwnChange[]> {
  const pointers = changes.flatMap((change) => sharedPointerOf(change) ?? []);
  if (pointers.length === 0) return changes;
  const earlier = await settingsBefore(node, new Set(changes.map(({ edit }) => edit)), pointers);
  return changes.map((change) => {
    const pointer = sharedPointerOf(change);
    return pointer === null ? change : { ...change, before: earlier.get(pointer) };
  });
}

/** Returns null unless the change creates a project's record of an image or of its ports. */
function sharedPointerOf({ object, pointer, before }: OwnChange): string | null {
  const [group = '', key = ''] = object === 'settings' ? segmentsOf(pointer) : [];
  const { reference, project } = parseImageKey(key);
  const isRecord = project !== undefined && (group === 'images' || group === 'exposed');
  return isRecord && before === null ? pointerOf(group, reference) : null;
}

/** A value is undefined if the history no longer has it. */
async function settingsBefore(
  node: NodeApi,
  parts: Set<PastEdit>,
  pointers: readonly string[],
): Promise<ReadonlyMap<string, LeafValue | undefined>> {
  const reader = node.reader(envDoc(node));
  const values = new Map<string, LeafValue | undefined>(
    pointers.map((pointer) => [pointer, reader.leaf('settings', pointer)]),
  );
  const turn = createYielder();
  for (const edit of node.past.edits()) {
    if (parts.size === 0) break;
    parts.delete(edit);
    if (node.past.writes(edit).some(({ pointer }) => values.has(pointer)))
      for (const { pointer, before } of node.past.changes(edit))
        if (values.has(pointer)) values.set(pointer, before);
    await turn(edit.opCount);
  }
  return values;
}

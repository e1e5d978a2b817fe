/** Reads an environment's history as writes to the paths that changes use. */
import { segmentsOf, type LeafValue } from '../../../crdt/document/leaves.ts';
import { objectKinds } from '../../../crdt/kinds/kinds.ts';
import type { Fields } from '../model/fields.ts';
import { objectPath, ownerOf, imagePath } from '../model/paths.ts';
import { envDoc, type NodeApi, type PastEdit } from '../../../daemon/node-api.ts';
import { parseImageKey } from '../../../crdt/stored-images.ts';
import { projectOf } from '../../../crdt/projects/project.ts';

/** How many of the newest edits are searched for authors and for earlier values. */
const searchedMax = 500;

export function recentEdits(node: NodeApi): readonly PastEdit[] {
  return node.past
    .edits()
    .filter(({ doc }) => doc === envDoc(node))
    .slice(0, searchedMax);
}

export function writesOf(node: NodeApi, edit: PastEdit): ReadonlyMap<string, LeafValue> {
  const reader = node.reader(edit.doc);
  const writes = new Map<string, LeafValue>();
  for (const { object, pointer, value } of node.past.writes(edit)) {
    if (object === 'settings' && pointer.startsWith('/images/')) {
      const { reference, project } = parseImageKey(segmentsOf(pointer)[1]!);
      const users =
        project === undefined ? [undefined] : projectOf(node.envView(), project).services;
      for (const user of users) writes.set(imagePath(reference, user?.name), value);
    }
    const stored = reader.leaf(object, '/kind');
    const kind = objectKinds.find((one) => one === stored);
    if (kind === undefined) continue;
    const owner = objectPath(kind, String(reader.leaf(object, '/name')));
    if (pointer === '/deleted') writes.set(owner, value === true ? null : true);
    else if (pointer === '/kind') writes.set(owner, value === null ? null : true);
    else writes.set(owner + pointer, value);
  }
  return writes;
}

/** Returns the operators who last wrote these fields. */
export function authorsOf(node: NodeApi, fields: Fields): readonly string[] {
  const open = Map.groupBy(fields.keys(), ownerOf);
  const authors = new Set<string>();
  for (const edit of recentEdits(node)) {
    if (open.size === 0) break;
    for (const path of writesOf(node, edit).keys()) {
      const owner = ownerOf(path);
      const paths = open.get(owner) ?? [];
      if (!paths.includes(path)) continue;
      authors.add(node.past.operatorOf(edit));
      const rest = path === owner ? [] : paths.filter((one) => one !== path);
      if (rest.length === 0) open.delete(owner);
      else open.set(owner, rest);
    }
  }
  return [...authors].toSorted();
}

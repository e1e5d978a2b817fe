/** Describes the fields of a change set as the difference between two files. */
import {
  imageNotes,
  type Definition,
  type Definitions,
  type ObjectDiff,
} from '../../../crdt/compose/export/definition.ts';
import { segmentsOf, type LeafValue } from '../../../crdt/document/leaves.ts';
import type { ChangeDetails } from '../answers.ts';
import { fieldRows, localText } from '../model/display.ts';
import { imagePathOf, isLocal, where, type Fields, type Snapshot } from '../model/fields.ts';
import { ownerOf, placeOf, imageTitle, isImagePath } from '../model/paths.ts';
import { compareDefinitions } from '../../../daemon/operations/history/compare-definitions.ts';

/** `base` supplies the other fields of the changed objects. */
export async function describeFields(
  base: Snapshot,
  fields: Fields,
  isHidden = false,
): Promise<Pick<ChangeDetails, 'fields' | 'fieldCount' | 'diff'>> {
  const sideOf = (side: 0 | 1): Snapshot =>
    new Map([...base, ...[...fields].map(([path, step]) => [path, step[side]] as const)]);
  const [before, after] = [sideOf(0), sideOf(1)];
  const users = [...after].filter(([path, value]) =>
    fields.has(imagePathOf(path, value, after) ?? ''),
  );
  const owners = new Set([...fields, ...users].map(([path]) => ownerOf(path)));
  const objects = await compareDefinitions(
    definitionsOf(before, owners),
    definitionsOf(after, owners),
    isHidden,
  );
  const used = new Set(users.map(([path, value]) => imagePathOf(path, value, after)));
  const images = where(fields, (path) => isImagePath(path) && !used.has(path));
  return { ...fieldRows(fields, isHidden), diff: [...objects, ...imageDiffs(images)] };
}

function definitionsOf(snapshot: Snapshot, owners: ReadonlySet<string>): Definitions {
  const definitions = new Map<string, Definition>();
  for (const [owner, own] of Map.groupBy(snapshot, ([path]) => ownerOf(path))) {
    const place = owners.has(owner) ? placeOf(owner) : null;
    if (place === null || snapshot.get(owner) === null) continue;
    const leaves = new Map<string, LeafValue>([['/name', place.name]]);
    const notes: string[] = [];
    for (const [path, value] of own) {
      const pointer = path.slice(owner.length);
      if (value === null || pointer === '') continue;
      notes.push(...imageNotes(snapshot.get(imagePathOf(path, value, snapshot) ?? '')));
      if (!isLocal(value)) leaves.set(pointer, value);
      else if (pointer.startsWith('/env/')) leaves.set(pointer, localText);
      else notes.push(`${segmentsOf(pointer).join('.')}: ${localText}`);
    }
    definitions.set(`${place.kind} ${place.name}`, { kind: place.kind, leaves, notes });
  }
  return definitions;
}

function imageDiffs(images: Fields): readonly ObjectDiff[] {
  return [...images].map(([path, [from, to]]) => ({
    object: `image ${imageTitle(path)}`,
    action: from === null ? 'added' : 'changed',
    lines: [
      ...imageNotes(from).map((note) => `- # ${note}`),
      ...imageNotes(to).map((note) => `+ # ${note}`),
    ],
  }));
}

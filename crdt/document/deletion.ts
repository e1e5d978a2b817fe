import type { ObjectId } from '../ids.ts';
import type { LeafPut } from './leaves.ts';
import type { Problem } from './problem.ts';

/** Returns the writes that delete an object and its ignored duplicates, one of which would otherwise take its place. */
export function deletionPuts(id: ObjectId, problems: readonly Problem[]): LeafPut[] {
  const duplicates = problems.flatMap(({ object, duplicateOf }) =>
    duplicateOf === id && object !== null ? [object] : [],
  );
  return [id, ...duplicates].map((object) => ({ object, pointer: '/deleted', value: true }));
}

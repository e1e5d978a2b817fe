/**
 * Adds a marker write to the edit for each conflict that it resolves, so that the resolution is recorded even if the
 * chosen value is already the current one.
 */
import { pickPointer } from '../../crdt/document/conflicts.ts';
import { hex } from '../../crdt/ids.ts';
import type { Edit, LeafPut } from '../../crdt/document/leaves.ts';
import type { Random } from '../ports.ts';

export function withPicks(edit: Edit, random: Random): Edit {
  if (edit.picks === undefined || edit.picks.length === 0) return edit;
  const picks = edit.picks.map((id): LeafPut => ({
    object: 'settings',
    pointer: pickPointer(id),
    value: hex(random.bytes(8)),
  }));
  return { ...edit, puts: [...edit.puts, ...picks] };
}

/**
 * Decides which fields of one configuration change can be reverted, and why the others cannot. A field is reverted if
 * it still has the value that the change set, and entire objects follow the rules in `revertible.ts`. An object that
 * the change created is marked as deleted and not erased, so that its files can be found again and the removal can
 * itself be reverted.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { LeafPut, LeafReader } from '../../../crdt/document/leaves.ts';
import { postponesIsolation } from '../../../crdt/file/project-settings.ts';
import { levelPointer } from '../../../crdt/levels.ts';
import { equalLeaves, pointerOf, segmentsOf } from '../../../crdt/document/leaves.ts';
import {
  envDoc,
  type ChangeBy,
  type NodeApi,
  type PastChange,
  type PastEdit,
} from '../../node-api.ts';
import { boundWorkOn } from '../../health/state/host-bound-services.ts';
import { isInternal, isPick, removedSince } from './history-changes.ts';
import { isProgress } from '../../../crdt/deployment-records.ts';
import { revertible } from './revertible.ts';
import { parseImageKey } from '../../../crdt/stored-images.ts';

/** A change to one field, together with the history entry that it belongs to. */
export interface OwnChange extends PastChange {
  readonly edit: PastEdit;
}

export interface Kept {
  readonly change: OwnChange;
  /** Whether the undo leaves the entire object unchanged, rather than a single field. */
  readonly isWhole: boolean;
  readonly reason: string;
}

export interface RevertResult {
  readonly puts: readonly LeafPut[];
  readonly kept: readonly Kept[];
}

/**
 * The reason given when a field is not reverted because it was changed again. The output then also shows who changed it
 * and when.
 */
export const changedSince = 'was changed later';
const createdObjectKept = 'is kept: it was changed later, or another object needs it';

export function revertEdit(node: NodeApi, all: readonly OwnChange[]): RevertResult {
  const reader = node.reader(envDoc(node));
  const changes = all.filter(
    (change) =>
      !isPick(change) &&
      !isProgress(change) &&
      (change.before === undefined || !equalLeaves(change.before, change.value)),
  );
  const gone = removedSince(reader, changes);
  const made = new Set(changes.filter(isCreation).map(({ object }) => object));
  const reasons = new Map<OwnChange, string>();
  for (const change of changes) {
    const reason = gone.has(change.object)
      ? 'was removed later'
      : (staleReason(reader, change) ??
        (made.has(change.object) ? null : irreversibleReason(node, change)));
    if (reason !== null) reasons.set(change, reason);
  }
  const current = changes.filter((change) => !reasons.has(change));
  const back = safeToRevert(node, reader, current);
  for (const change of current)
    if (!back.has(change)) reasons.set(change, dependencyReason(change));
  for (const change of reasons.keys())
    if (made.has(change.object) && !gone.has(change.object)) reasons.set(change, createdObjectKept);
  const isWhole = ({ object, pointer }: OwnChange): boolean =>
    pointer === '/deleted' || made.has(object) || gone.has(object);
  return { puts: putsOf(reader, [...back]), kept: keptOf(reasons, isWhole) };
}

/**
 * Whether at least one field of a configuration change can be reverted. If the change was written in several parts,
 * only the given part is checked.
 */
export function canRevert(node: NodeApi, edit: PastEdit): boolean {
  const own = node.past.changes(edit).map((change) => ({ ...change, edit }));
  return revertEdit(node, own).puts.some((put) => !isInternal(put));
}

/** Returns why a field cannot be reverted, or null if it still has the edit's value and no conflict. */
function staleReason(reader: LeafReader, change: OwnChange): string | null {
  const { object, pointer, value, before, now } = change;
  if (now.length > 1)
    return 'has conflicting values: resolve the conflict with `trellis conflicts pick`';
  if (!equalLeaves(reader.leaf(object, pointer), value)) return changedSince;
  return before === undefined ? 'is kept: its previous value is no longer known' : null;
}

/** Returns why a field must not be reverted: it is not ordinary desired state, or restoring it would cause harm. */
function irreversibleReason(node: NodeApi, change: OwnChange): string | null {
  if (change.object === 'settings') return settingKeptReason(node, change);
  // Restarts and manual job runs are requested by changing a counter. Restoring its previous value would only trigger
  // another restart or run.
  if (change.pointer === '/restarts' || change.pointer === '/runAsked')
    return 'already happened and cannot be reverted';
  return change.pointer === '/begin' ? 'can only be changed with `trellis storage init`' : null;
}

function settingKeptReason(node: NodeApi, { pointer, value, before }: OwnChange): string | null {
  const [group, name = '', field, role] = segmentsOf(pointer);
  if (pointer === levelPointer) return 'cannot be lowered';
  if (postponesIsolation(pointer, value))
    return 'can only be changed with `trellis project isolate`';
  const isUnused = (): boolean =>
    [...node.envView().services.values()].every(
      ({ image }) => image !== parseImageKey(name).reference,
    );
  if (group === 'images' && value === null && isUnused())
    return 'is not restored, because its layers may have been deleted; push it again with `trellis image push`';
  if (group === 'numbers' && [...node.envView().numbers.values()].includes(before as number))
    return 'is kept: another service now uses the previous port number';
  const members = new Set<unknown>(node.hosts().map(({ id }) => id));
  if (group === 'voters' && Array.isArray(before) && !before.every((id) => members.has(id)))
    return 'is kept: one of the previous voters is no longer a member';
  if (group !== 'hosts') return null;
  if (!members.has(name)) return 'is kept: the host is no longer a member';
  if (field !== 'roles' || value !== true) return null;
  const bound = boundWorkOn(node, name as HostId).find((work) => work.role === role);
  return bound === undefined
    ? null
    : `is kept: that host runs ${bound.services.join(', ')} and has the only copy of the files in ${bound.place}`;
}

function dependencyReason({ object, pointer }: OwnChange): string {
  if (pointer === '/deleted') return 'is not restored: another object now has this name';
  return object === 'settings' ? 'is kept: other objects need it' : createdObjectKept;
}

function isCreation({ pointer, before }: OwnChange): boolean {
  return pointer === '/kind' && before === null;
}

/**
 * Returns the changes that can be reverted without breaking other objects, as decided by `revertible`. Role assignments
 * are an exception: a host loses a role that the undone change gave it even if services need that role, unless the
 * change also created the role.
 */
function safeToRevert(
  node: NodeApi,
  reader: LeafReader,
  current: readonly OwnChange[],
): ReadonlySet<OwnChange> {
  const made = new Set(
    current.filter(isCreation).map(({ object }) => reader.leaf(object, '/name')),
  );
  const isFree = ({ object, pointer }: OwnChange): boolean => {
    const [group, , field, role = ''] = segmentsOf(pointer);
    return object === 'settings' && group === 'hosts' && field === 'roles' && !made.has(role);
  };
  const candidates = new Map(
    current.filter((change) => !isFree(change)).map((change) => [changeBy(change), change]),
  );
  const left = revertible([...candidates.keys()], reader, node.envView());
  return new Set([
    ...left.flatMap((change) => candidates.get(change) ?? []),
    ...current.filter(isFree),
  ]);
}

function changeBy({ object, pointer, value, before = null, edit }: OwnChange): ChangeBy {
  const { doc, session, atWallMs } = edit;
  return { doc, object, pointer, now: value, before, session, atWallMs };
}

function putsOf(reader: LeafReader, back: readonly OwnChange[]): readonly LeafPut[] {
  const toRemove = new Set<unknown>(back.filter(isCreation).map(({ object }) => object));
  return back.flatMap((change): LeafPut[] => {
    const { object, pointer, value, before = null } = change;
    if (isCreation(change)) return removalOf(reader, change);
    const isOfGoing = toRemove.has(object) || (object === 'names' && toRemove.has(value));
    return isOfGoing ? [] : [{ object, pointer, value: before }];
  });
}

function removalOf(reader: LeafReader, { object, value }: LeafPut): LeafPut[] {
  const index = pointerOf(String(value), String(reader.leaf(object, '/name')));
  const isIndexed = reader.leaf('names', index) === object;
  return [
    { object, pointer: '/deleted', value: true },
    ...(isIndexed ? [{ object: 'names', pointer: index, value: null } as const] : []),
  ];
}

/** Lists the fields that an undo does not revert. An object that is left entirely unchanged gets a single entry. */
function keptOf(
  reasons: ReadonlyMap<OwnChange, string>,
  isWhole: (change: OwnChange) => boolean,
): readonly Kept[] {
  const reported = new Set<LeafPut['object']>();
  return [...reasons].flatMap(([change, reason]): Kept[] => {
    if (reported.has(change.object) || isInternal(change)) return [];
    const whole = isWhole(change);
    if (whole) reported.add(change.object);
    return [{ change, isWhole: whole, reason }];
  });
}

/** Lists the changes that an edit made, each with its object, field, and old and new values. */
import { pickPointer } from '../../../crdt/document/conflicts.ts';
import type { LeafPut, LeafReader, LeafValue } from '../../../crdt/document/leaves.ts';
import { levelPointer } from '../../../crdt/levels.ts';
import { equalLeaves, segmentsOf } from '../../../crdt/document/leaves.ts';
import type { NodeApi, PastChange, PastEdit } from '../../node-api.ts';
import type { HistoryRow, ValueChange } from '../../answers/history.ts';
import type { Subjects, Field } from './subjects.ts';
import { isShownLeaf } from '../../../crdt/kinds/shown-leaves.ts';
import { isProgress } from '../../../crdt/deployment-records.ts';
import { isSecretName } from '../audit/audited-params.ts';

/** Maximum number of changes shown per edit. */
const changesShownMax = 50;

type Values = Required<Pick<HistoryRow, 'changes' | 'more' | 'standing'>>;

/**
 * Returns the fields that one configuration change modified, with their old and new values. Only fields that pass the
 * `concerns` filter are listed.
 */
export function changesOf(
  node: NodeApi,
  subjects: Subjects,
  edit: PastEdit,
  concerns: (change: LeafPut) => boolean = () => true,
): Values {
  const written = node.past.changes(edit);
  const reader = node.reader(edit.doc);
  const gone = removedSince(reader, written);
  const stands = ({ object, pointer, value }: PastChange): boolean =>
    equalLeaves(reader.leaf(object, pointer), value) && !gone.has(object);
  const all = written.filter(isVisibleChange);
  const shown = all.filter(concerns).slice(0, changesShownMax);
  return {
    changes: shown.map((change) => ({
      ...valueChange(subjects, change, { from: change.before ?? null, to: change.value }),
      ...(change.before === undefined ? { isFromLost: true } : {}),
      stands: stands(change),
    })),
    more: all.length - shown.length,
    // Count the fields that could still be undone. The feature level is excluded, because raising it cannot be
    // reverted.
    standing: all.filter((change) => stands(change) && change.pointer !== levelPointer).length,
  };
}

/** Returns the objects that these changes touched and that a later configuration change has removed. */
export function removedSince(
  reader: LeafReader,
  changes: readonly PastChange[],
): ReadonlySet<LeafPut['object']> {
  const objects = new Set(changes.map(({ object }) => object));
  for (const { object, pointer, value } of changes)
    if (pointer === '/deleted' && value === true) objects.delete(object);
  return new Set([...objects].filter((object) => reader.leaf(object, '/deleted') === true));
}

/**
 * Whether a field write appears in the history. Writes that only set a new object's name or source, or that repeat the
 * previous value, do not.
 */
export function isVisibleChange(change: Omit<PastChange, 'now'>): boolean {
  const { pointer, value, before } = change;
  if (isInternal(change)) return false;
  if (before === null && (pointer === '/name' || pointer === '/source')) return false;
  return before === undefined || !equalLeaves(before, value);
}

/**
 * Whether a field is internal bookkeeping: the name index, port numbers, addresses, the record of a promotion or
 * a deployment, or the marker of a resolved conflict or of an approval.
 */
export function isInternal(field: Field): boolean {
  const { object, pointer } = field;
  const isOwn =
    object === 'settings' && /^\/(numbers|addresses|exposed|approvals|changes)\//.test(pointer);
  return object === 'names' || isOwn || isPick(field) || isProgress(field);
}

export function isPick({ object, pointer }: Field): boolean {
  return object === 'settings' && pointer.startsWith(pickPointer(''));
}

export function valueChange(
  subjects: Subjects,
  field: Field,
  { from, to }: { readonly from: LeafValue; readonly to: LeafValue },
): ValueChange {
  const { subject, field: name } = subjects.placeOf(field);
  const isHidden = [from, to].some((value) => value !== null && isSecret({ ...field, value }));
  return {
    object: subjects.titleOf(subject),
    field: name,
    from: shownValue(subjects.valueOf(from), isHidden),
    to: shownValue(subjects.valueOf(to), isHidden),
    ...(isHidden ? { isHidden } : {}),
  };
}

const shownCharsMax = 200;
const hidden = '(hidden)';

/** Matches metadata fields, whose names are chosen by users. */
const metadata = /^\/(hosts\/[^/]+\/meta|placement\/where)\//;
const setting =
  /^\/((hosts|images|exposed|numbers|addresses|acks|seenBy)\/.*|reboots\/(release|window)|paths\/allow|approval|approvesChanges|direct|autoApply|failover|voters|frozen|needs|window)$/s;

/**
 * Whether the history hides a value. Every viewer of this host can read the history, so like the audit log it hides
 * anything that may contain passwords: variables, labels, commands, and metadata with a sensitive name. It also hides
 * fields from newer releases, whose content is unknown.
 */
export function isSecret({ object, pointer, value }: LeafPut): boolean {
  if (object === 'settings') return !setting.test(pointer) || hasSecretName(pointer);
  if (hasSecretName(pointer)) return true;
  // The query string of a health check URL may contain an API key.
  if (pointer === '/health/path') return String(value).includes('?');
  return !isShownLeaf(pointer);
}

function hasSecretName(pointer: string): boolean {
  return metadata.test(pointer) && isSecretName(segmentsOf(pointer).at(-1) ?? '');
}

/** Hides or truncates a value for display. Null is returned unchanged, because an unset field is not a secret. */
export function shownValue(value: LeafValue, isHidden: boolean): LeafValue {
  if (value === null) return null;
  if (isHidden) return hidden;
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return text.length <= shownCharsMax ? value : `${text.slice(0, shownCharsMax)}…`;
}

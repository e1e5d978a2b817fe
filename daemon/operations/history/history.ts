/** `trellis history` lists who changed what, newest first, and `trellis history undo` reverts one of those changes. */
import { z } from 'zod';
import { pointerOf, type LeafPut, segmentsOf } from '../../../crdt/document/leaves.ts';
import { objectKinds, sectionInFile } from '../../../crdt/kinds/kinds.ts';
import { ClusterError, invalid, refuse } from '../../base/errors.ts';
import { envDoc, type NodeApi, type PastEdit } from '../../node-api.ts';
import type { HistoryRow, KeptField, UndoAnswer } from '../../answers/history.ts';
import { nodeOf, sessionOf, type Operation, type OperationContext } from '../operation.ts';
import { findHost } from '../find-host.ts';
import { changesOf, isInternal, valueChange } from './history-changes.ts';
import { findEdit, rowOf, allPartsOf } from './past-edits.ts';
import { subjectsOf, type Subjects, type Field } from './subjects.ts';
import {
  canRevert,
  changedSince,
  revertEdit,
  type Kept,
  type OwnChange,
  type RevertResult,
} from './revert-edit.ts';
import { createYielder } from '../yielding.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { desiredCommands } from '../../commands/core/desired.ts';
import { newProblems } from '../planning/plan-after.ts';
import { editAndPlan, type EditOptions } from '../planning/planning.ts';
import { resumeLaterStorage } from '../data/resumed-storage.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { formatUndoChange, formatKeptField } from '../../commands/views/format-change.ts';
import { parsePartMessage } from '../../../crdt/older-reasons.ts';
import { isProgress, appliedIn } from '../../../crdt/deployment-records.ts';
import { forbidden, mayView } from '../environments/access.ts';
import { deploymentsOf } from '../deployments/deployments.ts';
import { deploymentRow, summaryOf } from '../deployments/deployment-rows.ts';
import { withEarlierImages } from './earlier-images.ts';

/** The maximum number of history entries listed when old and new values are included. */
const valuedEntriesMax = 500;
const progressFieldsMax = 10;
/** Reading a larger edit only to name its deployment would slow the list down. */
const deploymentFieldsMax = 2_000;

const filterShape = {
  path: z.string().max(500).optional(),
  /** Only list edits of this object, such as 'service mail' or 'host h4'. */
  object: z.string().max(500).optional(),
};

type HistoryParams = ParamsOf<typeof desiredCommands.history, typeof filterShape>;

export const historyOperations: readonly Operation[] = [
  handle(desiredCommands.history, {
    params: filterShape,
    run: list,
  }),
  handle(desiredCommands['history undo'], undo),
];

async function list(context: OperationContext, given: HistoryParams): Promise<HistoryRow[]> {
  const node = nodeOf(context, given);
  const { values, max } = given;
  if (values && max > valuedEntriesMax)
    throw invalid(
      `max is ${max}, but at most ${valuedEntriesMax} edits can be listed with values; use \`before\` to get the next page`,
    );
  const isPlain = !values && given.object === undefined && given.path === undefined;
  const subjects = isPlain ? null : await subjectsOf(node);
  const filter = subjects === null ? null : filterOf(node, subjects, given);
  const turn = createYielder();
  const rows: HistoryRow[] = [];
  for (const edit of editsBefore(node, given.before)) {
    if (rows.length >= max) break;
    await turn(subjects === null && context.scope === undefined ? 0 : edit.opCount);
    if (edit.doc.startsWith('env/') && !mayView(context, edit.doc.slice('env/'.length))) continue;
    if (filter?.isMeant(edit) === false || !isInScope(context, edit)) continue;
    if (isOnlyProgress(node, edit)) continue;
    const row = { ...rowOf(node, edit), ...deploymentIn(context, edit) };
    if (values && subjects !== null && edit.doc === envDoc(node)) {
      const details = changesOf(node, subjects, edit, filter?.concerns);
      rows.push({ ...row, ...details, isUndoable: details.standing > 0 && canRevert(node, edit) });
    } else rows.push(row);
  }
  return rows;
}

function deploymentIn(context: OperationContext, edit: PastEdit): Pick<HistoryRow, 'deployment'> {
  const node = nodeOf(context);
  const writes =
    edit.doc === envDoc(node) && edit.opCount <= deploymentFieldsMax ? node.past.writes(edit) : [];
  const [, project] = segmentsOf(writes.find((put) => isProgress(put))?.pointer ?? '/');
  const id = project && appliedIn(writes, project);
  const found = id && deploymentsOf(node, project).find((one) => one.id === id);
  if (!found) return {};
  const row = deploymentRow(node, found, context.clock.wallMs());
  return { deployment: { project: found.project, ...summaryOf(row) } };
}

/** Whether an edit only records how far a deployment has got. */
function isOnlyProgress(node: NodeApi, edit: PastEdit): boolean {
  const isSmall = edit.doc.startsWith('env/') && edit.opCount <= progressFieldsMax;
  const writes = isSmall ? node.past.writes(edit) : [];
  return writes.length > 0 && writes.every(isProgress);
}

function isInScope({ scope, node }: OperationContext, edit: PastEdit): boolean {
  return (
    scope === undefined || (edit.doc === envDoc(node!) && scope.covers(node!.past.writes(edit)))
  );
}

function editsBefore(node: NodeApi, before: string | undefined): readonly PastEdit[] {
  const edits = node.past.edits();
  if (before === undefined) return edits;
  if (/^[0-9a-f]+$/.test(before)) return edits.slice(edits.indexOf(findEdit(node, before)) + 1);
  const atWallMs = Date.parse(before);
  if (Number.isNaN(atWallMs))
    throw invalid(
      `before must be an edit hash or a time such as 2026-12-20T14:00:00Z, not ${JSON.stringify(before)}`,
    );
  return edits.filter((edit) => edit.atWallMs < atWallMs);
}

interface Filter {
  readonly isMeant: (edit: PastEdit) => boolean;
  readonly concerns: (field: Field) => boolean;
}

/** Builds the filter for the requested object and path, or returns null if neither was given. */
function filterOf(
  node: NodeApi,
  subjects: Subjects,
  { object, path }: HistoryParams,
): Filter | null {
  if (object === undefined && path === undefined) return null;
  const subject = object === undefined ? null : subjects.find(object);
  const prefix = path === undefined ? null : prefixOf(node, path);
  const concerns = (field: Field): boolean =>
    (subject === null || subjects.concerns(field, subject)) &&
    (prefix === null || isBelow(subjects, field, prefix));
  return {
    isMeant: (edit) =>
      (subject === null || (edit.doc === envDoc(node) && subjects.isAbout(edit, subject))) &&
      (prefix === null || node.past.writes(edit).some(concerns)),
    concerns,
  };
}

/** Whether a field's path starts with the prefix, with or without the object's name in front. */
function isBelow(subjects: Subjects, field: Field, prefix: string): boolean {
  const { object, pointer } = field;
  if (pointer.startsWith(prefix)) return true;
  if (object === 'names' || object === 'settings') return false;
  const { subject } = subjects.placeOf(field);
  return `/${subject.slice(subject.indexOf(' ') + 1)}${pointer}`.startsWith(prefix);
}

/**
 * Converts a path typed by the user to a prefix of stored field paths. 'services/site/image', 'storage/data/path' and
 * 'site/image' select fields of an object, and 'hosts/h1' selects a host's settings.
 */
function prefixOf(node: NodeApi, path: string): string {
  const [kind = '', name = '', ...rest] = path.replace(/^\//, '').split('/');
  if ((kind === 'hosts' || kind === 'host') && name !== '') {
    return pointerOf('hosts', findHost(node, name).id, ...rest);
  }
  const isKind = objectKinds.some((one) => [one, sectionInFile(one)].includes(kind));
  if (isKind && name !== '') return pointerOf(name, ...rest);
  return path.startsWith('/') ? path : `/${path}`;
}

/** The maximum number of reverted fields, and of unreverted fields, listed in the response. */
const entriesShownMax = 500;
const reasonsNamedMax = 3;
const messageCharsMax = 400;
const hashCharsShown = 12;

/** Reverts one edit by writing a new edit, which can itself be undone. */
async function undo(
  context: OperationContext,
  given: EditOptions & { readonly hash: string },
): Promise<UndoAnswer> {
  const node = nodeOf(context, given);
  sessionOf(context, 'history undo');
  const edit = findEdit(node, given.hash);
  refuseClusterEdit(node, edit);
  if (allPartsOf(node, edit).every((part) => isOnlyProgress(node, part)))
    refuse('that edit only records the progress of a deployment', 'use `trellis project rollback`');
  if (!isInScope(context, edit)) throw forbidden(context, 'undo edits of other projects');
  const subjects = await subjectsOf(node);
  const changes = await ownChanges(node, allPartsOf(node, edit));
  const { puts, kept } = revertEdit(node, await withEarlierImages(node, changes));
  const answer = {
    hash: null,
    changed: puts.length,
    of: rowOf(node, edit),
    ...shown(node, subjects, { puts, kept }),
    planned: null,
  };
  const plan = [...answer.changes.map(formatUndoChange), ...answer.kept.map(formatKeptField)];
  if (puts.length === 0 && given.dryRun) return { ...answer, plan, dryRun: true };
  if (puts.length === 0) throw nothingLeft(edit, plan);
  refuseProblems(node, puts);
  const message = messageOf(node, edit, kept.length > 0);
  const options = given.dryRun ? { ...given, actions: plan } : given;
  const before = node.envView();
  const edited = await editAndPlan(context, options, {
    message,
    puts: resumeLaterStorage(node, puts),
  });
  if (given.wait && !given.dryRun)
    for (const hooks of operationHooks)
      await hooks.waitAfterUndo?.(context, before, given.timeoutMs);
  return { ...answer, ...edited };
}

function nothingLeft({ hash }: PastEdit, kept: readonly string[]): ClusterError {
  const named = kept.slice(0, reasonsNamedMax).join('; ');
  return new ClusterError('CONFLICT', {
    reason: `nothing in edit ${hash.slice(0, hashCharsShown)} can be reverted: ${named || 'it did not change any value'}`,
    todo: 'run `trellis history --values` for details',
  });
}

/**
 * Collects the changed fields from all parts of a configuration change. Yields to the event loop before reading each
 * part but not after the last, so that the result is still current when it is used.
 */
async function ownChanges(
  node: NodeApi,
  pieces: readonly PastEdit[],
): Promise<readonly OwnChange[]> {
  const turn = createYielder();
  const all: OwnChange[] = [];
  for (const edit of pieces) {
    await turn(edit.opCount);
    for (const change of node.past.changes(edit)) all.push({ ...change, edit });
  }
  return all;
}

function refuseClusterEdit(node: NodeApi, { doc, hash }: PastEdit): void {
  if (doc === envDoc(node)) return;
  refuse(
    `edit ${hash.slice(0, hashCharsShown)} changed the whole cluster, and cannot be undone`,
    'change it back with `trellis env` or `trellis link`',
  );
}

type Shown = Pick<UndoAnswer, 'changes' | 'kept' | 'more'>;

function shown(node: NodeApi, subjects: Subjects, { puts, kept }: RevertResult): Shown {
  const reader = node.reader(envDoc(node));
  const changes = puts
    .filter((put) => !isInternal(put))
    .map((put) => {
      const from = reader.leaf(put.object, put.pointer);
      return valueChange(subjects, put, { from, to: put.value });
    });
  const fields = kept.map((one) => keptField(node, subjects, one));
  const more = [changes, fields].map(({ length }) => Math.max(0, length - entriesShownMax));
  return {
    changes: changes.slice(0, entriesShownMax),
    kept: fields.slice(0, entriesShownMax),
    more: more.reduce((sum, count) => sum + count),
  };
}

function keptField(
  node: NodeApi,
  subjects: Subjects,
  { change, isWhole, reason }: Kept,
): KeptField {
  const { subject, field } = subjects.placeOf(change);
  const [hash] = change.now;
  const other = reason === changedSince && hash !== undefined ? node.past.edit(hash) : null;
  const row = other && rowOf(node, other);
  const by = row && { hash: row.hash, operator: row.operator, at: row.at };
  return { object: subjects.titleOf(subject), field: isWhole ? '' : field, reason, by };
}

/** Throws CONFLICT if the undo would make a currently valid object invalid. */
function refuseProblems(node: NodeApi, puts: readonly LeafPut[]): void {
  const fresh = newProblems(node, puts);
  if (fresh.length === 0) return;
  const problems = fresh.slice(0, reasonsNamedMax).map(({ detail }) => detail);
  const reason = `restoring the previous values would cause a problem: ${problems.join('; ')}`;
  refuse(reason, 'fix that first, or set the fields individually');
}

function messageOf(node: NodeApi, edit: PastEdit, isPart: boolean): string {
  const { text } = parsePartMessage(edit.message) ?? { text: edit.message };
  const name = `${isPart ? 'part of ' : ''}${edit.hash.slice(0, hashCharsShown)}`;
  return `revert ${name} by ${node.past.operatorOf(edit)}: ${text}`.slice(0, messageCharsMax);
}

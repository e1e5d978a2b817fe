/** Promise-based helpers for changing the configuration that is replicated to all hosts. */
import { pointerOf, type Edit, type LeafPut, type LeafValue } from '../../crdt/document/leaves.ts';
import { ClusterError, reasonOf } from '../base/errors.ts';
import { envDoc, type DocName, type EditReceipt, type NodeApi } from '../node-api.ts';
import { nodeOf, sessionOf, type OperationContext } from './operation.ts';
import { envMembers } from '../exclusive/members.ts';

/** Builds the write of one of the environment's settings. Null removes the setting. */
export function settingPut(path: readonly string[], value: LeafValue): LeafPut {
  return { object: 'settings', pointer: pointerOf(...path), value };
}

/** Ends a command whose edit was added to a draft, because there is nothing to plan or wait for. */
export class DraftSaved extends Error {
  readonly receipt: EditReceipt;

  constructor(receipt: EditReceipt) {
    super('the edit was added to a draft');
    this.receipt = receipt;
  }
}

/**
 * Writes a configuration change. A large change is split into parts (see `splitIntoParts`), and the returned `hash` is
 * that of the last part. Fails with the error from `NodeApi.edit`, or with CONFLICT if some parts were already written.
 */
export async function editDocument(
  context: OperationContext,
  wanted: Edit,
  doc?: DocName,
): Promise<EditReceipt> {
  const editing =
    doc === undefined || doc === envDoc(nodeOf(context)) ? context.editing : undefined;
  const save = (edit: Edit): Promise<EditReceipt> => writeInParts(context, edit, doc);
  const done = await (editing
    ? editing.deploying.write(editing.review(wanted), save)
    : save(wanted));
  if (editing?.draft !== undefined) throw new DraftSaved(done);
  return done;
}

async function writeInParts(
  context: OperationContext,
  edit: Edit,
  doc?: DocName,
): Promise<EditReceipt> {
  const isWhole = edit.isAtomic === true && edit.puts.length <= atomicPutsMax;
  const pieces = isWhole ? [edit.puts] : splitIntoParts(edit.puts);
  let done: EditReceipt = { hash: null, changed: 0 };
  for (const [index, puts] of pieces.entries()) {
    const part = pieces.length === 1 ? '' : ` (part ${index + 1} of ${pieces.length})`;
    const piece = { ...edit, message: edit.message + part, puts };
    try {
      const { hash, changed } = await writeEdit(context, piece, doc);
      done = { hash: hash ?? done.hash, changed: done.changed + changed };
    } catch (error) {
      if (done.changed === 0) throw error;
      const reason = `only ${index} of ${pieces.length} parts of the change were saved before this error: ${reasonOf(error)}`;
      throw new ClusterError('CONFLICT', { reason, todo: 'run the command again' }, error);
    }
  }
  const unheard = done.hash === null ? null : unreplicatedWarning(nodeOf(context));
  if (unheard !== null) context.progress(unheard);
  return done;
}

/** Validates an edit with the same result and errors as `editDocument`, but writes nothing. */
export function tryDocument(context: OperationContext, edit: Edit, doc?: DocName): EditReceipt {
  const node = nodeOf(context);
  const session = sessionOf(context, 'changing the configuration');
  let changed = 0;
  for (const puts of splitIntoParts(edit.puts)) {
    const result = node.tryEdit(session, doc ?? envDoc(node), { ...edit, puts });
    if (result instanceof ClusterError) throw result;
    changed += result.changed;
  }
  return { hash: null, changed };
}

/** Throws unless the caller may make an edit, even if they have logged in on another host. */
export function assertMayEdit(context: OperationContext, edit: Edit): void {
  const [node, session] = [nodeOf(context), sessionOf(context, 'changing the configuration')];
  for (const puts of splitIntoParts(edit.puts)) {
    const result = node.tryEdit(session, envDoc(node), { ...edit, puts }, false);
    if (result instanceof ClusterError) throw result;
  }
}

/** Warns if the caller may preview an edit, but lacks the permission to make it. */
export function permissionWarnings(context: OperationContext, edit: Edit): readonly string[] {
  const [node, { session }] = [nodeOf(context), context.caller];
  if (session === null || edit.puts.length === 0) return [];
  const result = node.tryEdit(session, envDoc(node), edit);
  return result instanceof ClusterError && result.code === 'FORBIDDEN' ? [result.message] : [];
}

function writeEdit(context: OperationContext, edit: Edit, doc?: DocName): Promise<EditReceipt> {
  const node = nodeOf(context);
  const session = sessionOf(context, 'changing the configuration');
  return new Promise((resolve, reject) => {
    node.edit(session, doc ?? envDoc(node), edit, (result) => {
      if (result instanceof ClusterError) reject(result);
      else resolve(result);
    });
  });
}

/**
 * The number of fields written in each part of a large configuration change. One part takes about 70 ms on a slow CPU,
 * on both the sending and the receiving hosts.
 */
export const putsPerPiece = 1_000;
/**
 * The hard limit on fields per part. A part may grow beyond the usual size to keep one object's fields together, but no
 * real object has this many.
 */
const putsPerPieceMax = 2 * putsPerPiece;
const atomicPutsMax = 10 * putsPerPiece;

/**
 * Splits a large edit into parts, because creating or applying an edit blocks the daemon, both here and on every other
 * host. A part always ends between two objects, so no host ever sees half of an object. Hosts act only on plans, and
 * the plan is created after all parts are written. An object's entry in the name index stays with its fields.
 */
export function splitIntoParts(
  puts: readonly LeafPut[],
  size: number = putsPerPiece,
): readonly (readonly LeafPut[])[] {
  const pieces: LeafPut[][] = [[]];
  for (const [index, put] of puts.entries()) {
    const piece = pieces.at(-1)!;
    const isFull = piece.length >= size && mayEndBefore(put, puts[index - 1]);
    if (isFull || piece.length >= Math.max(size, putsPerPieceMax)) pieces.push([put]);
    else piece.push(put);
  }
  return pieces;
}

function mayEndBefore(next: LeafPut, last: LeafPut | undefined): boolean {
  if (next.object === 'settings') return true;
  return next.object !== 'names' && next.object !== last?.object;
}

/**
 * Warns when the configuration is changed on a host that cannot reach most other hosts, because they will not act on
 * the change until they reconnect. Returns null if a majority of the hosts is reachable.
 */
function unreplicatedWarning(node: NodeApi): string | null {
  const all = envMembers(node);
  const unreachable = all.filter(
    ({ id, liveness }) => id !== node.self.host && liveness !== 'alive',
  );
  if (all.length === 0 || unreachable.length * 2 < all.length) return null;
  return unreachable.length === all.length - 1
    ? 'no other host has this change yet: all of them are unreachable and will receive it when they reconnect'
    : `${unreachable.length} of ${all.length} hosts do not have this change yet: they are unreachable and will receive it when they reconnect`;
}

/** Promise-based helpers for changing the configuration that is replicated to all hosts. */
import type { Edit } from '../../crdt/document/leaves.ts';
import { ClusterError, reasonOf } from '../errors.ts';
import type { DocName, EditReceipt } from '../node-api.ts';
import { splitIntoParts } from './edit-pieces.ts';
import type { OperationContext } from './operation.ts';
import { unreplicatedWarning } from './unreplicated-warning.ts';
import { nodeOf, sessionOf, envDoc } from './member-access.ts';

/**
 * Writes a configuration change. A large change is split into parts (see `edit-pieces.ts`), and the returned `hash` is
 * that of the last part. Fails with the error from `NodeApi.edit`, or with CONFLICT if some parts were already written.
 */
export async function editDocument(
  context: OperationContext,
  edit: Edit,
  doc?: DocName,
): Promise<EditReceipt> {
  const pieces = splitIntoParts(edit.puts);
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

/** Builds the errors for a rejected desired state file, with a message for users and all error locations for scripts. */
import type { StaleField } from '../../../crdt/file/apply-result.ts';
import { composeFieldPath, isDerivedField } from '../../commands/views/compose-field-names.ts';
import type { FileError } from '../../../crdt/file/file-tree.ts';
import { segmentsOf } from '../../../crdt/document/leaves.ts';
import { andMore } from '../../../crdt/listed.ts';
import { ClusterError } from '../../base/errors.ts';
import { inFileSyntax } from '../../commands/views/format-change.ts';
import { pathOf } from './apply-notes.ts';

const errorsNamedMax = 20;

/**
 * Builds one error from a file's validation errors. The message lists the first few, and the details contain all of
 * them.
 */
export function fileError(fileName: string, errors: readonly FileError[]): ClusterError {
  const named = errors.slice(0, errorsNamedMax);
  const more = andMore(errors.length - named.length);
  if (errors.every(({ code }) => code === 'NOT_SUPPORTED')) {
    const features = named.map(({ feature, message }) => feature ?? message);
    const lines = [...new Set(errors.map(({ line }) => line))].slice(0, errorsNamedMax);
    return new ClusterError('NOT_SUPPORTED', {
      feature: features.join(', ') + more,
      place: `line ${lines.join(', ')} of ${fileName}`,
      path: errors[0]?.path,
      errors,
    });
  }
  const reasons = named.map(({ line, message }) =>
    line === 0 ? message : `line ${line}: ${message}`,
  );
  const all = [`${errors.length} errors`, ...reasons, ...(more === '' ? [] : [more.trim()])];
  const reason = errors.length === 1 ? (reasons[0] ?? '') : all.join('\n  ');
  const taken = errors.every(({ takenPort }) => takenPort !== undefined) && { isTaken: true };
  return new ClusterError('FILE_INVALID', { file: fileName, reason, errors, ...taken });
}

export function staleError(
  given: { readonly fileName: string; readonly isEdit: boolean },
  stale: readonly StaleField[],
  isCompose: boolean,
): ClusterError {
  const fields = stale.map(({ object, name, pointer, current }) => ({
    path: pathOf(object, name, pointer),
    current,
  }));
  const written = stale.filter(({ pointer }) => !isCompose || !isDerivedField(pointer));
  const shown = written.length > 0 ? written : stale;
  const named = shown.slice(0, 5).map(({ object, name, pointer, current }) => {
    const place = pathOf(object, name, '');
    if (pointer === '/deleted') return `${place} (which would be removed)`;
    const field = segmentsOf(pointer).join('/');
    const now = inFileSyntax({ object: place, field, from: null, to: current });
    const path = `${place}/${now.field}`;
    return `${isCompose ? composeFieldPath(path) : path} (now ${JSON.stringify(now.to)})`;
  });
  const more = andMore(shown.length - named.length);
  // If the conflict is about removing an object, suggest `trellis history` and not `trellis diff`, because `trellis
  // down` may have no file to compare with.
  const gone = fields.find(({ path }) => path.endsWith('/deleted'));
  const look =
    gone === undefined
      ? `trellis diff -f ${given.fileName}`
      : `trellis history ${gone.path.replace(/\/deleted$/, '')} --values`;
  return new ClusterError('STALE', {
    what: named.join(', ') + more,
    since: given.isEdit ? 'you read it' : `${given.fileName} was last applied`,
    look: given.isEdit ? 'trellis export' : look,
    override: '--overwrite',
    fields,
  });
}

import { ClusterError } from './errors.ts';

/** Returns the only object that matches what a user typed. Throws NOT_FOUND, or AMBIGUOUS with the matches' IDs. */
export function onlyMatch<T>(
  found: readonly T[],
  idOf: (one: T) => string,
  { kind, name, list }: { readonly kind: string; readonly name: string; readonly list: string },
): T {
  const [first] = found;
  if (first === undefined) throw new ClusterError('NOT_FOUND', { kind, name, list });
  if (found.length === 1) return first;
  throw new ClusterError('AMBIGUOUS', { name, kind, choices: found.map(idOf) });
}

export function notFound(kind: string, name: string, list = `trellis ${kind} ls`): ClusterError {
  return new ClusterError('NOT_FOUND', { kind, name, list });
}

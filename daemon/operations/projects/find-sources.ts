/** Resolves the names that users type for projects and files. */
import { shortSource } from '../../../crdt/file/edit-message.ts';

/**
 * Finds the projects or files that a name refers to. Tries an exact match first, then the file name, and finally the
 * file name without its extension.
 */
export function findSources(name: string, sources: Iterable<string>): readonly string[] {
  const all = [...new Set(sources)];
  const ways: readonly ((source: string) => string)[] = [
    (source) => source,
    shortSource,
    (source) => shortSource(source).replace(/\.(?:ya?ml|json)$/, ''),
  ];
  for (const way of ways) {
    const found = all.filter((source) => way(source) === name);
    if (found.length > 0) return found;
  }
  return [];
}

/** The changes that steps make to a project's files, and the data that its database must then read. */

export const edits = [
  'renamed-volume',
  'removed-volume',
  /** Mounts a volume where the database has none, or only that of its image. */
  'named-volume',
  /** Changes the content of the file that the database starts with. */
  'changed-file',
  'renamed-service',
  /** Removes every service that the database does not need. */
  'removed-services',
  'spread',
  /** The database writes to its data and exits at once. */
  'failing',
  'failing-migration',
  /** Adds a service that exits 15 s after each start. */
  'crashing',
  /** Only a new build of the image with a volume can declare another path. */
  'moved-volume',
  /** These set `copies`. */
  'one-standby',
  'all-standbys',
  'no-standbys',
] as const;
export type Edit = (typeof edits)[number];

interface Project {
  readonly name: string;
  readonly features: readonly string[];
}

export interface Data {
  readonly id: string;
  /** The words with which a warning names the data. */
  readonly name: string;
}

/** The variable that marks a version with an edit. Each has its own, so that concurrent versions keep the edits of both. */
export function markerOf(edit: Edit): string {
  return `EDIT_${edit.toUpperCase().replaceAll('-', '_')}`;
}

export function isEdit(word: string): word is Edit {
  return edits.some((one) => one === word);
}

/** Whether Trellis may return to the previous version without a command. */
export function mayBeUndone(applied: readonly Edit[]): boolean {
  return applied.includes('failing') || applied.includes('failing-migration');
}

export function databaseOf(applied: readonly Edit[]): string {
  return applied.includes('renamed-service') ? 'store' : 'db';
}

/** Returns the named volume of the database, or null. */
export function volumeOf({ features }: Project, applied: readonly Edit[]): string | null {
  const isAdded = features.includes('image-volume') || features.includes('no-volume');
  if (features.includes('writable-file') || applied.includes('removed-volume')) return null;
  if (isAdded && !applied.includes('named-volume')) return null;
  return applied.includes('renamed-volume') ? 'records' : 'data';
}

/**
 * Corrects the edits that a container's variables name by the source of its data mount. Concurrent versions keep the
 * variables of both, but only one of their volumes.
 */
export function withMount(
  project: Project,
  marked: readonly Edit[],
  source: string,
): readonly Edit[] {
  const volume = /\/volumes\/(data|records)$/.exec(source)?.[1];
  if (volume === undefined || volume === volumeOf(project, marked)) return marked;
  const others = marked.filter((edit) => edit !== 'renamed-volume' && edit !== 'removed-volume');
  return [...others, 'named-volume', ...(volume === 'records' ? ['renamed-volume' as const] : [])];
}

/** Returns null if the database has no data in the project's storage, so that nothing is promised about its writes. */
export function dataOf(project: Project, applied: readonly Edit[]): Data | null {
  const at = (id: string): Data => ({ id, name: `/srv/trellis/${project.name}/${id}` });
  const volume = volumeOf(project, applied);
  if (project.features.includes('writable-file'))
    return {
      id: applied.includes('changed-file') ? 'second file' : 'first file',
      name: 'written to /data/writes',
    };
  const isMoved = applied.includes('moved-volume');
  if (volume !== null && !isMoved) return at(`volumes/${volume}`);
  if (!project.features.includes('image-volume') || isSpread(project, applied)) return null;
  // A host that cannot read the image names the directory that has all of its volumes.
  const [all, own] = [`image/${project.name}-${databaseOf(applied)}`, isMoved ? 'moved' : 'data'];
  return { id: `${all}/${own}`, name: `${at(all).name}(/${own}|(?= ))` };
}

/** Only a service without a mount in the project's storage can be spread. */
export function isSpread(project: Project, applied: readonly Edit[]): boolean {
  const hasMount =
    project.features.includes('writable-file') || volumeOf(project, applied) !== null;
  return applied.includes('spread') && !hasMount;
}

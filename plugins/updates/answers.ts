/** Response types for image updates. These are a stable API: add fields, but never change or remove one. */

export interface OutdatedRow {
  readonly project: string;
  readonly image: string;
  /** The new digest if the tag has moved, or else null. */
  readonly movedTo: string | null;
  /** The newest tag of the same major version, and the newest of all. */
  readonly newerTags: readonly string[];
  /** Whether the running image was pulled from the registry, or the registry has it. If not, that one may have been built locally. */
  readonly isFromRegistry: boolean;
  /** Why the check is incomplete. */
  readonly error: string | null;
  /** Set if no registry was contacted, because of `ifEnabled`. */
  readonly isSkipped?: true;
  /** The window of the project's automatic updates, '' for any time, or null if they are off. */
  readonly window: string | null;
}

export interface UpdateAnswer {
  readonly updated: readonly string[];
  /** One sentence for each image that was left as it is, although it may be outdated. */
  readonly skipped: readonly string[];
  readonly snapshot: string | null;
}

/** Describes what is new, or returns ''. */
export function describeNews({ movedTo, newerTags }: OutdatedRow): string {
  const tags = newerTags.length === 0 ? [] : [`newer tag ${newerTags.join(' and ')}`];
  return [...(movedTo === null ? [] : ['new image for this tag']), ...tags].join(', ');
}

export function describeUpdate(
  project: string,
  { updated, skipped, snapshot }: UpdateAnswer,
): string {
  const kept = snapshot === null ? '' : `, after taking the snapshot ${snapshot}`;
  const done =
    updated.length === 0
      ? `no image of ${project} was updated`
      : `updated ${updated.join(', ')} in ${project}${kept}`;
  return [done, ...skipped].join('\n');
}

export function describeSchedule({
  project,
  window,
}: Pick<OutdatedRow, 'project' | 'window'>): string {
  return `automatic updates of ${project} are ${window === null ? 'off' : `on: ${window || 'any time'}`}`;
}

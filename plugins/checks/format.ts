/** Describes changes for the CLI, the web UI and the log. */
import type { CheckHostRow, ListingChange } from './answers.ts';

export const marks = { added: '+', removed: '-', changed: '~' } as const;

export function kindOf({ accepted, current }: ListingChange): keyof typeof marks {
  if (accepted === null) return 'added';
  return current === null ? 'removed' : 'changed';
}

/** Shortens hashes, and keeps a file name with a line break on one line. */
export function shorten(text: string | null): string {
  return (text ?? '')
    .replaceAll(/(sha256:[0-9a-f]{12})[0-9a-f]{52}/g, '$1')
    .replaceAll('\n', '\\n');
}

export function formatChange(change: ListingChange): string {
  const values = [change.accepted, change.current].filter((value) => value !== null);
  return shorten(`${marks[kindOf(change)]} ${change.item}: ${values.join(' => ')}`);
}

/** Merges the hosts that have the same result. Each group keeps its oldest run. */
export function groupHosts(
  hosts: readonly CheckHostRow[],
): readonly (CheckHostRow & { names: string[] })[] {
  return [...Map.groupBy(hosts, ({ state, reason }) => `${state} ${reason}`).values()].map(
    (own) => ({
      ...own.reduce((a, b) => ((a.ranAt ?? '') <= (b.ranAt ?? '') ? a : b)),
      names: own.map(({ host }) => host),
    }),
  );
}

/** Builds the one-line summary of an edit for the history. */
import type { ChangeSummary } from './apply-result.ts';

const namedMax = 3;

/** Summarizes an edit. `source` is the applied file, or null for a manual edit. */
export function editMessage(summary: readonly ChangeSummary[], source: string | null): string {
  const counted = { create: 0, update: 0, delete: 0, absent: 0, foreign: 0 };
  for (const { kind } of summary) counted[kind] += 1;
  const counts = `${counted.create} created, ${counted.update} changed, ${counted.delete} removed`;
  if (source !== null) return `apply ${shortSource(source)}: ${counts}`;
  return summary.length === 0 || summary.length > namedMax
    ? `manual change: ${counts}`
    : summary.map(describeChange).join(', ');
}

/** Describes one change, such as 'change service mail' or 'remove service mail'. */
function describeChange({ kind, object, name }: ChangeSummary): string {
  const verbs = { create: 'add', update: 'change', delete: 'remove', absent: '', foreign: '' };
  return `${verbs[kind]} ${object} ${name}`;
}

/** Returns the last component of a source path, for display. */
export function shortSource(source: string): string {
  return source.split('/').findLast((part) => part !== '') ?? source;
}

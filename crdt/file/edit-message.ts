/** Builds the one-line summary of an edit for the history. */
import { commandSource } from '../kinds/object.ts';
import { firstOf } from '../listed.ts';
import type { ChangeSummary } from './apply-result.ts';

const namedMax = 3;
/** Keeps long image names within the size limit of a message. */
const replacedCharsMax = 200;

/**
 * Summarizes an edit. `source` is the applied file, or undefined for a manual edit. `replaced` names what got new
 * contents without a change to its definition, such as 'secret db'.
 */
export function editMessage(
  summary: readonly ChangeSummary[],
  source: string | undefined,
  replaced: readonly string[] = [],
): string {
  const counted = { create: 0, update: 0, delete: 0, absent: 0, foreign: 0 };
  for (const { kind } of summary) counted[kind] += 1;
  const counts = `${counted.create} created, ${counted.update} changed, ${counted.delete} removed`;
  const more =
    replaced.length === 0
      ? []
      : [`update ${firstOf(replaced, namedMax).slice(0, replacedCharsMax)}`];
  const isManual = source === undefined || source === commandSource;
  if (isManual && summary.length > 0 && summary.length <= namedMax)
    return [...summary.map(describeChange), ...more].join(', ');
  const parts = counted.create + counted.update + counted.delete > 0 ? [counts, ...more] : more;
  const what = parts.join('; ') || 'update settings';
  return `${isManual ? 'manual change' : `apply ${shortSource(source)}`}: ${what}`;
}

/** Describes one change, such as 'change service mail' or 'remove service mail'. */
function describeChange({ kind, object, name }: ChangeSummary): string {
  const verbs = { create: 'add', update: 'change', delete: 'remove', absent: '', foreign: '' };
  return `${verbs[kind]} ${object} ${name}`;
}

export function shortSource(source: string): string {
  return source.split('/').findLast((part) => part !== '') ?? source;
}

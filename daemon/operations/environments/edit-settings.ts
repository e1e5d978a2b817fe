/**
 * Writes settings that take effect without a new plan. If other configuration changes are waiting to be
 * applied, no plan is created, because it would apply them too.
 */
import type { Edit } from '../../../crdt/document/leaves.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { commit, editAndPlan, proposePresent, type EditOptions } from '../planning/planning.ts';
import { ClusterError, invalid } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import {
  formatWindows,
  parseWindows,
  unknownZoneMessage,
  zonesOf,
} from '../../../crdt/window-text.ts';
import { isTimeZone } from '../../base/time-zones.ts';
import { isPlanStale } from '../../health/plans/waiting-steps.ts';

export async function editSettings(
  context: OperationContext,
  options: EditOptions,
  edit: Edit,
  warnings: readonly string[],
): Promise<EditAnswer> {
  const node = nodeOf(context, options);
  const noPlan = isPlanStale(node);
  const answer = await editAndPlan(context, { ...options, noPlan }, edit);
  // Hosts change nothing until the environment has a plan, so commit a first plan now, even if it is
  // empty.
  const isFirst = node.committedPlan() === null;
  if (isFirst && !noPlan && options.dryRun !== true) await commit(context, proposePresent(node));
  const waits =
    isFirst && noPlan ? ['hosts will apply this change after the first `trellis plan apply`'] : [];
  return { ...answer, warnings: [...warnings, ...waits, ...(answer.warnings ?? [])] };
}

/** Splits a setting's value into distinct items. `off` is the empty list. */
export function settingItems(words: readonly string[]): readonly string[] {
  const text = words.join(' ').replace(/,$/, '');
  const items = [...new Set(text.split(/[\s,]+/))];
  return items.join() === 'off' ? [] : items;
}

/** Throws NOT_FOUND unless the role is defined or a host has it. */
export function assertRole(node: NodeApi, name: string): void {
  if (node.envView().roles.has(name) || node.hosts().some(({ roles }) => roles.includes(name)))
    return;
  throw new ClusterError('NOT_FOUND', { kind: 'role', name, list: 'trellis role ls' });
}

/** Parses and normalizes a window. Returns null for 'off'. */
export function parseWindowSetting(text: string): string | null {
  if (text === 'off') return null;
  const spans = parseWindows(text);
  const unknownZone = zonesOf(text).find((zone) => !isTimeZone(zone));
  if ('fault' in spans) throw invalid(`window ${spans.fault}; use 'off' for no window`);
  if (unknownZone !== undefined) throw invalid(unknownZoneMessage(unknownZone));
  return formatWindows(spans);
}

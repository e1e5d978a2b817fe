/** Formats short status summaries for one service and for a list of services. */
import type { LiveService } from '../../answers/live.ts';
import { runText } from '../../answers/health-classes.ts';
import { rolloutSummary } from './rollout-format.ts';

type Counted = Pick<LiveService, 'condition' | 'desired' | 'running' | 'healthy'>;

/** Formats a service's instance count, such as '1 of 2 running'. Returns '' if no instance is expected to run. */
export function countsOf(service: Counted): string {
  const { condition, desired, running, healthy } = service;
  if (['standby', 'stopped', 'stopping', 'done'].includes(condition)) return '';
  return running === desired && healthy < running
    ? `${healthy} of ${running} healthy`
    : runText(service);
}

/** Returns the reason for a service's status, or a summary of its rollout. Returns null if there is nothing to report. */
export function causeOf({
  condition,
  cause,
  change,
}: Pick<LiveService, 'condition' | 'cause' | 'change'>): string | null {
  if (condition === 'stopping') return null;
  return change !== undefined && cause === change.cause ? rolloutSummary(change) : cause;
}

/** Joins counts with their labels, and omits those that are zero. */
export function counts(...parts: readonly (readonly [count: number, word: string])[]): string {
  return parts.flatMap(([count, word]) => (count > 0 ? `${count} ${word}` : [])).join(', ');
}

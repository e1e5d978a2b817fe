/** Formats short status summaries for one service and for a list of services. */
import type { LiveService } from '../../live/topics.ts';
import { runText, totalsText, workClass } from '../../operations/services/work-words.ts';
import { progressMark } from './progress-words.ts';

type Counted = Pick<LiveService, 'condition' | 'desired' | 'running' | 'healthy'>;

/** Formats a service's instance count, such as '1 of 2 running'. */
export function countsOf(service: Counted): string {
  const { condition, desired, running, healthy } = service;
  if (condition === 'standby') return 'on standby';
  const isUp = condition !== 'stopped' && condition !== 'done' && condition !== 'stopping';
  if (isUp && running === desired && healthy < running) return `${healthy} of ${running} healthy`;
  return runText(service);
}

/** '1 of 2 run · mail-1 on h2 has ended 13 times, last with exit code 1'. */
export function stateLine(service: Counted & Pick<LiveService, 'cause' | 'change'>): string {
  const { condition, change } = service;
  const isOfChange = change !== undefined && service.cause === change.cause;
  const cause = isOfChange ? progressMark(change) : service.cause;
  const counts = countsOf(service);
  if (condition === 'stopping') return counts;
  if (cause !== null) return `${counts} · ${cause}`;
  return ['running', 'standby', counts].includes(condition) ? counts : `${counts} · ${condition}`;
}

/** Counts services by status, such as '6 healthy, 2 updating, 1 stopped, 4 failing'. */
export function totalsOf(services: readonly Pick<LiveService, 'condition'>[]): string {
  return totalsText(services.map(({ condition }) => workClass(condition)));
}

/** Joins counts with their labels, and omits those that are zero. */
export function counts(...parts: readonly (readonly [count: number, word: string])[]): string {
  return parts.flatMap(([count, word]) => (count > 0 ? `${count} ${word}` : [])).join(', ');
}

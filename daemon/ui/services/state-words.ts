/** How services are, in one line: one of them as the list and its own page say it, and all together. */
import type { LiveService } from '../../live/topics.ts';
import { runText, totalsText, workClass } from '../../operations/services/work-words.ts';
import { progressMark } from './progress-words.ts';

type Counted = Pick<LiveService, 'condition' | 'desired' | 'running' | 'healthy'>;

/** '1 of 2 run'. */
export function countsOf(service: Counted): string {
  const { condition, desired, running, healthy } = service;
  if (condition === 'standby') return 'stands by';
  const isUp = condition !== 'stopped' && condition !== 'done' && condition !== 'stopping';
  if (isUp && running === desired && healthy < running)
    return `${healthy} of ${running} are healthy`;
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

/** '6 right, 2 under way, 1 stopped, 4 wrong'. */
export function totalsOf(services: readonly Pick<LiveService, 'condition'>[]): string {
  return totalsText(services.map(({ condition }) => workClass(condition)));
}

/** Without those that are none. */
export function counts(...parts: readonly (readonly [count: number, word: string])[]): string {
  return parts.flatMap(([count, word]) => (count > 0 ? `${count} ${word}` : [])).join(', ');
}

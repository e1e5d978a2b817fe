/** How much of the work is as wanted, in the words of `status`, the map and the page. Pure and light, since the page loads it, too. */
import type { ServiceRow, WorkState } from './service-answers.ts';

export type WorkClass = 'right' | 'under way' | 'stopped' | 'wrong';

const classes: Readonly<Record<WorkState, WorkClass>> = {
  running: 'right',
  done: 'right',
  standby: 'right',
  stopped: 'stopped',
  stopping: 'under way',
  starting: 'under way',
  unknown: 'wrong',
  outdated: 'wrong',
  unhealthy: 'wrong',
  degraded: 'wrong',
  down: 'wrong',
  failing: 'wrong',
};

/** A host of a later release may have words that are not known here. */
export function workClass(condition: string): WorkClass {
  return classes[condition as WorkState] ?? 'wrong';
}

/** '6 right, 2 under way, 1 stopped, 4 wrong', without those that are none; '' of nothing. */
export function totalsText(all: readonly WorkClass[]): string {
  return (['right', 'under way', 'stopped', 'wrong'] as const)
    .map((word) => [all.filter((one) => one === word).length, word] as const)
    .filter(([count]) => count > 0)
    .map(([count, word]) => `${count} ${word}`)
    .join(', ');
}

/** '1 of 2 run'. Of what is stopped nothing is wanted, so that a number of that would say nothing. */
export function runText({
  condition,
  running,
  desired,
}: Pick<ServiceRow, 'condition' | 'running' | 'desired'>): string {
  if (condition === 'stopping') return 'is being stopped';
  if (condition === 'stopped' || condition === 'done') return condition;
  return `${running} of ${desired} run`;
}

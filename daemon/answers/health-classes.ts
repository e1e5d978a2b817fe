/**
 * Groups service conditions into four health classes for `status`, the map and the web UI. Keep it free of imports,
 * because the browser loads it.
 */
import type { ServiceRow, ServiceState, WorkState } from './service.ts';

type Counts = Pick<ServiceRow, 'condition' | 'desired' | 'running' | 'healthy'>;
export type WorkClass = 'healthy' | 'updating' | 'stopped' | 'failing';

/** From best to worst. */
const classes: Readonly<Record<WorkState, WorkClass>> = {
  done: 'healthy',
  running: 'healthy',
  stopped: 'stopped',
  standby: 'healthy',
  stopping: 'updating',
  starting: 'updating',
  outdated: 'failing',
  'waiting-secrets': 'failing',
  unknown: 'failing',
  unhealthy: 'failing',
  degraded: 'failing',
  down: 'failing',
  failing: 'failing',
};
export const conditionOrder = Object.keys(classes);
const totalsOrder = ['healthy', 'updating', 'stopped', 'degraded', 'down', 'failing'];

/** Returns the health class of a condition. Unknown conditions from newer releases count as failing. */
export function workClass(condition: string): WorkClass {
  return classes[condition as WorkState] ?? 'failing';
}

/** Counts services by state. Older releases report only a condition. */
export function serviceTotals(rows: readonly Pick<ServiceRow, 'condition' | 'state'>[]): string {
  return totalsText(
    rows.map(({ state, condition }) =>
      state === 'up' ? 'healthy' : (state ?? workClass(condition)),
    ),
  );
}

/** A project has the worst state of its services. */
export function projectState(states: readonly (ServiceState | undefined)[]): ServiceState {
  const order = ['down', 'degraded', 'updating', 'up'] as const;
  return order.find((state) => states.includes(state)) ?? 'stopped';
}

/** Formats totals such as '6 healthy, 2 updating, 1 stopped, 4 down', leaving out zero counts. */
export function totalsText(all: readonly string[], order: readonly string[] = totalsOrder): string {
  return order
    .map((word) => [all.filter((one) => one === word).length, word] as const)
    .filter(([count]) => count > 0)
    .map(([count, word]) => `${count} ${word}`)
    .join(', ');
}

/** Formats the instance count, such as '1 of 2 running', or the condition alone for a stopped or completed service. */
export function runText({ condition, running, desired }: Omit<Counts, 'healthy'>): string {
  if (condition === 'stopping') return 'is being stopped';
  if (condition === 'stopped' || condition === 'done') return condition;
  return `${running} of ${desired} running`;
}

export function isFine(state: string): boolean {
  return ['running', 'done', 'stopped'].includes(state);
}

/** Whether the service is in its desired state but has a warning to show. */
export function hasWarning(row: Counts & Pick<ServiceRow, 'cause'>): boolean {
  return row.condition === 'running' && row.cause !== null && isServiceHealthy(row);
}

export function isServiceHealthy(row: Counts): boolean {
  return isFine(row.condition) && row.running === row.desired && row.healthy === row.running;
}

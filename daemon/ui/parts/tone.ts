/** How states look: a colour and a shape for each, so that none rests on its colour alone. */
import type { HostState } from '../../operations/hosts/host-answers.ts';
import type { WorkState } from '../../operations/services/service-answers.ts';

/** `idle`: so on purpose. `unknown`: nobody can say. */
export type Tone = 'ok' | 'busy' | 'warn' | 'bad' | 'unknown' | 'idle';

const work: Readonly<Record<WorkState, Tone>> = {
  running: 'ok',
  done: 'ok',
  standby: 'idle',
  stopped: 'idle',
  stopping: 'busy',
  starting: 'busy',
  unknown: 'unknown',
  outdated: 'warn',
  unhealthy: 'warn',
  degraded: 'warn',
  down: 'bad',
  failing: 'bad',
};

const hosts: Readonly<Record<HostState, Tone>> = {
  ready: 'ok',
  joining: 'busy',
  draining: 'busy',
  drained: 'idle',
  suspect: 'warn',
  dead: 'warn',
  left: 'idle',
};

/** A later release of the host may have words that this page does not know. */
export function toneOfWork(condition: string): Tone {
  return work[condition as WorkState] ?? 'unknown';
}

export function toneOfHost(state: string): Tone {
  return hosts[state as HostState] ?? 'unknown';
}

/**
 * Maps states to labels and to display styles, called tones. Each tone has both a color and an icon shape, so that no
 * state is shown by color alone.
 */
import type { HostState } from '../../answers/host.ts';
import type { ServiceRow, WorkState } from '../../answers/service.ts';
import { capitalize } from './format.ts';
import type { MapTone } from '../../answers/map.ts';
import { hostTones, workTones } from '../../map/status-text.ts';

/**
 * The visual category of a state. `idle` means intentionally inactive, and `unknown` means that the state cannot be
 * determined.
 */
export type Tone = 'ok' | 'busy' | 'warn' | 'bad' | 'unknown' | 'idle';

function fromMapTone(tone: MapTone | undefined): Tone {
  return tone === 'off' ? 'idle' : (tone ?? 'unknown');
}

/**
 * Returns the status color and icon for a service or instance. A newer host may report states that this web UI does not
 * recognize, and those are shown as unknown.
 */
export function toneOfWork(condition: string): Tone {
  return fromMapTone(workTones[condition as WorkState]);
}

export function toneOfHost(state: string): Tone {
  return fromMapTone(hostTones[state as HostState]);
}

export function isDrained(state: string): boolean {
  return state === 'draining' || state === 'drained';
}

/** Display labels for API state values that would be unclear to users, such as 'partly'. */
const labels = new Map([
  ['ready', 'Online'],
  ['suspect', 'Not responding'],
  ['dead', 'Offline'],
  ['done', 'Completed'],
  ['waiting-secrets', 'Waiting for secrets'],
  ['coming', 'Starting'],
  ['partly', 'Degraded'],
]);

/** Returns the badge label for the state of a host, service, instance, job run, site or certificate. */
export function statusLabel(state: string): string {
  return labels.get(state) ?? capitalize(state);
}

/** Returns the condition to show for a service. One without a ready instance is down, and not merely unhealthy. */
export function shownCondition({
  condition,
  state,
}: Pick<ServiceRow, 'condition' | 'state'>): WorkState {
  const saysMore = ['starting', 'failing', 'waiting-secrets'].includes(condition);
  return state === 'down' && !saysMore ? 'down' : condition;
}

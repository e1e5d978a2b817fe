/** The status texts and severities shown on the map. */
import type { HostState } from '../answers/host.ts';
import type { WorkState } from '../answers/service.ts';
import { runText, totalsText, workClass } from '../answers/health-classes.ts';
import type { MapTone } from '../answers/map.ts';
import {
  isHost,
  isService,
  type KnownHost,
  type KnownService,
  type KnownStorage,
  type MapItem,
  type KnownWorkload,
} from './input.ts';

/** In the order in which `hostCounts` lists the states. */
export const hostTones: Readonly<Record<HostState, MapTone>> = {
  ready: 'ok',
  // A dead host is shown as a warning, not an error. Any resulting outage is shown on the affected services.
  dead: 'warn',
  suspect: 'warn',
  joining: 'busy',
  starting: 'busy',
  draining: 'busy',
  drained: 'off',
  left: 'off',
};

export const workTones: Readonly<Record<WorkState, MapTone>> = {
  running: 'ok',
  done: 'ok',
  standby: 'off',
  stopped: 'off',
  stopping: 'busy',
  starting: 'busy',
  unknown: 'unknown',
  'waiting-secrets': 'warn',
  outdated: 'warn',
  unhealthy: 'warn',
  degraded: 'warn',
  down: 'bad',
  failing: 'bad',
};

export function toneOf(thing: MapItem): MapTone {
  if (isHost(thing)) return hostTones[thing.state];
  if (isService(thing)) return workTones[thing.condition];
  const { kind, others } = thing;
  if (kind !== 'copied' || others.length === 0) return 'off';
  return others.every(({ isInSync }) => isInSync) ? 'ok' : 'warn';
}

export function needsAttention(tone: MapTone): boolean {
  return tone === 'bad' || tone === 'warn' || tone === 'unknown';
}

const worstFirst: readonly MapTone[] = ['bad', 'warn', 'unknown', 'busy', 'ok', 'off'];

export function worstOf(tones: readonly MapTone[]): MapTone {
  return worstFirst.find((tone) => tones.includes(tone)) ?? 'off';
}

/** Formats a host's status. `at` is the time at which the map is generated. */
export function hostStatusText({ state, silentSince }: KnownHost, at: string): string {
  if (state === 'suspect') return 'suspect: not responding';
  if (state !== 'dead') return state;
  if (silentSince === null) return 'dead: not seen yet';
  const isOfLastDay = Date.parse(at) - Date.parse(silentSince) < 86_400_000;
  const [day = '', time = ''] = silentSince.split('T');
  return `dead: last seen ${isOfLastDay ? `${time.slice(0, 5)} UTC` : day}`;
}

export function serviceStatusText({ condition, running, desired }: KnownService): string {
  if (condition === 'unknown') return `${running} of ${desired} confirmed running`;
  const counts = runText({ condition, running, desired });
  const saysAll = ['running', 'down', 'done', 'stopped', 'stopping'].includes(condition);
  return saysAll ? counts : `${counts}, ${condition}`;
}

export function storageStatusText({ kind, others }: KnownStorage): string {
  if (kind === 'shared') return 'storage: shared';
  if (kind === 'local') return 'storage: not replicated';
  if (others.length === 0) return 'storage: no replica host';
  const inSync = others.filter(({ isInSync }) => isInSync).length;
  return `storage: ${inSync} of ${others.length} in sync`;
}

/** Formats the number of hosts in each state, such as '12 ready, 1 dead'. */
export function hostCounts(hosts: readonly KnownHost[]): string {
  const states = hosts.map(({ state }) => state);
  return totalsText(states, Object.keys(hostTones));
}

/** Formats the number of services and storage by health, such as '11 healthy, 1 failing'. */
export function workCounts(things: readonly KnownWorkload[]): string {
  return totalsText(
    things.map((thing) => {
      if (isService(thing)) return workClass(thing.condition);
      return needsAttention(toneOf(thing)) ? 'failing' : 'healthy';
    }),
  );
}

/** Services that do not run as they are wanted, as alerts tell of them: the words are those of `status` and `apply --wait`. */
import type { LeaseApi } from '../../exclusive/api.ts';
import type { NodeApi } from '../../node-api.ts';
import { guardedServices, worldOf } from '../leases/lease-world.ts';
import type { ChangeAnswer } from './change-answers.ts';
import { serviceStandings } from './service-rows.ts';
import { isWaitingAsMeant } from './service-standing.ts';
import type { ServiceStanding } from './service-standing.ts';

export interface ServiceTrouble {
  readonly service: string;
  readonly text: string;
  readonly todo: string;
  /** The trouble does not go away by itself: worth telling at once. */
  readonly isLasting: boolean;
  /** The service starts, and nothing is known against this try: no trouble, unless an alert tells of the try before. Absent: it is one. */
  readonly isTrying?: true;
  /** A change has to go on, and nobody wants it to wait: what it waits for. Absent: none does. */
  readonly awaits?: string;
}

export const serviceAlertKind = 'service-down';

export function serviceTroubles(node: NodeApi, leases: LeaseApi | null): ServiceTrouble[] {
  return watchedServices(node, leases).filter(({ isTrying }) => isTrying !== true);
}

/** Also those that start: an alert about one of them may not be over yet. */
export function watchedServices(node: NodeApi, leases: LeaseApi | null): ServiceTrouble[] {
  return troublesIn(serviceStandings(node, guardedServices(worldOf(node, leases))));
}

export function troublesIn(standings: readonly ServiceStanding[]): ServiceTrouble[] {
  return standings.flatMap(({ row, judged, change }) => {
    if (['running', 'done', 'standby', 'stopped', 'stopping'].includes(row.condition)) return [];
    const trouble = {
      service: row.name,
      text: row.cause ?? `${row.name} does not run`,
      todo: row.todo ?? 'it goes on by itself; look with `trellis status`',
    };
    return row.condition === 'starting' || isWaitingAsMeant({ row, change })
      ? [{ ...trouble, isLasting: false, isTrying: true, ...awaitedBy(change) }]
      : [{ ...trouble, isLasting: judged.isLasting !== false }];
  });
}

/** The instance that is replaced now, or the service where none is: each may last for a while, and none for ever. */
function awaitedBy(change: ChangeAnswer | undefined): { readonly awaits?: string } {
  if (change === undefined || change.isHeld === true) return {};
  const next = change.slots.find(({ state }) => state === 'replacing');
  return { awaits: next === undefined ? change.service : `${next.instance} on ${next.host}` };
}

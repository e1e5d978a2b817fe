/** Recognizes failovers among a host's events, so that the usage history can keep them. */
import { automaticMoveReasons } from '../../lease/holder/move-reasons.ts';
import type { EventEntry } from '../../node-api.ts';
import type { LeaseWorld } from '../state/lease-view.ts';

/** Returns the services that the event's host took over after a failure. A first start or a planned move has none. */
export function failedOver(
  { kind, text, details = {} }: Pick<EventEntry, 'kind' | 'text' | 'details'>,
  { subjects }: Pick<LeaseWorld, 'subjects'>,
): readonly string[] {
  if (kind === 'failover.started') return [String(details['service'])];
  const { silent, probes, daemon } = automaticMoveReasons;
  const hasFailed = [silent, probes, daemon].some((reason) => text.includes(reason));
  const isTakeover = kind === 'lease.forced' || (kind === 'lease.acquired' && hasFailed);
  return subjects.find(({ name }) => isTakeover && name === details['lease'])?.services ?? [];
}

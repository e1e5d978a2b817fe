/** Formats the output of `events`. */
import type { EventRow } from '../../operations/overview/overview-answers.ts';
import { state, when } from '../layout.ts';
import type { Style } from '../terminal.ts';

/** What the events of a lease mean for the storage or service that needs it. */
const effects: ReadonlyMap<string, string> = new Map([
  ['lease.acquired', 'is now active on this host'],
  ['lease.forced', 'was forced to start on this host'],
  ['lease.released', 'is no longer active on this host'],
  ['lease.lost', 'was stopped, because this host lost contact with the others'],
  ['lease.taken', 'was forced to start on another host'],
]);

export function eventLine(event: EventRow, style: Style): string {
  const severity = state(event.severity, style);
  return `${style.dim(when(event.at))}  ${event.host}  ${severity}  ${event.kind}  ${event.text}`;
}

/**
 * Describes an event of the lease protocol by its effect on services, or returns null if it is routine and has none.
 * `titles` maps the names of leases to titles such as 'storage shop'.
 */
export function briefEvent(event: EventRow, titles: ReadonlyMap<string, string>): EventRow | null {
  const [group, action] = event.kind.split('.');
  if (group !== 'lease') return event.kind === 'names.changed' ? null : event;
  const kind = `placement.${action}`;
  const effect = effects.get(event.kind);
  if (effect === undefined) return event.severity === 'info' ? null : { ...event, kind };
  const lease = String(event.details?.['lease']);
  const [type] = lease.split('/');
  if (type !== 'storage' && type !== 'service')
    return event.severity === 'info' || type === 'planner' ? null : event;
  return { ...event, kind, text: `${titles.get(lease) ?? `a ${type}`} ${effect}` };
}

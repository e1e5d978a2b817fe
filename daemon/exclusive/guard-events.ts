/** Records the guard's events in this host's event log. */
import { hostNames, withHostNames } from '../host-names.ts';
import type { GuardNotice, GuardStatus } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';
import type { TrellisNode } from '../node.ts';

export function emitGuardEvent(
  node: TrellisNode,
  status: GuardStatus | null,
  notice: Extract<GuardNotice, { kind: 'event' }>,
): void {
  const { event, severity, name } = notice;
  // Skip routine events of short-lived leases. One for every job run would crowd out all other events.
  if (severity === 'info' && name !== null && isShortLived(name)) return;
  const title = status?.leases.find((lease) => lease.name === name)?.title ?? name;
  const text = `${title === null ? '' : `${title}: `}${notice.text}`;
  node.emit({
    kind: event,
    severity,
    text: withHostNames(text, hostNames(node)),
    ...(name === null ? {} : { details: { lease: name } }),
  });
}

/** Whether the lease is of a kind that is acquired briefly and repeatedly. */
function isShortLived(name: LeaseName): boolean {
  return /^(?:job|invite|rollout)\//.test(name);
}

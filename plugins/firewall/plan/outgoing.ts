/** Derives a host's restrictions on outgoing traffic, and the servers that it must still reach. */
import type { RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import { serverPorts } from '../../servers/schema.ts';
import type { DesiredFirewall, Destination } from '../schema/desired.ts';

export function outgoingOf({
  self,
  document,
  committed,
}: RenderContext): DesiredFirewall['outgoing'] {
  const { deny = [], allow = [], role: exempt = [] } = document.outgoing ?? {};
  if (deny.length === 0) return undefined;
  const roles = committed.inputs.hosts.find(({ id }) => id === self)?.roles ?? [];
  if (exempt.some((role) => roles.includes(role))) return undefined;
  const isShared = true;
  const exceptions: Destination[] = document.syslogUpstream ? [document.syslogUpstream] : [];
  for (const { address } of committed.inputs.roles)
    if (address !== undefined) exceptions.push({ host: address, isShared });
  for (const { kind, role, local, upstream } of document.servers ?? []) {
    for (const host of local) exceptions.push({ host, port: serverPorts[kind].port, isShared });
    if (role !== null && roles.includes(role)) exceptions.push(...upstream);
  }
  return { limits: { deny, allow }, exceptions };
}

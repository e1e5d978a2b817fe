/** The status that each host publishes about its secrets. It contains only names and counts. */
import { hash } from 'node:crypto';
import { z } from 'zod';
import { isOnline, type HostView } from '../../../crdt/model.ts';
import { olderSecretsCode } from '../../../crdt/older-reasons.ts';
import { defineFact, type FactOf } from '../../../crdt/facts/topic.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export const namesMax = 100;
/** The `reason` of a host that cannot tell which hosts keep the vault. */
export const unknownVault =
  "the host's guard is not responding, and only the guard knows which hosts keep the vault";

const names = z.array(z.string().max(200)).max(namesMax);

const factSchema = z.object({
  v: z.literal(1),
  isVault: z.boolean(),
  /** The number of versions in use that are in this host's vault files, and a hash of them. */
  stored: z.number(),
  digest: z.string().max(64),
  /** How many of those the host cannot read, because it has rebooted. */
  locked: z.number(),
  /** The secrets whose current value is not in this vault host's files. */
  lacking: names,
  /** The secrets that the host needs for itself and has not received. */
  missing: names,
  /** Why the host cannot get them, if it knows. */
  reason: z.string().max(500).optional(),
  /** The code of `reason`: 'unsafe-memory', 'unknown-vault' or 'other'. Omitted by older releases. */
  reasonCode: z.string().max(64).optional(),
  /** Why the host cannot save its persistent secrets for the next boot. */
  unsaved: z.string().max(500).optional(),
});

export const secretsTopic = defineFact('secrets', factSchema);
export type SecretsFact = FactOf<typeof secretsTopic>;

export interface HostStatus extends SecretsFact {
  readonly host: HostView;
}

export function hostStatuses(node: NodeApi): readonly HostStatus[] {
  const facts = node.facts(secretsTopic);
  const hosts = new Map(facts.length === 0 ? [] : envMembers(node).map((one) => [one.node, one]));
  return facts.flatMap(({ owner, value }) => {
    const host = hosts.get(owner);
    return host === undefined ? [] : { ...value, host };
  });
}

/** Whether all of these hosts report that they lack the current value of a secret. */
export function isLost(name: string, holders: readonly SecretsFact[]): boolean {
  return holders.length > 0 && holders.every(({ lacking }) => lacking.includes(name));
}

export function reasonCodeOf({ reason = '', reasonCode }: SecretsFact): string {
  return reasonCode ?? olderSecretsCode(reason);
}

export function digestOf(versions: readonly string[]): string {
  return hash('sha256', versions.toSorted().join()).slice(0, 16);
}

/** `closed` means that the vault hosts that are online have rebooted, so that only a login can decrypt their files. */
export function vaultState(
  statuses: readonly HostStatus[],
): 'open' | 'closed' | 'offline' | 'empty' {
  const holders = statuses.filter(({ stored }) => stored > 0);
  const online = holders.filter(({ host }) => isOnline(host));
  if (online.length === 0) return holders.length === 0 ? 'empty' : 'offline';
  const most = Math.max(...online.map(({ stored }) => stored));
  return online.some(({ stored, locked }) => stored === most && locked === 0) ? 'open' : 'closed';
}

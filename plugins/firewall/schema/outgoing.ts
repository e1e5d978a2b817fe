/** The settings that restrict outgoing traffic. */
import { isNetwork } from '../../../crdt/addresses/networks.ts';
import { isTexts } from '../../../crdt/kinds/forms.ts';

export const trafficKinds = ['dns', 'mail', 'all'] as const;
export const outgoingKeys = ['deny', 'allow', 'role'] as const;
export const outgoingNetworksMax = 200;

export interface OutgoingLimits {
  readonly deny: readonly (typeof trafficKinds)[number][];
  readonly allow: readonly string[];
}

export interface OutgoingSettings extends OutgoingLimits {
  /** The roles whose hosts are exempt. */
  readonly role: readonly string[];
}

/** Reads the settings, ignoring invalid values. */
export function readOutgoing(get: (key: string) => unknown): OutgoingSettings {
  const [deny = [], allow = [], role = []] = outgoingKeys
    .map(get)
    .map((value) => (isTexts(value) ? value : []));
  return { ...validLimits({ deny, allow }), role };
}

export function validLimits(given: Record<'deny' | 'allow', readonly string[]>): OutgoingLimits {
  return {
    deny: trafficKinds.filter((kind) => given.deny.includes(kind)),
    allow: given.allow.filter(isNetwork).slice(0, outgoingNetworksMax),
  };
}

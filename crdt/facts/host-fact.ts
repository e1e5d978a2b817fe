/** The general status that a host publishes: its addresses, readiness and version. It is small and rarely changes. */
import { isAddress } from './fact-fields.ts';
import { levelOf } from '../levels.ts';
import { defineFact, type FactOf } from './topic.ts';
import { parsedBy, textOrEmpty, listOf, flagOrFalse, optional, textOrNull } from '../shapes.ts';
import { z } from 'zod';

const addressesMax = 64;
const port = z.int().min(1).max(65_535).catch(0);

export const hostTopic = defineFact(
  'host',
  z.object({
    v: z.literal(1).catch(1),
    name: textOrEmpty,
    version: textOrEmpty,
    /** The feature level of the host's release; see `levels.ts`. */
    level: parsedBy(levelOf),
    addresses: listOf(z.custom<string>(isAddress)).transform((all) => all.slice(0, addressesMax)),
    /** Empty if the host reported no usable address. */
    advertise: z.string().refine(isAddress).catch(''),
    peerPort: port,
    apiPort: port,
    isReady: flagOrFalse,
    isLeaving: flagOrFalse,
    /** Set while a leaving host hands over its services. It stays a voter until then, because it may have to stay. */
    keepsVote: optional(z.boolean()),
    isDraining: flagOrFalse,
    bootId: textOrEmpty,
    engine: z.enum(['ok', 'absent', 'hung']).catch('absent'),
    /** The hash that identifies the latest plan that this host has applied. */
    plan: textOrNull,
    /** True while the actual state differs from the desired state, or a step is waiting to be retried. */
    isBusy: flagOrFalse,
    /** Whether this host's planner keeps each service where its volumes contain data. Omitted by older releases. */
    plansData: optional(z.boolean()),
  }),
);

export type HostFact = FactOf<typeof hostTopic>;

/** Whether two daemons share a network stack, so that their traffic never leaves the machine. */
export function sharesMachine(a: HostFact | undefined, b: HostFact | undefined): boolean {
  if (a === undefined || b === undefined) return false;
  const isLoopback = [a, b].every(({ advertise }) => /^(127\.|::1$)/.test(advertise));
  return isLoopback || (a.bootId === b.bootId && a.addresses.includes(b.advertise));
}

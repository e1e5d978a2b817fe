/** The status that a host publishes while its environment uses autoscaling or a provider. */
import { z } from 'zod';
import type { HostView } from '../../crdt/model.ts';
import { optional } from '../../crdt/shapes.ts';
import { defineFact, type FactOf } from '../../crdt/facts/topic.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const sampleMs = 15_000;

export const emptyFact: CapacityFact = { cores: {}, requests: {}, roles: {}, blocker: '' };

const text = z.string();
const rates = z.record(text, z.number().nonnegative());
const state = z.enum(['starting', 'running', 'releasing', 'deleting', 'stuck']);
const status = z.object({
  price: text,
  machines: z.array(z.object({ name: text, host: text, state, reason: text, todo: text })),
  problem: z.object({ text, todo: text }).nullable(),
  isStopped: z.boolean(),
  advice: text,
});
const shape = z.object({
  /** The cores that each instance uses. Instances that have just started are left out. */
  cores: rates,
  /** The requests per second of each site on this load balancer. */
  requests: rates,
  /** The roles for which this host could call the provider, with a status if it does. */
  roles: z.record(text, status.nullable()),
  /** Why this rented host cannot leave, or ''. */
  blocker: text,
  atMs: optional(z.number()),
});

export const capacityTopic = defineFact('capacity', shape);
export type CapacityFact = FactOf<typeof capacityTopic>;

/** Returns a host's status, which is empty if it is out of date. */
export function factOf(node: Pick<NodeApi, 'fact'>, host: HostView): CapacityFact {
  const { value = emptyFact, ageMs = Infinity } = node.fact(capacityTopic, host.node) ?? {};
  return ageMs < 3 * sampleMs && host.liveness !== 'dead' ? value : emptyFact;
}

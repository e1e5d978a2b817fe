/** The status that a host publishes while its environment uses autoscaling or a provider. */
import { z } from 'zod';
import { memoized } from '../../crdt/memoized.ts';
import type { HostView } from '../../crdt/model.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { RentingStatus } from './answers.ts';

export const capacityTopic = 'capacity';
export const sampleMs = 15_000;

export interface CapacityFact {
  /** The cores that each instance uses. Instances that have just started are left out. */
  readonly cores: Readonly<Record<string, number>>;
  /** The requests per second of each site on this load balancer. */
  readonly requests: Readonly<Record<string, number>>;
  /** The roles for which this host could call the provider, with a status if it does. */
  readonly roles: Readonly<Record<string, RentingStatus | null>>;
  /** Why this rented host cannot leave, or ''. */
  readonly blocker: string;
}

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
const schema = z.object({
  cores: rates,
  requests: rates,
  roles: z.record(text, status.nullable()),
  blocker: text,
});
const parse = memoized((value: object): CapacityFact => schema.safeParse(value).data ?? emptyFact);

/** Returns a host's status, which is empty if it is out of date. */
export function factOf(node: Pick<NodeApi, 'fact'>, host: HostView): CapacityFact {
  const { value, ageMs = Infinity } = node.fact(capacityTopic, host.node) ?? {};
  const isCurrent = ageMs < 3 * sampleMs && host.liveness !== 'dead';
  return isCurrent && typeof value === 'object' && value !== null ? parse(value) : emptyFact;
}

/** Parses a fact once, if machines share its decoded body; see `codec.ts`. */
import * as real from '../../../../crdt/facts/topic.ts';
import { currentOrNull } from '../kernel.ts';

const parsed = new WeakMap<object, unknown>();

export function readFact<Fact>(topic: real.Topic<Fact>, body: unknown): Fact | null {
  if (typeof body !== 'object' || body === null || currentOrNull()?.kernel.isLarge !== true)
    return real.readFact(topic, body);
  if (!parsed.has(body)) parsed.set(body, real.readFact(topic, body));
  return parsed.get(body) as Fact | null;
}

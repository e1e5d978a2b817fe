/**
 * Parses the status facts of some topics on arrival, so that later code sees this release's format whichever release
 * sent them. Other topics are parsed by the code that uses them.
 */
import { readHostFact } from './host-fact.ts';
import { readInstancesFact } from './instances-fact.ts';
import { readTurnsFact } from './rollout-steps-fact.ts';

const readers: Readonly<Record<string, (value: unknown) => unknown>> = {
  host: readHostFact,
  docker: readInstancesFact,
  turns: readTurnsFact,
};

/** Parses a status fact by topic. Returns null if it is invalid, which is treated as not reported. */
export function readFact(topic: string, body: unknown): unknown {
  return Object.hasOwn(readers, topic) ? (readers[topic]?.(body) ?? null) : body;
}

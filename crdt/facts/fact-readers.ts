/**
 * Normalizes the status that other hosts publish as soon as it arrives, so that later code sees this release's format
 * whichever release sent it. Only some topics are handled here; the others are parsed by the code that uses them.
 */
import { readHostFact } from './host-fact.ts';
import { readInstancesFact } from './instances-fact.ts';
import { readTurnsFact } from './rollout-steps-fact.ts';
import { readTunnelFact, tunnelTopic } from './tunnel-fact.ts';

const readers: Readonly<Record<string, (value: unknown) => unknown>> = {
  host: readHostFact,
  docker: readInstancesFact,
  [tunnelTopic]: readTunnelFact,
  turns: readTurnsFact,
};

/**
 * Parses a host's published status with the parser for its topic. Returns null if it is invalid, which callers treat as
 * no status.
 */
export function readFact(topic: string, body: unknown): unknown {
  return Object.hasOwn(readers, topic) ? (readers[topic]?.(body) ?? null) : body;
}

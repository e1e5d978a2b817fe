/** The fact in which a member lists the quarantined machines that report to it. */
import { z } from 'zod';
import type { HostView } from '../../crdt/model.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const clonesTopic = 'clones';
export const sightingsMax = 32;

const line = z.string().regex(/^[ -~]{0,400}$/);

export const sightingSchema = z.object({
  host: line,
  /** A random ID that the machine chooses when its daemon starts. A confirmation names it. */
  machine: line,
  address: line,
  /** The machine's identifiers, and those that the host had before. */
  hardware: line,
  recorded: line,
});

export type Sighting = z.infer<typeof sightingSchema>;

const factSchema = z.object({ machines: z.array(sightingSchema).max(sightingsMax) });

/** Lists the machines that claim a host's identity and that no operator has confirmed. */
export function sightingsOf(node: NodeApi, host: HostView): readonly Sighting[] {
  const facts = node.facts(clonesTopic);
  if (facts.length === 0) return [];
  const confirmed = node.envView().confirmedMachines?.[host.id];
  const all = facts
    .filter(({ owner }) => node.hosts().some((one) => one.node === owner && isRunning(one)))
    .flatMap(({ value }) => parsed(value))
    .filter((one) => one.host === host.id && (one.machine !== confirmed || isRunning(host)));
  return [...new Map(all.map((one) => [one.machine, one])).values()];
}

export function isRunning({ liveness }: HostView): boolean {
  return liveness === 'alive' || liveness === 'suspect';
}

const parsedFacts = new WeakMap<object, readonly Sighting[]>();

function parsed(value: unknown): readonly Sighting[] {
  if (typeof value !== 'object' || value === null) return [];
  const machines = parsedFacts.get(value) ?? factSchema.safeParse(value).data?.machines ?? [];
  parsedFacts.set(value, machines);
  return machines;
}

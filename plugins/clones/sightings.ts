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

const factSchema = z.object({
  machines: z.array(sightingSchema).max(sightingsMax),
  /** The run IDs of daemons that use the key of a daemon that started earlier and is still running. */
  duplicates: z.array(line).max(sightingsMax),
});

type Fact = z.infer<typeof factSchema>;

/** Lists the machines that claim a host's identity and that no operator has confirmed. */
export function sightingsOf(node: NodeApi, host: HostView): readonly Sighting[] {
  const facts = node.facts(clonesTopic);
  if (facts.length === 0) return [];
  const confirmed = node.envView().confirmedMachines?.[host.id];
  const all = facts
    .filter(({ owner }) => node.hosts().some((one) => one.node === owner && isRunning(one)))
    .flatMap(({ value }) => parsed(value).machines)
    .filter((one) => one.host === host.id && (one.machine !== confirmed || isRunning(host)));
  return [...new Map(all.map((one) => [one.machine, one])).values()];
}

export function isRunning({ liveness }: HostView): boolean {
  return liveness === 'alive' || liveness === 'suspect';
}

export function duplicateRuns(node: NodeApi): readonly string[] {
  return node.facts(clonesTopic).flatMap(({ value }) => parsed(value).duplicates);
}

const emptyFact: Fact = { machines: [], duplicates: [] };
const parsedFacts = new WeakMap<object, Fact>();

function parsed(value: unknown): Fact {
  if (typeof value !== 'object' || value === null) return emptyFact;
  const fact = parsedFacts.get(value) ?? factSchema.safeParse(value).data ?? emptyFact;
  parsedFacts.set(value, fact);
  return fact;
}

/** The fact in which a member lists the quarantined machines that report to it. */
import { z } from 'zod';
import { isOnline, type HostView } from '../../crdt/model.ts';
import { derived } from '../../crdt/memoized.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { defineFact, type FactOf } from '../../crdt/facts/topic.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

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
  /** The run IDs of daemons that use the key of a daemon that connected earlier and is still running. */
  duplicates: z.array(line).max(sightingsMax),
});

export const clonesTopic = defineFact('clones', factSchema);
type Fact = FactOf<typeof clonesTopic>;

/** Returns the facts of the witnesses that are running. A daemon that restarts does not withdraw its earlier fact. */
const currentFacts = derived(
  (node: NodeApi) => [node.hosts(), node.facts(clonesTopic), node.facts(hostTopic)],
  (node): readonly Fact[] =>
    node.facts(clonesTopic).flatMap(({ owner, value, run }) => {
      const isCurrent =
        run === node.fact(hostTopic, owner)?.run &&
        node.hosts().some((host) => host.node === owner && isOnline(host));
      return isCurrent ? value : [];
    }),
);

/** Lists the machines that claim a host's identity and that no operator has confirmed. */
export function sightingsOf(node: NodeApi, host: HostView): readonly Sighting[] {
  const facts = currentFacts(node);
  if (facts.length === 0) return [];
  const confirmed = node.envView().confirmedMachines?.[host.id];
  const all = facts
    .flatMap(({ machines }) => machines)
    .filter((one) => one.host === host.id && (one.machine !== confirmed || isOnline(host)));
  return [...new Map(all.map((one) => [one.machine, one])).values()];
}

/** Includes the witnesses that seem offline, because the other daemon keeps taking this one's connections. */
export function duplicateRuns(node: NodeApi): readonly string[] {
  return node.facts(clonesTopic).flatMap(({ value }) => value.duplicates);
}

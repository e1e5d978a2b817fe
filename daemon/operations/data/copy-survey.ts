/** Collects the evidence from which plugins decide whether a host has the only copy of some data. See ADR 40. */
import type { HostView } from '../../../crdt/model.ts';
import { envMembers } from '../../exclusive/members.ts';
import type { AskFact } from '../../member/current-facts.ts';
import type { NodeApi } from '../../node-api.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

/** Data that exists on one host, and that no other online host is known to have. */
export interface SoleCopy {
  /** Names the data, such as 'storage shop in /srv/trellis/shop'. */
  readonly what: string;
  /** Its age where known, and why no other copy counts. */
  readonly details: string;
  /** How to save or delete the data, with the command. */
  readonly todo: string;
  /** The services that cannot run without this copy. */
  readonly services?: readonly string[];
  /** Set if services on other hosts use this copy, so that the host must not even be drained. */
  readonly isServedToOthers?: true;
}

export interface HostStatus<Fact> {
  readonly host: HostView;
  /** The host's status under one topic, or null if there is none. */
  readonly value: Fact | null;
}

export interface OwnStatus<Fact> extends HostStatus<Fact> {
  /** Null if the host has just responded. Otherwise `value` is its last report, and this is the age of that report. */
  readonly ageMs: number | null;
}

export interface CopySurvey {
  readonly node: NodeApi;
  readonly wallMs: number;
  /** Whether the host's running services will be handed over, with a final transfer, before it goes away. */
  readonly willHandOver: boolean;
  /** The leases that the host has tried in vain to give up. Their services may start again at any moment. */
  readonly keptLeases: readonly string[];
  /** Returns the status of the host that goes away. */
  own<Fact>(topic: Topic<Fact>): Promise<OwnStatus<Fact>>;
  /** Asks the other hosts now. Those that do not respond, or that are leaving too, are left out. */
  others<Fact>(topic: Topic<Fact>): Promise<readonly HostStatus<Fact>[]>;
}

export interface CopySources {
  readonly node: NodeApi;
  readonly askFact: AskFact;
  readonly clock: { wallMs(): number };
  readonly keptLeases?: readonly string[];
}

export function copySources(context: OperationContext): CopySources {
  return { node: nodeOf(context), askFact: context.askFact, clock: context.clock };
}

export function surveyOf(sources: CopySources, host: HostView, willHandOver: boolean): CopySurvey {
  const { node, askFact, clock, keptLeases = [] } = sources;
  return {
    node,
    wallMs: clock.wallMs(),
    willHandOver,
    keptLeases,
    own: async (topic) => {
      const reply = await askFact(host, topic);
      const last = node.fact(topic, host.node);
      if (reply !== null && (reply.value !== null || last === null))
        return { host, value: reply.value, ageMs: null };
      const seenMs = node.members().find((one) => one.host === host.id)?.lastSeenMs ?? Infinity;
      // A host publishes its status only when it changes, so it was current at the last contact.
      return { host, value: last?.value ?? null, ageMs: Math.min(last?.ageMs ?? 0, seenMs) };
    },
    others: (topic) => askOtherHosts(sources, host, topic),
  };
}

/** Returns the current status of the hosts, other than `host`, that respond and will stay in the cluster. */
export async function askOtherHosts<Fact>(
  { node, askFact }: Pick<CopySources, 'node' | 'askFact'>,
  { id }: Pick<HostView, 'id'>,
  topic: Topic<Fact>,
): Promise<readonly HostStatus<Fact>[]> {
  const replies = await Promise.all(
    envMembers(node)
      .filter((host) => host.id !== id)
      .map(async (host) => {
        const reply = await askFact(host, topic);
        return reply === null || reply.isLeaving ? [] : [{ host, value: reply.value }];
      }),
  );
  return replies.flat();
}

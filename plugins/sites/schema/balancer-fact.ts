/** The status that a host publishes about its load balancer, and its responses to other hosts' queries. */
import { z } from 'zod';
import { defineFact, type FactOf } from '../../../crdt/facts/topic.ts';
import { textOrEmpty, listOf } from '../../../crdt/shapes.ts';

/** The maximum length of each list in the status that a host publishes about its load balancer. */
export const balancerListMax = 200;

const failedCheck = z.object({ pool: textOrEmpty, host: textOrEmpty, answer: textOrEmpty });

const shape = z.object({
  v: z.literal(1).catch(1),
  /** The load balancer's state. `off` means that the host serves no sites. */
  state: z.string().pipe(z.enum(['off', 'installing', 'running', 'failed']).catch('running')),
  /** Why the load balancer is not running or not using the latest configuration. Empty if there is no problem. */
  reason: textOrEmpty,
  /** The suggested next step for the problem in `reason`. */
  todo: textOrEmpty,
  /** The path of a preexisting, hand-written haproxy configuration that Trellis has taken over, or '' if there is none. */
  adopted: textOrEmpty,
  /** The haproxy version. */
  version: textOrEmpty,
  /**
   * Identifies the plan (the version of the cluster's desired state) that the load balancer is configured from, or ''
   * if it has not applied one yet.
   */
  plan: textOrEmpty,
  /** An identifier for the set of active certificates. It changes whenever they change. */
  certificates: textOrEmpty,
  /** Ports that are in use by another process. */
  taken: listOf(z.object({ port: z.int().catch(0), by: textOrEmpty }), balancerListMax),
  /** Sites whose configuration haproxy rejected. They respond with status 503. */
  leftOut: listOf(z.object({ site: textOrEmpty, reason: textOrEmpty }), balancerListMax),
  /** Backend pools in which no host passes the health check, as '<service>/<port>'. */
  empty: listOf(textOrEmpty, balancerListMax),
  /** Hosts that run an instance but fail the health check, with the last check result. */
  down: listOf(failedCheck, balancerListMax),
  /** Sites whose recent responses all had a 5xx status although their service passes the health check. */
  failing: listOf(textOrEmpty, balancerListMax),
});

export const balancerTopic = defineFact('balancer', shape);
export type BalancerFact = FactOf<typeof balancerTopic>;
export const balancerOff: BalancerFact = shape.parse({ state: 'off' });

export interface BalancerTrial {
  /** Whether the configuration was validated. False if the host has no haproxy. */
  readonly isTried: boolean;
  /**
   * The errors that haproxy reported. `site` is null for an error in the administrator's own haproxy configuration
   * file.
   */
  readonly refusals: readonly { readonly site: string | null; readonly reason: string }[];
  /** The lines that Trellis adds to its copy of the administrator's haproxy configuration file. */
  readonly insertions: readonly { readonly section: string; readonly lines: readonly string[] }[];
  /**
   * Those of ports 80 and 443 on which the administrator's haproxy configuration listens for IPv4 only. Omitted if the
   * host does not report it.
   */
  readonly withoutIpv6?: readonly number[];
}

export interface RequestCount {
  /** Number of requests, or of connections for a TCP port. */
  readonly requests: number;
  /** Number of responses with status 500 or higher. */
  readonly errors: number;
  readonly open: number;
}

/** A response of a service that a load balancer replaced with status 502. */
export interface RejectedResponse {
  readonly atMs: number;
  /** Why the response was rejected, and what to do about it. */
  readonly reason: string;
}

export function describePortConflict(
  port: number,
  by: string,
  host: string,
): { readonly reason: string; readonly todo: string } {
  const reason = `port ${port} is in use by ${by}, so sites cannot be served on it`;
  if (by.startsWith('haproxy'))
    return {
      reason,
      todo: `serve both configurations from one haproxy with \`trellis lb adopt --host ${host}\``,
    };
  const role = 'or run the load balancer on another host with `trellis role add lb --host HOST`';
  return { reason, todo: `stop that process, ${role}` };
}

/** The one reader of topic 'balancer': how the balancer of a host does. */
import { fieldsOf, textOr, wordOr } from './fact-fields.ts';

export const balancerTopic = 'balancer';
/** Of each list. */
export const balancerListMax = 200;

export interface BalancerFact {
  readonly v: 1;
  /** `off`: the host carries no site. */
  readonly state: 'off' | 'installing' | 'running' | 'failed';
  /** Why it does not run, or not with the newest plan; '': it does. */
  readonly reason: string;
  /** With `reason`. */
  readonly todo: string;
  /** Path of the administrator's configuration that it carries; '': none. */
  readonly adopted: string;
  /** Of haproxy. */
  readonly version: string;
  /** The plan whose sites it carries; '': none yet. */
  readonly plan: string;
  /** Names the certificates that it has in force; changes with them. */
  readonly certificates: string;
  /** Ports that another program has. */
  readonly taken: readonly { readonly port: number; readonly by: string }[];
  /** Sites whose lines haproxy refuses. They answer 503. */
  readonly leftOut: readonly { readonly site: string; readonly reason: string }[];
  /** Pools of which no host passes the check, as '<service>/<port>'. */
  readonly empty: readonly string[];
  /** Hosts that have an instance and fail the check, with its last answer. */
  readonly down: readonly {
    readonly pool: string;
    readonly host: string;
    readonly answer: string;
  }[];
  /** Sites whose latest responses all had a 5xx status although their service passes the check. */
  readonly failing: readonly string[];
}

/** Null: as if it had not been said. */
export function readBalancerFact(value: unknown): BalancerFact | null {
  const said = fieldsOf(value);
  if (typeof said['state'] !== 'string') return null;
  const list = (name: string): readonly unknown[] =>
    Array.isArray(said[name]) ? (said[name] as unknown[]).slice(0, balancerListMax) : [];
  return {
    v: 1,
    state: wordOr(said['state'], ['off', 'installing', 'running', 'failed'], 'running'),
    reason: textOr(said['reason']),
    todo: textOr(said['todo']),
    adopted: textOr(said['adopted']),
    version: textOr(said['version']),
    plan: textOr(said['plan']),
    certificates: textOr(said['certificates']),
    taken: list('taken')
      .map(fieldsOf)
      .map(({ port, by }) => ({
        port: Number.isInteger(port) ? (port as number) : 0,
        by: textOr(by),
      })),
    leftOut: list('leftOut')
      .map(fieldsOf)
      .map(({ site, reason }) => ({ site: textOr(site), reason: textOr(reason) })),
    empty: list('empty').map((pool) => textOr(pool)),
    failing: list('failing').map((site) => textOr(site)),
    down: list('down')
      .map(fieldsOf)
      .map(({ pool, host, answer }) => ({
        pool: textOr(pool),
        host: textOr(host),
        answer: textOr(answer),
      })),
  };
}

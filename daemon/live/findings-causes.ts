/** Services that are not as desired, by what they lack: people are told of causes, so each service has one. */
import { isWaitingAsMeant } from '../operations/services/service-standing.ts';
import type { AlertRow } from '../operations/overview/overview-answers.ts';
import type { ExclusiveRow } from '../operations/leases/lease-answers.ts';
import type { ServiceStanding } from '../operations/services/service-standing.ts';
import { serviceAlertKind } from '../operations/services/service-troubles.ts';
import type { Situation } from '../operations/overview/situation.ts';
import { isServiceRight } from '../operations/services/work-state.ts';

export interface Troubled extends ServiceStanding {
  readonly name: string;
  /** Null: the service may run twice, and needs no lease. */
  readonly exclusive: ExclusiveRow | null;
  /** Null: no alert was raised yet, and the trouble may pass by itself. */
  readonly alert: AlertRow | null;
  /** Places in which an instance stays up. One that ends again and again does not count, even while it happens to run. */
  readonly lasting: number;
}

/**
 * The thing that a service lacks. `storage`: its original is gone. `host`, `engine`: a host, or the engine there, does not answer.
 * `lease`: no host holds it; named by its title. `voters`: there is no majority. `plan`: the service is in none yet. `service`: another
 * one must run first. `time`: nothing but time. `itself`: the fault is in the service.
 */
export interface Cause {
  readonly kind:
    | 'storage'
    | 'host'
    | 'engine'
    | 'lease'
    | 'voters'
    | 'plan'
    | 'service'
    | 'time'
    | 'itself';
  /** Empty for kinds of which there is only one, such as `voters`. */
  readonly name: string;
}

export class Causes {
  readonly #groups = new Map<string, Cause & { readonly services: Troubled[] }>();

  constructor(seen: Situation) {
    const exclusive = new Map(seen.exclusive.map((row) => [row.service, row]));
    const alerts = new Map(seen.alerts.map((row) => [row.id, row]));
    const lasting = lastingIn(seen);
    const dead = new Set(seen.hosts.flatMap(({ name, state }) => (state === 'dead' ? name : [])));
    const found = new Map<string, { readonly service: Troubled; readonly cause: Cause }>();
    for (const standing of seen.services) {
      const { name } = standing.row;
      const held = exclusive.get(name) ?? null;
      if (isServiceRight(standing.row) && held?.holder !== null) continue;
      const alert = alerts.get(`${serviceAlertKind}:${name}`) ?? null;
      const own = { name, exclusive: held, alert, lasting: lasting.get(name)?.size ?? 0 };
      const troubled: Troubled = { ...standing, ...own };
      found.set(name, { service: troubled, cause: causeOf(troubled, seen, dead) });
    }
    const { services } = seen.world.node.envView();
    const waitsFor = (name: string): readonly string[] =>
      Object.keys(services.get(name)?.waitFor ?? {});
    const isBroken = (name: string): boolean => found.get(name)?.cause.kind === 'itself';
    for (const { service: troubled, cause: own } of found.values()) {
      const { name, row } = troubled;
      const mayWait = own.kind === 'time' && row.condition === 'starting' && row.running === 0;
      const waited = mayWait ? awaited(name, waitsFor).find(isBroken) : undefined;
      const cause: Cause = waited === undefined ? own : { kind: 'service', name: waited };
      const key = `${cause.kind} ${cause.name}`;
      const group = this.#groups.get(key);
      if (group === undefined) this.#groups.set(key, { ...cause, services: [troubled] });
      else group.services.push(troubled);
    }
  }

  /** By name of the cause. */
  all(kind: Cause['kind']): ReadonlyMap<string, readonly Troubled[]> {
    const own = [...this.#groups.values()].filter((group) => group.kind === kind);
    return new Map(own.map(({ name, services }) => [name, services]));
  }

  of(kind: Cause['kind'], name = ''): readonly Troubled[] {
    return this.#groups.get(`${kind} ${name}`)?.services ?? [];
  }
}

/** Services that this one waits for, directly or through others. */
function awaited(name: string, waitsFor: (name: string) => readonly string[]): readonly string[] {
  const all = new Set([name]);
  for (const one of all) for (const next of waitsFor(one)) all.add(next);
  return [...all].slice(1);
}

/** By service, the slots in which an instance stays up. */
function lastingIn({ instances }: Situation): ReadonlyMap<string, ReadonlySet<string>> {
  const slots = new Map<string, Set<string>>();
  for (const { service, slot, state, condition } of instances) {
    if ((state !== 'running' && state !== 'done') || condition === 'failing') continue;
    const own = slots.get(service);
    if (own === undefined) slots.set(service, new Set([slot]));
    else own.add(slot);
  }
  return slots;
}

function causeOf(
  { name, row, judged, exclusive, alert, change }: Troubled,
  seen: Situation,
  dead: ReadonlySet<string>,
): Cause {
  if (seen.unplanned.has(name) && seen.planIsStale) return { kind: 'plan', name: '' };
  const isUnheld = exclusive?.holder === null;
  const { mode, hasQuorum } = seen.quorum;
  if (isUnheld && mode !== 'none' && !hasQuorum) return { kind: 'voters', name: '' };
  const storage = seen.world.view.services.get(name)?.follows;
  if (seen.lostOriginals.some((lost) => lost.storage === storage))
    return { kind: 'storage', name: storage ?? '' };
  const host = judged.awaits ?? (isUnheld ? seen.lost.get(name) : undefined);
  if (host !== undefined && dead.has(host)) return { kind: 'host', name: host };
  if (isUnheld) return { kind: 'lease', name: exclusive.lease };
  // When its engine does not answer, a host reports all of its work as unknown.
  if (row.condition === 'unknown' && judged.host !== null)
    return { kind: 'engine', name: judged.host };
  if (isWaitingAsMeant({ row, change })) return { kind: 'time', name: '' };
  // A service with an alert that is just being tried again is not mended yet.
  const isPassing = passing.has(row.condition) && (row.condition !== 'starting' || alert === null);
  return { kind: isPassing ? 'time' : 'itself', name: '' };
}

/** Conditions that pass by themselves, or are as desired. */
const passing: ReadonlySet<string> = new Set([
  'running',
  'done',
  'standby',
  'stopped',
  'stopping',
  'starting',
]);

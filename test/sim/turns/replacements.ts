/**
 * Changes without an outage, by what truly runs on all hosts: no more instances of a service are missing because of a change than may
 * be, none where the new one comes first (T1), and a version that nobody knows yet is tried in one place at a time (T2).
 */
import type { ObjectId } from '../../../crdt/ids.ts';
import type { CommittedPlan } from '../../../daemon/node-api.ts';
import type { TrueInstance } from '../sim-engine.ts';

export interface ReplacementLaw {
  readonly name: string;
  readonly maxUnavailable: number;
  readonly isNewFirst: boolean;
  /** So long a version must serve until it is known to be good. */
  readonly watchMs: number;
}

type KnownPlan = Pick<CommittedPlan, 'inputs' | 'plan'>;

interface Found extends TrueInstance {
  readonly host: number;
}

/** Clocks of hosts run a little fast. */
const clockShare = 0.9;

export class ReplacementChecker {
  readonly #lawOf: (service: ObjectId) => ReplacementLaw | undefined;
  /** By service and revision: since when it has served somewhere without a break. */
  readonly #servesSinceMs = new Map<string, number>();
  readonly #plans: () => readonly KnownPlan[];
  readonly #proven = new Map<ObjectId, Set<string>>();
  /** Revisions that began where nobody knew of another one to begin with. */
  readonly #excused = new Set<string>();
  /** Tries in a slot that the plan of some host did not have: that host may have given turns, and could not count it. */
  readonly #uncounted = new Set<string>();
  looks = 0;
  /** Most that were missing at a time, by service. */
  readonly missingMost = new Map<string, number>();

  /** `plans`: those in force on each host, or when its daemon ended. */
  constructor(
    lawOf: (service: ObjectId) => ReplacementLaw | undefined,
    plans: () => readonly KnownPlan[],
  ) {
    this.#lawOf = lawOf;
    this.#plans = plans;
  }

  /** After every change of anything that runs. Throws a breach. */
  check(nowMs: number, hosts: readonly (readonly TrueInstance[])[]): void {
    this.looks++;
    const services = new Map<ObjectId, Found[]>();
    for (const [host, instances] of hosts.entries())
      for (const instance of instances) {
        const known = services.get(instance.serviceId) ?? [];
        services.set(instance.serviceId, [...known, { ...instance, host }]);
      }
    for (const [service, instances] of services) {
      const law = this.#lawOf(service);
      if (law === undefined) continue;
      this.#noteProven(service, instances, nowMs, law);
      this.#checkMissing(law, instances);
      this.#checkTried(law, instances, this.#proven.get(service) ?? new Set());
    }
  }

  #checkMissing(law: ReplacementLaw, instances: readonly Found[]): void {
    const served = new Set(instances.flatMap((one) => (one.isServing ? one.slot : [])));
    const missing = new Set(
      instances.flatMap((one) => (one.isMissing && !served.has(one.slot) ? one.slot : [])),
    );
    if (missing.size > 0)
      for (const slot of missing) if (!this.#isPlaced(instances[0], slot)) missing.delete(slot);
    this.missingMost.set(law.name, Math.max(this.missingMost.get(law.name) ?? 0, missing.size));
    const most = law.isNewFirst ? 0 : law.maxUnavailable;
    if (missing.size <= most) return;
    const which = [...missing].join(', ');
    throw new Error(`T1: ${law.name} misses ${which} because of a change; at most ${most} may be`);
  }

  #checkTried(law: ReplacementLaw, instances: readonly Found[], proven: ReadonlySet<string>): void {
    // The first version of a service begins everywhere.
    if (proven.size === 0) return;
    const tried = new Map<string, Set<string>>();
    if (instances.every(({ revision, running }) => proven.has(revision) && running.length < 2))
      return;
    this.#excuse(instances);
    for (const one of instances) {
      const { instance, running } = one;
      const unknown = [one, ...running].filter(({ revision }) => !proven.has(revision));
      if (unknown.length > 0 && !this.#isPlaced(one, one.slot))
        for (const { revision } of unknown) this.#uncounted.add(`${instance} ${revision}`);
      for (const { revision } of running)
        if (
          !proven.has(revision) &&
          !this.#excused.has(revision) &&
          !this.#uncounted.has(`${instance} ${revision}`)
        )
          tried.set(revision, (tried.get(revision) ?? new Set()).add(instance));
    }
    for (const [revision, where] of tried)
      if (where.size > 1)
        throw new Error(
          `T2: nobody knows ${law.name} ${revision}, and it runs as ${[...where].join(', ')}`,
        );
  }

  /** Does every host know that the service has this slot? */
  #isPlaced(of: TrueInstance | undefined, slot: string): boolean {
    return this.#plans().every(({ plan }) =>
      plan.placements.some((one) => one.service === of?.serviceId && one.slot === slot),
    );
  }

  #excuse(instances: readonly TrueInstance[]): void {
    const service = instances[0]?.serviceId;
    const isFormerKnown = this.#plans().every(({ inputs }) =>
      inputs.changes?.some((change) => change.service === service),
    );
    if (isFormerKnown) return;
    for (const { revision, running } of instances)
      for (const one of [revision, ...running.map((other) => other.revision)])
        this.#excused.add(one);
  }

  #noteProven(
    service: ObjectId,
    instances: readonly Found[],
    nowMs: number,
    { watchMs }: ReplacementLaw,
  ): void {
    const known = this.#proven.get(service);
    const well = new Set(
      instances.flatMap(({ instance, host, running }) =>
        running.flatMap(({ revision, isWell }) =>
          isWell && known?.has(revision) !== true
            ? `${service} ${revision} ${instance} ${host}`
            : [],
        ),
      ),
    );
    for (const [key, sinceMs] of this.#servesSinceMs) {
      if (!key.startsWith(service)) continue;
      if (nowMs - sinceMs >= watchMs * clockShare) {
        const all = this.#proven.get(service) ?? new Set();
        this.#proven.set(service, all.add(key.split(' ')[1] ?? ''));
      }
      if (!well.has(key)) this.#servesSinceMs.delete(key);
    }
    for (const key of well) if (!this.#servesSinceMs.has(key)) this.#servesSinceMs.set(key, nowMs);
  }
}

/**
 * Checks rollouts against the containers that actually run on all hosts. T1: a rollout never makes more instances
 * unavailable than allowed, and none at all with start-first. T2: an unproven version is tried in only one slot at a
 * time.
 */
import type { ObjectId } from '../../../crdt/ids.ts';
import type { CommittedPlan } from '../../../daemon/node-api.ts';
import type { ActualInstance } from '../sim-engine.ts';

export interface ReplacementPolicy {
  readonly name: string;
  readonly maxUnavailable: number;
  readonly isNewFirst: boolean;
  /** How long a version must be ready before it counts as proven. */
  readonly watchMs: number;
}

type KnownPlan = Pick<CommittedPlan, 'inputs' | 'plan'>;

interface Found extends ActualInstance {
  readonly host: number;
}

/** Allows for host clocks that run slightly fast. */
const clockShare = 0.9;

export class ReplacementChecker {
  readonly #lawOf: (service: ObjectId) => ReplacementPolicy | undefined;
  /** For each service and revision, since when an instance has been ready without interruption. */
  readonly #servesSinceMs = new Map<string, number>();
  readonly #plans: () => readonly KnownPlan[];
  readonly #proven = new Map<ObjectId, Set<string>>();
  /** Revisions that are exempt from invariant T2 because they started while some host knew of no previous revision. */
  readonly #excused = new Set<string>();
  /**
   * Attempts in a slot that was missing from some host's plan. That host may have coordinated the rollout without being
   * able to count them.
   */
  readonly #uncounted = new Set<string>();
  looks = 0;
  /** For each service, the largest number of instances that were unavailable at once. */
  readonly missingMost = new Map<string, number>();

  /** `plans` returns each host's active plan, or its last plan if its daemon is down. */
  constructor(
    lawOf: (service: ObjectId) => ReplacementPolicy | undefined,
    plans: () => readonly KnownPlan[],
  ) {
    this.#lawOf = lawOf;
    this.#plans = plans;
  }

  /** Checks the rollout invariants and throws on a violation. Call it after every container change. */
  check(nowMs: number, hosts: readonly (readonly ActualInstance[])[]): void {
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

  #checkMissing(law: ReplacementPolicy, instances: readonly Found[]): void {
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
    throw new Error(
      `T1: ${law.name} is missing ${which} because of a rollout; the limit is ${most}`,
    );
  }

  #checkTried(
    law: ReplacementPolicy,
    instances: readonly Found[],
    proven: ReadonlySet<string>,
  ): void {
    // The first version of a service starts in all slots at once.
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
          `T2: unproven revision ${law.name} ${revision} is running as ${[...where].join(', ')}`,
        );
  }

  /** Whether every host's plan contains this slot of the service. */
  #isPlaced(of: ActualInstance | undefined, slot: string): boolean {
    return this.#plans().every(({ plan }) =>
      plan.placements.some((one) => one.service === of?.serviceId && one.slot === slot),
    );
  }

  #excuse(instances: readonly ActualInstance[]): void {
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
    { watchMs }: ReplacementPolicy,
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

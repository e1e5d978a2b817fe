/**
 * Determines the target spec of each service in a plan and, during a rollout, the spec being replaced. All functions in
 * this module are pure.
 */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { Service, ImageEntry } from '../../../crdt/objects.ts';
import type { PlanInputs, ServiceChange } from '../../../crdt/plan.ts';
import { withContainerSettingsOf, revisionOf } from './revisions.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

export interface VersionedSpec {
  readonly service: Service;
  /** The image that the cluster stores for the service, or null if it stores none. */
  readonly image: ImageEntry | null;
  readonly revision: string;
  /** Whether this is the spec from before the service's last rollout. */
  readonly isFormer: boolean;
}

export interface Goal {
  readonly wanted: VersionedSpec;
  /**
   * The spec that is being replaced. An instance keeps it until its turn in the rollout, or if the new spec failed on
   * its host. Null if no rollout is in progress.
   */
  readonly other: VersionedSpec | null;
  readonly change: ServiceChange | null;
}

export class Goals {
  readonly #inputs: PlanInputs;
  readonly #sha256: (bytes: Uint8Array) => Uint8Array;
  readonly #services: ReadonlyMap<ObjectId, Service>;
  readonly #changes: ReadonlyMap<ObjectId, ServiceChange>;
  readonly #known = new Map<ObjectId, Goal | null>();

  constructor(inputs: PlanInputs, sha256: (bytes: Uint8Array) => Uint8Array) {
    this.#inputs = inputs;
    this.#sha256 = sha256;
    this.#services = new Map(inputs.services.map((service) => [service.id, service]));
    this.#changes = new Map((inputs.changes ?? []).map((change) => [change.service, change]));
  }

  *open(): Generator<Goal> {
    for (const change of this.#changes.values()) {
      const goal = change.isDone === true ? null : this.of(change.service);
      if (goal !== null) yield goal;
    }
  }

  /**
   * Returns a service's target spec and, during a rollout, the spec being replaced. Returns null if the service is not
   * in the plan.
   */
  of(id: ObjectId): Goal | null {
    const known = this.#known.get(id);
    if (known !== undefined) return known;
    const service = this.#services.get(id);
    const goal = service === undefined ? null : this.#make(service);
    this.#known.set(id, goal);
    return goal;
  }

  #make(service: Service): Goal {
    const change = this.#changes.get(service.id) ?? null;
    const now = this.#describe(service, imageOf(service, this.#inputs.images) ?? null, false);
    if (change === null || change.isFirst === true || !isReplaceable(service, change.former))
      return { wanted: now, other: null, change };
    const former = this.#describe(
      withContainerSettingsOf(change.former, service),
      change.formerImage,
      true,
    );
    const [wanted, other] = change.isBack === true ? [former, now] : [now, former];
    return { wanted, other: change.isDone === true ? null : other, change };
  }

  #describe(service: Service, image: ImageEntry | null, isFormer: boolean): VersionedSpec {
    return { service, image, isFormer, revision: revisionOf(service, image, this.#sha256) };
  }
}

/**
 * Whether a service's previous spec can still be run. It cannot if the service has since become or stopped being
 * exclusive, or now uses different storage.
 */
function isReplaceable(now: Service, former: Service): boolean {
  return now.isExclusive === former.isExclusive && now.follows === former.follows;
}

/**
 * Whether the target revision failed on this instance during the current rollout. Failures in earlier attempts are
 * ignored.
 */
export function hasRejectedTarget(
  { refused }: Pick<InstanceFact, 'refused'>,
  { wanted, change }: Pick<Goal, 'change'> & { readonly wanted: Pick<VersionedSpec, 'revision'> },
): boolean {
  if (refused?.revision !== wanted.revision) return false;
  return refused.change === undefined || refused.change === change?.number;
}

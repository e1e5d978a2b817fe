/**
 * Tracks this host's involvement in leases: which it may hold, which standby instances and storage it prepares, and
 * where each lease is held.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import type { DesiredView } from '../../../plugins/api.ts';
import type { LeaseName } from '../../lease/model.ts';
import type { CommittedPlan } from '../../node-api.ts';
import { committedInputs, emptyDynamics, leaseSubjects, type LeaseSubject } from './leases.ts';
import { mayHold, mightHold } from './candidates.ts';
import { eligibilityOf } from '../placement/eligibility.ts';
import { holderOf } from './holders.ts';
import type { HostReports } from '../host-reports.ts';
import type { PlanningOptions } from '../planning-options.ts';

interface Involvement {
  /** The leases that this host holds or may hold. Their services are prepared here but run only on the holder. */
  readonly subjects: readonly LeaseSubject[];
  /**
   * The exclusive storage that this host holds or may hold later. The host keeps its replica of such storage even while
   * it is drained.
   */
  readonly storage: ReadonlySet<ObjectId>;
}

/**
 * The cached list of leases that involve this host, with the inputs it was computed from. It is requested on every
 * state change but rarely differs.
 */
interface KnownInvolvement extends Involvement {
  readonly inputs: PlanInputs;
  /** A cache key built from the current lease holders. */
  readonly key: string;
}

export class LeaseInvolvement {
  readonly #options: PlanningOptions;
  readonly #hosts: HostReports;
  #sources: readonly unknown[] = [];
  #inputsKey = '';
  #inputs: PlanInputs | null = null;
  #involvement: KnownInvolvement | null = null;

  constructor(options: PlanningOptions, hosts: HostReports) {
    this.#options = options;
    this.#hosts = hosts;
  }

  /**
   * Returns the committed plan's inputs, updated with current host liveness, for choosing lease candidates. The same
   * object is returned until the plan or liveness changes.
   */
  inputs(): PlanInputs | null {
    const committed = this.#options.committed();
    if (committed === null) return null;
    const members = this.#hosts.members();
    if (this.#sources[0] === committed && this.#sources[1] === members) return this.#inputs;
    this.#sources = [committed, members];
    const ids = members
      .filter(({ id, liveness }) => id === this.#options.self || liveness !== 'dead')
      .map(({ id }) => id);
    const key = `${committed.pointerHash} ${ids.join(' ')}`;
    if (key !== this.#inputsKey || this.#inputs === null) {
      this.#inputsKey = key;
      const alive = new Set(ids);
      const hosts = committed.inputs.hosts.map((host) => ({
        ...host,
        isAlive: alive.has(host.id),
      }));
      this.#inputs = committedInputs({ ...committed.inputs, hosts }, committed.plan.placements);
    }
    return this.#inputs;
  }

  /** Returns a lookup of the host that holds each lease; see `holders.ts`. */
  holderOf(): (lease: LeaseName) => HostId | undefined {
    const { leases, self } = this.#options;
    const known = { self, held: leases.held(), holders: leases.holders() };
    return (lease) => holderOf(lease, known)?.host;
  }

  #involved(): Involvement {
    const inputs = this.inputs();
    if (inputs === null) return { subjects: [], storage: new Set() };
    const { self, leases } = this.#options;
    const held = leases.held();
    const holders = leases.holders();
    const places = [...holders].map(([lease, { host }]) => `${lease} ${host}`);
    const key = [...places, ...held.keys()].toSorted(compareText).join();
    if (this.#involvement?.inputs === inputs && this.#involvement.key === key)
      return this.#involvement;
    const holderOf = this.holderOf();
    const all = [...leaseSubjects(inputs).values()];
    const subjects = all.filter((subject) => {
      if (held.has(subject.lease)) return true;
      const lastHolder = holderOf(subject.lease) ?? null;
      if (lastHolder === self && subject.storage?.driver === 'sync') return true;
      // Pass the actual lease holders, so that port conflicts are checked where services really run, which may differ
      // from the plan.
      return mayHold(subject, inputs, { ...emptyDynamics, lastHolder, holders }, self);
    });
    const later = all.filter((one) => one.storage !== null && mightHold(one, inputs, self));
    const storage = new Set([...subjects, ...later].flatMap((one) => one.storage?.id ?? []));
    this.#involvement = { inputs, key, subjects, storage };
    return this.#involvement;
  }

  /**
   * Returns this host's instances of exclusive services, most of which are on standby. Instances that the plan could
   * not place are not prepared on any host.
   */
  standby(committed: CommittedPlan): readonly Placement[] {
    const services = new Set(
      this.#involved().subjects.flatMap((subject) => subject.services.map(({ id }) => id)),
    );
    return committed.plan.placements
      .filter(({ service }) => services.has(service))
      .map((placement) => ({ ...placement, host: this.#options.self }));
  }

  /**
   * Returns the storage that this host must prepare: exclusive storage that may be active here now or later, and
   * non-exclusive storage of the host's roles.
   */
  storage(committed: CommittedPlan): readonly Storage[] {
    const own = committed.inputs.hosts.find(({ id }) => id === this.#options.self);
    const mayCarry = eligibilityOf(committed.inputs.roles, committed.inputs.images);
    const { storage: exclusive } = this.#involved();
    return (committed.inputs.storage ?? []).filter((storage) =>
      storage.isExclusive ? exclusive.has(storage.id) : own !== undefined && mayCarry(storage, own),
    );
  }

  /**
   * Removes from this host's desired state the storage leases that it is not ready to acquire. It is ready if the
   * services that use the storage are prepared here, or if there are none.
   */
  withReadyLeases(view: DesiredView): DesiredView {
    if (view.storage === undefined) return view;
    const alone = this.#involved().subjects.filter(({ services }) => services.length === 0);
    const ready = new Set([
      ...alone.map(({ lease }) => lease),
      ...view.instances.flatMap(({ exclusive }) => exclusive?.lease ?? []),
    ]);
    const storage = view.storage.map((one) =>
      one.lease === null || ready.has(one.lease) ? one : { ...one, lease: null },
    );
    return { ...view, storage };
  }
}

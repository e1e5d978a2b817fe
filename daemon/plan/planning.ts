/**
 * Coordinates planning on one node: calls the pure planning functions whenever something changes and stores their
 * decisions. See `host-reports.ts` for what hosts report, `lease-involvement.ts` for leases, and `automatic-planning.ts` for
 * plans that are committed without an operator.
 */
import { isolationOf } from '../../crdt/projects/isolation.ts';
import { compareText } from '../../crdt/codec.ts';
import { decidedOf, isSamePlacements, type DecidedInputs } from '../../crdt/decided.ts';
import { storageTopic } from '../../crdt/facts/storage-fact.ts';
import { firstLevel, soleVoterLevel } from '../../crdt/levels.ts';
import { type EnvView, type HostView, isOnline } from '../../crdt/model.ts';
import type { Placement, Plan, PlanInputs } from '../../crdt/plan.ts';
import type { DesiredView } from '../../plugins/api.ts';
import type { CommittedPlan } from '../node-api.ts';
import { AutomaticPlanning } from './automatic-planning.ts';
import { migrationWarning } from './rollout/migrations.ts';
import { rolloutsAfter, changesLevel } from './rollout/rollout-records.ts';
import { heldOver, placementsThatFit } from './moves/capacity-wait.ts';
import { hostBoundPlacements, filesInVolumes, placementsByData } from './data/data-placements.ts';
import { Departures, type Departing } from './moves/departures.ts';
import { eligibilityOf } from './placement/eligibility.ts';
import { Failover } from './failover/failover.ts';
import { slotKey } from './failover/failover-input.ts';
import { placementsInWindow } from './moves/deferred-moves.ts';
import { HostReports } from './host-reports.ts';
import type { RenderContext } from './plan-hooks.ts';
import { decidedInputs } from './inputs.ts';
import { VolumeData } from './data/volume-data.ts';
import { LeaseInvolvement } from './leases/lease-involvement.ts';
import { exclusiveServices, leaseNameOfService } from './leases/leases.ts';
import { plan } from './plan.ts';
import type { PlanningOptions } from './planning-options.ts';
import { emptyView, renderView } from './render/render.ts';
import { jobsEndedElsewhere, instancesOn } from './reported.ts';
import { Rollouts, type RolloutResults } from './rollout/rollouts.ts';
import { isHostLocal } from './data/storage-files.ts';
import { soleVoterOf } from './leases/sole-voter.ts';
import { renderPlugins } from './render-plugins.ts';
import { desiredTunnel, hostPaths } from './host-paths.ts';
import { withHostAddresses } from './files/member-lists.ts';
import { memoized } from '../../crdt/memoized.ts';
import { planReplicaHosts } from './replicas/replica-planning.ts';
import { CopyTimers } from './replicas/replica-upkeep.ts';
import { replicaHostsLevel } from '../../crdt/replica-hosts.ts';

const hasWindows = memoized((services: PlanInputs['services']) =>
  services.some(({ window }) => window !== undefined),
);

export class Planning {
  readonly #options: PlanningOptions;
  readonly #failover: Failover;
  readonly #automatic: AutomaticPlanning;
  readonly hosts: HostReports;
  readonly leases: LeaseInvolvement;
  /** Tracks data that instances have written to volumes outside any storage. */
  readonly kept: VolumeData;
  readonly #rolling: Rollouts;
  readonly #watcher: Rollouts;
  #placements: readonly Placement[] = [];
  /**
   * The placements on all hosts as of the last evaluation, from which this host's own were derived. The committed plan
   * can be newer, and combining data from both could stop an instance by mistake.
   */
  #evaluatedPlaces: readonly Placement[] | null = null;
  #failoverDueMs = Number.POSITIVE_INFINITY;
  readonly #copyTimers: CopyTimers;
  readonly #departures = new Departures();
  #wasTimeDependent = true;
  /** How often each pass has run, for metrics and tests. */
  readonly counts = { evaluations: 0, renders: 0 };

  /**
   * When planning a hypothetical state, pass the daemon's real rollout tracker as `watcher`. A new tracker has observed
   * no instances and would consider every rollout unfinished.
   */
  constructor(options: PlanningOptions, watcher?: Rollouts) {
    this.#options = options;
    this.hosts = new HostReports(options);
    this.leases = new LeaseInvolvement(options, this.hosts);
    this.#failover = new Failover(options.config);
    this.#rolling = new Rollouts(options, this.hosts);
    this.#watcher = watcher ?? this.#rolling;
    this.#automatic = new AutomaticPlanning(options, this);
    this.#copyTimers = options.copyTimers ?? new CopyTimers();
    this.kept = options.kept ?? new VolumeData(options.dataFile);
  }

  nextDeadlineMs(): number {
    return Math.min(this.#failoverDueMs, this.#automatic.dueMs, this.#rolling.dueMs);
  }

  /** Whether `evaluate` may have a new result although nothing has changed. */
  isDue(nowMs: number): boolean {
    // The result of the gateway's ping must be ready when the other host falls silent.
    if (this.hosts.members().length === 2 && this.#options.committed() !== null)
      this.#options.hasGateway();
    return this.#wasTimeDependent || this.#isTimeDependent() || nowMs >= this.nextDeadlineMs();
  }

  /** Rejected plans, silent hosts and maintenance windows have effects without an event or a deadline. */
  #isTimeDependent(): boolean {
    const members = this.hosts.members();
    const services = this.#options.committed()?.inputs.services;
    return (
      this.#options.isOut() ||
      this.#options.isRefusing() ||
      this.#options.isMergePending() ||
      this.#options.isBehind() ||
      members.some(({ liveness }) => liveness !== 'alive') ||
      (members.length > 1 && !this.#options.hasLivePeer()) ||
      this.#options.envView().window !== undefined ||
      (services !== undefined && hasWindows(services))
    );
  }

  /** Reevaluates the plan, failover and rollouts. Returns true if what this host must run has changed. */
  evaluate(nowMs: number): boolean {
    this.counts.evaluations++;
    this.#wasTimeDependent = this.#isTimeDependent();
    return this.hosts.during(() => this.#evaluate(nowMs));
  }

  #evaluate(nowMs: number): boolean {
    if (this.#options.isOut()) return this.#stopAll();
    const committed = this.#options.committed();
    this.kept.look(this.hosts.members(), this.#options.facts());
    this.#copyTimers.note(this.hosts.members(), nowMs);
    this.#automatic.evaluate(committed, nowMs);
    if (committed === null) return false;
    this.#evaluatedPlaces = this.#placesOf(committed);
    const outcome = this.#failover.evaluate({
      nowMs,
      self: this.#options.self,
      placements: this.#evaluatedPlaces,
      exclusive: exclusiveServices(committed.inputs),
      isBound: hostBoundPlacements(committed.inputs, this.kept),
      services: new Map(committed.inputs.services.map((service) => [service.id, service])),
      images: committed.inputs.images,
      hosts: this.hosts.forFailover(),
      seen: this.hosts.seen(),
      isEligible: eligibilityOf(committed.inputs.roles, committed.inputs.images),
      hasLivePeer: this.#options.hasLivePeer(),
      // Asking keeps a ping running every second.
      hasGateway: this.hosts.members().length === 2 && this.#options.hasGateway(),
      probeMachine: this.#options.probeMachine,
      isManual: this.#options.envView().failover === 'manual',
    });
    this.#failoverDueMs = outcome.nextDeadlineMs;
    for (const event of outcome.events) this.#options.emit(event);
    const own = [...outcome.own, ...this.leases.standby(committed)];
    const isSame = isSamePlacements(this.#placements, own);
    this.#placements = own;
    const look = { nowMs, committed, places: () => this.effective() };
    const hasTurned = this.#rolling.evaluate(look);
    this.#commitRolloutResults(committed, this.#rolling.turned(look));
    return !isSame || hasTurned;
  }

  /**
   * Commits a plan that records which rollouts have completed or been rolled back. The status that hosts publish also
   * shows this, but would be lost in a power failure.
   */
  #commitRolloutResults({ inputs }: CommittedPlan, turned: RolloutResults): void {
    if (turned.size === 0) return;
    const changes = (inputs.changes ?? []).map((change) => ({
      ...change,
      ...turned.get(change.service),
    }));
    for (const change of changes) {
      const service = inputs.services.find(({ id }) => id === change.service);
      if (service === undefined || turned.get(service.id)?.isBack !== true) continue;
      const facts = this.#options.factsOf?.(storageTopic).map(({ value }) => value) ?? [];
      const warning = migrationWarning(service, change, inputs, facts);
      this.#options.emit({
        kind: 'change.back',
        severity: 'warn',
        text: `rolling back ${service.name} to its previous version because the new version did not become ready${warning === null ? '' : `; ${warning}`}`,
      });
    }
    const next = { ...this.inputs(decidedOf(inputs)), changes };
    const planEpoch = this.#options.leases.plannerLease() ?? 0;
    this.#options.commit({ inputs: next, plan: this.compute(next), planEpoch });
  }

  #placesOf(
    committed: CommittedPlan,
    places = this.#placesWithData(committed),
  ): readonly Placement[] {
    const time = this.#options.wallTime?.();
    if (time === undefined) return places;
    const { inputs } = committed;
    const view = this.#options.envView();
    return placementsInWindow(places, { inputs, view, time, seen: () => this.hosts.seen() });
  }

  #placesWithData(committed: CommittedPlan): readonly Placement[] {
    if (this.kept.isEmpty) return committed.plan.placements;
    const seen = this.hosts.seen();
    return placementsByData(committed, this.kept, {
      hosts: () => this.hosts.forPlan(),
      runs: ({ service, slot }, host) =>
        seen.get(slotKey(service, slot))?.some((one) => one.host === host) === true,
    });
  }

  #stopAll(): boolean {
    this.#failoverDueMs = this.#automatic.dueMs = Number.POSITIVE_INFINITY;
    const had = this.#placements.length > 0;
    this.#placements = [];
    return had;
  }

  /** Returns the instances that still run on this host although the plan no longer places them here. */
  departing(nowMs: number): Departing {
    const committed = this.#options.committed();
    if (committed === null) return { keep: [], leaving: [] };
    const { self } = this.#options;
    return this.#departures.look({
      nowMs,
      self,
      inputs: committed.inputs,
      places: this.#evaluatedPlaces ?? this.#placesOf(committed),
      mine: instancesOn(this.hosts.instances(), self),
      own: this.#placements,
      seen: this.hosts.seen(),
    });
  }

  /** Returns the placements that this host must run. */
  own(): readonly Placement[] {
    return this.#placements;
  }

  /**
   * Returns the committed placements, adjusted to where instances really run as far as this host knows: instances of
   * dead hosts are listed on the hosts that took them over, and exclusive services on their lease holder.
   */
  effective(): readonly Placement[] {
    const online = this.hosts.members().filter(isOnline);
    const live = new Set([this.#options.self, ...online.map(({ id }) => id)]);
    const seen = this.hosts.seen();
    const committed = this.#options.committed();
    if (committed === null) return [];
    const holderOf = this.leases.holderOf();
    return this.#placesOf(committed).map((placement) => {
      const lease = leaseNameOfService(placement.service, committed.inputs);
      const holder = lease === null ? undefined : holderOf(lease);
      if (holder !== undefined) return { ...placement, host: holder };
      if (lease !== null || live.has(placement.host)) return placement;
      const elsewhere = seen.get(slotKey(placement.service, placement.slot))?.[0];
      return elsewhere === undefined ? placement : { ...placement, host: elsewhere.host };
    });
  }

  /** Builds plan inputs from the current desired state and hosts, with the committed placements as the starting point. */
  inputs(decided = this.desired()): PlanInputs {
    return this.#withReplicaHosts(this.#withFiles({ ...decided, ...this.#observedInputs() }));
  }

  #withReplicaHosts(inputs: PlanInputs): PlanInputs {
    const isSupported = (this.#options.envView().needs ?? firstLevel) >= replicaHostsLevel;
    const reports = isSupported ? this.#options.replicaReports?.(this.hosts.members()) : undefined;
    if (reports === undefined) return inputs;
    const replicaHosts = planReplicaHosts({
      inputs,
      committed: this.#options.committed()?.inputs,
      reports,
      isLost: (host) => this.#copyTimers.isLost(host, this.#options.envView().standbyTimeoutMs),
      isMoveAbandoned: (...move) => this.#copyTimers.isMoveAbandoned(...move),
      compute: (some) => this.compute(some),
    });
    return Object.keys(replicaHosts).length === 0 ? inputs : { ...inputs, replicaHosts };
  }

  /** Builds hypothetical plan inputs for the given desired state and members; see `HypotheticalCluster`. */
  inputsOf(view: EnvView, members: readonly HostView[], keepsConfiguration = false): PlanInputs {
    const active = keepsConfiguration ? this.#options.committed() : null;
    const decided = active === null ? undefined : decidedOf(active.inputs);
    const kept = this.kept.among(members);
    const supposed = {
      envView: () => view,
      hosts: () => members,
      kept,
      copyTimers: this.#copyTimers,
    };
    return new Planning({ ...this.#options, ...supposed }, this.#rolling).inputs(decided);
  }

  #withFiles(given: PlanInputs): PlanInputs {
    const inputs = withHostAddresses(
      this.hosts.withBusyPorts(given),
      this.#options.hosts(),
      this.#options.committed(),
    );
    const bound = (inputs.storage ?? []).filter(isHostLocal);
    const members = this.#options.hosts();
    const files = [
      ...(bound.length === 0 ? [] : this.#options.filesOf(bound, members)),
      ...(this.#options.isDataKnown?.(members) === false
        ? []
        : filesInVolumes(inputs.services, this.kept, () => this.effective())),
    ];
    if (bound.length === 0 && files.length === 0) return inputs;
    return { ...inputs, files: files.toSorted((a, b) => compareText(a.storage, b.storage)) };
  }

  /** Returns the observed part of the plan inputs: the current hosts and placements. */
  #observedInputs(): Omit<PlanInputs, keyof DecidedInputs> {
    const view = this.#options.envView();
    const hosts = this.hosts.forPlan();
    const present =
      (view.needs ?? firstLevel) < soleVoterLevel ? [] : (this.#options.leases.voters?.() ?? []);
    const voters =
      view.voters ?? (soleVoterOf({ hosts, voters: present }) === null ? null : present);
    const { counts = {}, services = [] } = this.#options.committed()?.inputs ?? {};
    const scaled = services.flatMap(({ id, scale }) =>
      scale && counts[id] ? [[id, counts[id]] as const] : [],
    );
    return {
      v: 1,
      env: this.#options.env(),
      hosts,
      ...(scaled.length > 0 && { counts: Object.fromEntries(scaled) }),
      previous: this.#options.committed()?.plan.placements ?? [],
      ...(voters === null ? {} : { voters }),
    };
  }

  desired(): DecidedInputs {
    const view = this.#options.envView();
    const activePlan = this.#options.committed();
    const { inputs: committed = null, pointer } = activePlan ?? {};
    const sha256 = (bytes: Uint8Array): Uint8Array => this.#options.crypto.sha256(bytes);
    const { changes: _before, ...decided } = decidedInputs(view, committed, sha256);
    if ((view.needs ?? firstLevel) < changesLevel) return decided;
    const changes = rolloutsAfter(decided, committed, {
      sha256,
      number: (pointer?.seq ?? 0) + 1,
      isComplete: (service) =>
        activePlan !== null &&
        this.#watcher.isComplete(service, {
          committed: activePlan,
          places: () => this.effective(),
        }),
      isMostlyUnhealthy: (service, revision) => this.hosts.isMostlyUnhealthy(service, revision),
      isComingUp: (service, revision) => this.hosts.isComingUp(service, revision),
      // Assume that the service is ready if it cannot be checked: containers from older releases report no revision,
      // and a daemon that just started has no reports yet.
      isServing: (service, revision) =>
        this.hosts.instancesOf(service).length === 0 ||
        [revision, ''].some((one) => this.hosts.isServing(service, one)),
    });
    return changes.length === 0 ? decided : { ...decided, changes };
  }

  compute(inputs: PlanInputs): Plan {
    return plan(inputs, (bytes) => this.#options.crypto.sha256(bytes));
  }

  /** Returns this host's placements, except those that must wait for capacity. */
  #startablePlacements(committed: CommittedPlan, { keep }: Departing): readonly Placement[] {
    const { self } = this.#options;
    const { inputs } = committed;
    const planned = this.#placesWithData(committed);
    const hasHeldOver = heldOver(self, planned, this.#placesOf(committed, planned)).length > 0;
    if (keep.length === 0 && !hasHeldOver) return this.#placements;
    const here = new Map(
      instancesOn(this.hosts.instances(), self).map((one) => [one.instance, one]),
    );
    const exclusive = exclusiveServices(inputs);
    return placementsThatFit(this.#placements, {
      inputs,
      host: inputs.hosts.find(({ id }) => id === self),
      hasHeldOver,
      leaving: keep.flatMap((name) => here.get(name)?.serviceId ?? []),
      runs: ({ service, serviceName, slot }) =>
        exclusive.has(service) || (here.get(`${serviceName}-${slot}`)?.containerId ?? '') !== '',
    });
  }

  /**
   * Returns this host's desired state, or null if no plan was ever committed, in which case Trellis must not change
   * anything on the host.
   */
  view(advertise: string, nowMs: number): DesiredView | null {
    this.counts.renders++;
    return this.hosts.during(() => this.#view(advertise, nowMs));
  }

  #view(advertise: string, nowMs: number): DesiredView | null {
    const committed = this.#options.committed();
    const { clusterId, self, crypto } = this.#options;
    const env = this.#options.env();
    if (this.#options.isOut()) return emptyView({ clusterId, env, self, advertise });
    const host = this.#options.hosts().find((one) => one.id === self);
    if (committed === null || host === undefined) return null;
    const departing = this.departing(nowMs);
    const live = this.hosts.live(this.#placesOf(committed));
    const view = renderView({
      clusterId,
      env,
      self: { id: self, name: host.name, meta: host.meta, advertise },
      placements: this.#startablePlacements(committed, departing),
      storage: this.leases.storage(committed),
      ...departing,
      level: this.#options.level,
      envLevel: this.#options.envView().needs,
      inputs: committed.inputs,
      planned: committed.plan.placements,
      members: this.#options.hosts(),
      addresses: this.#options.envView().addresses,
      hasOtherPorts: (this.#options.envView().encryption ?? 'off') !== 'off',
      isolation: isolationOf(committed.inputs, this.#options.envView()),
      live,
      reported: this.hosts.instances(),
      held: this.#options.leases.held(),
      holders: this.#options.leases.holders(),
      heldBackBy: this.hosts.heldBackBy(committed),
      changing: this.#rolling.changing(committed),
      ended: jobsEndedElsewhere(this.hosts.instances(), self),
      jobTurns: this.#options.leases.jobTurns?.(),
      leaseRoot: this.#options.leases.leaseRoot,
      reach: (other) => this.#options.reach(other),
      sha256: (bytes) => crypto.sha256(bytes),
    });
    const own = { ...this.leases.withReadyLeases(view), ...desiredTunnel(this.#options, host) };
    return this.#withPlugins({ self, view: own, committed, live });
  }

  #withPlugins(own: Pick<RenderContext, 'self' | 'view' | 'committed' | 'live'>): DesiredView {
    const context: Omit<RenderContext, 'listeners'> = {
      ...own,
      document: this.#options.envView(),
      hosts: this.#options.hosts(),
      pathTo: hostPaths(this.#options),
      facts: (topic) => this.#options.factsOf?.(topic) ?? [],
    };
    return renderPlugins(context, this.#options.pluginCalls);
  }
}

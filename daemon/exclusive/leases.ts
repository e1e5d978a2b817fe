/**
 * The daemon's side of this host's leases. It sends the desired state to the guard process whenever that state changes,
 * publishes the guard's status, and passes the results to planning and plugins. It exists while the host is a cluster
 * member.
 *
 * The guard makes all lease decisions and freezes workloads whose lease is lost. The daemon adds knowledge of the
 * cluster and manages containers. Each of the daemon's tasks has its own file in this folder; this file creates,
 * starts, stops and connects them.
 */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { HostView } from '../../crdt/model.ts';
import type { HostId, ObjectId, NodeId } from '../../crdt/ids.ts';
import type { DesiredJobRun, ReconcileOutcome } from '../../plugins/api.ts';
import type { ContainerRuntime } from '../../plugins/container-runtime.ts';
import type { ExclusiveControl } from '../../plugins/docker/exclusive/exclusive.ts';
import type { GuardNotice } from '../lease/guard-api.ts';
import { guardRunFiles, type GuardStart } from '../lease/guard-start.ts';
import type { Epoch, LeaseName } from '../lease/model.ts';
import type { LocalMember } from '../member/local-member.ts';
import { isImmediateDrain } from '../plan/moves/deferred-moves.ts';
import { holdersOf, isHeld } from '../plan/leases/holders.ts';
import { plannerLeaseOf, type Grants, type Holder } from '../plan/leases/leases.ts';
import type { PlanningLeases } from '../plan/leases/planning-leases.ts';
import type { Clock, KeyPair, Log, Random, Timer } from '../base/ports.ts';
import { GrantCache } from './grants.ts';
import { isGuardOfServiceManager, removeGates } from './guard-process.ts';
import { DesiredStateBuilder, areSettled, primariesOf } from './desired-state-builder.ts';
import { LeaseHolds } from './hold.ts';
import { ensureLeaseIdentity } from './identity.ts';
import { envHosts } from './input.ts';
import { JobScheduler } from './periodic-tasks.ts';
import { JobRunner } from './jobs/job-runner.ts';
import { exitGuard, giveUpLeases } from './leave.ts';
import { LeaseLink } from './link.ts';
import { MoveCommands } from './move-commands.ts';
import { LocalLeaseFact } from './local-fact.ts';
import { LeaseProbes, diskProgress } from './probes.ts';
import { StartWatch } from './start-failures.ts';
import { StorageEpochs } from './storage-epochs.ts';
import { LeaseWorkload, type DriverOf } from './workload.ts';
import { envMembers } from './members.ts';
import { InviteVoters } from '../trust/invite-uses.ts';
import { hostNames, withHostNames } from '../member/host-names.ts';
import { leaseFactsByOwner, leaseFactsOf, onlineLeaseFacts } from './reported-leases.ts';
import { rootVolumeFile } from '../base/paths.ts';
import { Timers } from '../../plugins/timers.ts';
import { writeFileDurablySync } from '../store/durable.ts';
import { FailoverOrder } from './failover-order.ts';

export interface GuardOptions {
  /** The guard's listen address, as 'ADDRESS:PORT'. Port 0 selects a free port. */
  readonly listen: string;
  /** Whether the daemon may start the guard. False if something else starts it or there is none. */
  readonly maySpawn: boolean;
}

export interface LeasesOptions {
  readonly member: LocalMember;
  readonly stateDir: string;
  readonly runDir: string;
  readonly hostKeys: KeyPair;
  readonly guard: GuardOptions;
  readonly version: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** The bounds of the debounce delay for refreshes. The delay grows with the time that a refresh takes. */
const refreshDelayMsMin = 20;
const refreshDelayMsMax = 500;
const refreshPauseFactor = 20;
/** It also grows with the hosts times the storages, because each refresh can make this host report to all others. */
const refreshPauseMsPerPair = 0.1;
/** The refresh interval for time-dependent state while any lease is held. */
const tickMs = 1_000;
/** The same while no lease moves or waits for anything. */
const settledTickMs = 5_000;

export class Leases implements PlanningLeases {
  readonly leaseRoot: string;
  readonly link: LeaseLink;
  readonly workload: LeaseWorkload;
  /** Runs daemon tasks that only one host may run at a time. */
  readonly holds: LeaseHolds;
  /** Schedules the daemon's internal periodic jobs. */
  readonly jobs: JobScheduler;
  /** Runs services that are defined as jobs. */
  readonly runner: JobRunner;
  readonly #options: LeasesOptions;
  readonly #start: GuardStart;
  readonly #probes: LeaseProbes;
  /**
   * Marks that the first set of voters has been created. The file is outside the guard process's directory, so that this
   * host does not create a second initial set if that directory is lost.
   */
  readonly #foundedFile: string;
  #isFounded: boolean;
  readonly #ownFact: LocalLeaseFact;
  readonly #starts: StartWatch;
  readonly #desiredState: DesiredStateBuilder;
  readonly #moves: MoveCommands;
  readonly #order: FailoverOrder;
  readonly #grantCache = new GrantCache();
  #requestReconcile: () => void = () => {};
  #runtime: ContainerRuntime | null = null;
  #refreshTimer: Timer | null = null;
  #refreshDelayMs = refreshDelayMsMin;
  #stopListening: () => void = () => {};
  #isStopped = false;
  #wasStartable = '';
  #settledUntilMs = 0;

  constructor(options: LeasesOptions) {
    const { member, stateDir, runDir, clock, log, guard, version } = options;
    const { node } = member;
    this.#options = options;
    this.leaseRoot = leaseRootOf(runDir);
    this.#start = {
      stateDir: join(stateDir, 'lease'),
      runDir: join(runDir, 'guard'),
      listen: guard.listen,
    };
    this.link = new LeaseLink({
      start: this.#start,
      maySpawn: guard.maySpawn,
      version,
      hostName: () => member.ownFact.hostName(),
      clock,
      log,
      facts: () => leaseFactsByOwner(node),
      onlineFacts: () => onlineLeaseFacts(node),
      onNotice: (notice) => this.#onNotice(notice),
    });
    const { link } = this;
    this.holds = new LeaseHolds({
      guard: link,
      clock,
      log,
      env: node.env,
      self: node.self.host,
      hostName: () => member.ownFact.hostName(),
      hosts: () => envHosts(node),
    });
    const { withLease } = this.holds;
    this.#agreeOnInvites();
    this.jobs = new JobScheduler({ node, withLease, clock, log });
    this.runner = this.#makeRunner();
    this.workload = new LeaseWorkload({
      self: options.member.node.self.host,
      clock,
      log,
      guard: link,
      gates: () => link.gates(),
      onGates: () => this.#gatesChanged(),
      onStop: (lease, purpose) => this.runner.endRuns(lease, this.#whyStopped(purpose)),
      requestReconcile: () => this.#requestReconcile(),
      later: (leases) => this.#desiredState.later(leases),
    });
    this.#probes = this.#makeProbes();
    this.#foundedFile = join(stateDir, 'lease-founded');
    this.#isFounded = existsSync(this.#foundedFile);
    this.#ownFact = new LocalLeaseFact({ member, link, clock });
    this.#starts = new StartWatch({ member, clock, log });
    this.#moves = new MoveCommands({ link, clock, log });
    this.#order = new FailoverOrder({ node, clock, refresh: () => this.#refresh() });
    this.#desiredState = new DesiredStateBuilder({
      member,
      clock,
      link,
      workload: this.workload,
      isFounded: () => this.#isFounded,
      starts: this.#starts,
      probes: this.#probes,
      storageEpochs: new StorageEpochs({
        node,
        dir: this.#start.stateDir,
        log,
        reportDamage: member.damaged.report,
      }),
      requestReconcile: () => this.#requestReconcile(),
    });
  }

  /**
   * Makes the voters agree on each use of an invitation, so that a single-use invitation admits only one host even if
   * joining hosts contact different members.
   */
  #agreeOnInvites(): void {
    const { member, clock, log } = this.#options;
    const voters = (): (NodeId | null)[] | null => {
      const status = this.link.status();
      if (status?.chosen == null || !status.hasQuorum) return null;
      return status.chosen.config.voters.map((host) => member.nodeOf(host));
    };
    const uses = new InviteVoters({
      withLease: this.holds.withLease,
      clock,
      log,
      env: member.node.env,
      self: member.node.self.node,
      net: member.network,
      roster: member.roster,
      voters,
      keep: (record) => member.keepMember(record),
    });
    uses.serve();
    member.admission.agreeThrough(uses);
  }

  #makeRunner(): JobRunner {
    const { member, stateDir, clock, log } = this.#options;
    return new JobRunner({
      node: member.node,
      withLease: this.holds.withLease,
      held: () => this.workload.startable(),
      isLeaving: (lease) => this.#moves.isLeaving(lease),
      runtime: () => this.#runtime,
      stateDir,
      reportDamage: member.damaged.report,
      clock,
      log,
    });
  }

  #makeProbes(): LeaseProbes {
    const { member, stateDir } = this.#options;
    return new LeaseProbes({
      ...this.#options,
      engine: () => member.ownFact.published?.engine ?? 'absent',
      isNeeded: () => this.workload.startable().size > 0,
      isDiskless: existsSync(rootVolumeFile),
      diskProgress: diskProgress(stateDir),
      onChange: () => this.refresh(),
    });
  }

  /**
   * Creates the guard's key and certificate if they are missing, and connects to the guard or starts it. Throws
   * DISK_FULL.
   */
  start(): void {
    const { member, hostKeys, random } = this.#options;
    const { clusterId, self } = member.node;
    ensureLeaseIdentity(this.#start.stateDir, { clusterId, host: self.host, hostKeys }, random);
    this.#desiredState.start();
    const unsubscribe = [
      new Timers(this.#options.clock).every(tickMs, () => this.#tick()),
      member.node.onChange((isOnlyReports) =>
        isOnlyReports ? this.#order.onProgress() : this.refresh(),
      ),
      () => this.#order.stop(),
      this.link.onChange(() => this.#onStatus()),
    ];
    this.#stopListening = () => unsubscribe.forEach((stop) => stop());
    this.link.start();
    this.#probes.start();
    this.jobs.start();
    this.runner.start();
  }

  /**
   * Connects the plugins once they are running, so that they are notified when a lease starts or stops allowing a
   * workload to run here.
   */
  attach(parts: {
    readonly control: ExclusiveControl | null;
    readonly storage: DriverOf | null;
    readonly runtime: ContainerRuntime | null;
    requestReconcile(): void;
  }): void {
    this.#runtime = parts.runtime;
    this.#requestReconcile = () => parts.requestReconcile();
    this.workload.attach(parts.control, parts.storage);
  }

  // ---- Lease information for the planner (PlanningLeases) ----

  held(): ReadonlyMap<LeaseName, Epoch> {
    return this.workload.startable();
  }

  holders(): ReadonlyMap<LeaseName, Holder> {
    return holdersOf(leaseFactsOf(this.#options.member.node));
  }

  grants(): Grants | null {
    return this.#grantCache.look(this.#options.member.node, this.voters());
  }

  voters(): readonly HostId[] {
    return this.link.status()?.chosen?.config.voters ?? [];
  }

  jobTurns(): ReadonlyMap<ObjectId, DesiredJobRun> {
    return this.runner.turns();
  }

  plannerLease(): Epoch | null {
    const name = plannerLeaseOf(this.#options.member.node.env);
    const lease = this.link.status()?.leases.find((one) => one.name === name);
    return lease?.state === 'active' ? lease.epoch : null;
  }

  // ---- Events -----------------------------------------------------------------------------------------------------

  /**
   * Handles the result of a Docker plugin run, which means that this host's containers have been scanned, and lists the
   * exclusive workloads that failed to start.
   */
  onDockerOutcome(outcome: ReconcileOutcome): void {
    this.#desiredState.onScanned();
    this.#starts.look(outcome);
    this.refresh();
  }

  /**
   * Schedules an update of the desired state sent to the guard process and of the lease status that this host
   * publishes. Calls are coalesced.
   */
  refresh(): void {
    if (this.#isStopped) return;
    this.#refreshTimer ??= this.#options.clock.setTimer(this.#refreshDelayMs, () => {
      this.#refreshTimer = null;
      const { clock } = this.#options;
      const beganMs = clock.monotonicMs();
      this.#refresh();
      const { hosts = [], storage = [] } = this.#options.member.node.leaseInputs() ?? {};
      const pauseMs = Math.max(
        (clock.monotonicMs() - beganMs) * refreshPauseFactor,
        hosts.length * storage.length * refreshPauseMsPerPair,
      );
      this.#refreshDelayMs = Math.min(refreshDelayMsMax, Math.max(refreshDelayMsMin, pauseMs));
    });
  }

  #refresh(): void {
    if (this.#isStopped) return;
    this.link.dropSuperseded();
    this.#ownFact.publish();
    const pushed = this.#desiredState.push();
    if (pushed !== null) {
      this.#order.onPushed(pushed.desired);
      this.#options.member.node.membership.watched = primariesOf(pushed);
    }
    if (pushed !== null && !this.#desiredState.isLeaving)
      this.#moves.look(pushed.input, pushed.outlooks, this.#starts.failing, (lease) =>
        this.runner.isBusy(lease),
      );
    const isSettled = pushed !== null && this.#starts.failing.size === 0 && areSettled(pushed);
    this.#settledUntilMs = isSettled ? this.#options.clock.monotonicMs() + settledTickMs : 0;
  }

  #tick(): void {
    const { node } = this.#options.member;
    // The planner's lease has no workload, so only a move or the replacement of a voter can become due.
    const mayBeDue = (this.link.status()?.leases ?? [])
      .filter(isHeld)
      .some(
        ({ name, mayAcquire }) =>
          name !== plannerLeaseOf(node.env) ||
          !mayAcquire ||
          node.hosts().some(({ liveness }) => liveness === 'dead'),
      );
    const parts = [this.#ownFact, this.#starts, this.#desiredState];
    const isResting = this.#options.clock.monotonicMs() < this.#settledUntilMs;
    if ((mayBeDue && !isResting) || parts.some(({ isWaiting }) => isWaiting)) this.refresh();
  }

  #onStatus(): void {
    this.#ownFact.look();
    this.#markFounded();
    this.workload.gatesChanged();
    this.#gatesChanged();
  }

  #markFounded(): void {
    if (this.link.status()?.chosen == null || this.#isFounded) return;
    this.#isFounded = true;
    try {
      writeFileDurablySync(this.#foundedFile, Buffer.from('1\n'));
    } catch (error) {
      // A failed write is tolerable: the guard process stores the voter configuration too, so the marker file is needed
      // only if the guard's directory is lost.
      this.#options.log.warn('lease.not-marked', { error: String(error) });
    }
  }

  /**
   * Recomputes the desired state that the plugins see if the set of leases whose workloads may start on this host has
   * changed.
   */
  #gatesChanged(): void {
    const key = JSON.stringify([...this.workload.startable(), this.plannerLease()]);
    if (key !== this.#wasStartable) {
      this.#wasStartable = key;
      this.#options.member.node.leasesChanged();
    }
    this.refresh();
  }

  /** Returns the reason to record for a job run that is interrupted by stopping the lease's workload. */
  #whyStopped(purpose: 'leave' | 'restart'): string {
    const { node } = this.#options.member;
    if (purpose === 'restart') return 'all services on its storage were restarted';
    if (this.#desiredState.isLeaving) return 'its host left the cluster';
    return isImmediateDrain(node.envView(), node.self.host)
      ? 'its host was drained with --now'
      : 'its host gave up the lease';
  }

  #onNotice(notice: GuardNotice): void {
    if (notice.kind === 'prepare') this.#desiredState.standbys.hurry(notice.name);
    if (notice.kind === 'event') this.#recordEvent(notice);
    else this.workload.onNotice(notice);
  }

  #recordEvent({ event, severity, name, text }: Extract<GuardNotice, { kind: 'event' }>): void {
    const { node } = this.#options.member;
    // Skip routine events of short-lived leases. One for every job run would crowd out all other events.
    if (severity === 'info' && name !== null && /^(?:job|invite|rollout)\//.test(name)) return;
    const title = this.link.status()?.leases.find((lease) => lease.name === name)?.title ?? name;
    node.emit({
      kind: event,
      severity,
      text: withHostNames(title === null ? text : `${title}: ${text}`, hostNames(node)),
      ...(name === null ? {} : { details: { lease: name } }),
    });
  }

  // ---- Shutdown ---------------------------------------------------------------------------------------------------

  /**
   * Gracefully gives up this host's leases and its role as a voter before the host leaves the cluster. Returns messages
   * about anything that failed. If `signal` aborts, rejects with the abort reason; the host then stays in the cluster
   * and may reacquire its leases. If a lease cannot be given up, `confirm` may throw to keep the vote.
   */
  async leave(
    signal: AbortSignal,
    progress: (text: string) => void,
    confirm: () => Promise<unknown>,
  ): Promise<readonly string[]> {
    if (this.link.guard === null) return [];
    const { self, env } = this.#options.member.node;
    this.#setLeaving(true);
    const left = await giveUpLeases({
      link: this.link,
      clock: this.#options.clock,
      self: self.host,
      planner: plannerLeaseOf(env),
      // The other hosts no longer respond to a removed host, so it cannot hand over its vote.
      hasOthers:
        this.#options.member.node.exclusion() === null &&
        this.#others().some(({ liveness }) => liveness === 'alive'),
      signal,
      progress,
      beforeVote: async (kept) => {
        if (kept.length > 0) await confirm();
        this.#options.member.ownFact.publish({ keepsVote: false });
        this.#refresh();
      },
    });
    if (!signal.aborted) return left;
    this.#setLeaving(false);
    throw signal.reason;
  }

  /** Undoes `leave` for a host that stays in the cluster after all, so that it acquires leases again. */
  stay(): void {
    this.#setLeaving(false);
  }

  /** Publishes whether this host is leaving, so that other hosts exclude it when choosing voters. */
  #setLeaving(isLeaving: boolean): void {
    this.#desiredState.isLeaving = isLeaving;
    this.#options.member.ownFact.publish({ isLeaving, keepsVote: isLeaving });
    this.#refresh();
  }

  /** Stops the guard and removes its files after this host has left the cluster. Never rejects. */
  async purge(): Promise<void> {
    const { member, log } = this.#options;
    await exitGuard(this.link, log);
    await this.#end();
    const { clusterId, self } = member.node;
    removeGates(clusterId.slice(0, 8), self.host, log);
    const { stateDir, runDir } = this.#start;
    for (const path of [stateDir, runDir]) rmSync(path, { recursive: true, force: true });
    rmSync(this.#foundedFile, { force: true });
  }

  /**
   * Stops lease handling in the daemon. The guard process keeps running, except on a single-host cluster with no
   * exclusive workloads.
   */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    // Force the guard process to exit. It would otherwise refuse, because it is the only voter and holds the lease for
    // automatic planning.
    if (this.#isGuardUnneeded()) await exitGuard(this.link, this.#options.log);
    await this.#end();
  }

  async #end(): Promise<void> {
    this.#isStopped = true;
    this.#stopListening();
    this.jobs.stop();
    this.runner.stop();
    this.holds.stop();
    this.#probes.stop();
    this.workload.stop();
    this.#refreshTimer?.cancel();
    await this.link.stop();
  }

  #others(): readonly HostView[] {
    const { node } = this.#options.member;
    return envMembers(node).filter(({ id }) => id !== node.self.host);
  }

  /**
   * Whether the guard process can be stopped: it protects no workload, and there is no other member that could need its
   * vote.
   */
  #isGuardUnneeded(): boolean {
    const leases = this.link.status()?.leases ?? [];
    return (
      this.#options.guard.maySpawn &&
      !isGuardOfServiceManager(this.#start) &&
      this.link.guard !== null &&
      this.#others().length === 0 &&
      leases.every(({ gate }) => gate === 'none')
    );
  }
}

/** Returns the parent of the per-lease directories, in which the guard process tells workloads about their lease. */
export function leaseRootOf(runDir: string): string {
  return join(runDir, 'guard', guardRunFiles.leases);
}

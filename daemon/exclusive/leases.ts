/**
 * The leases of this host, as its daemon sees them: tells the guard what is wanted whenever that changes, publishes what
 * the guard says, and gives planning and plugins what follows from it. Lives while the host is a member.
 *
 * The guard decides and fences; all that the daemon adds is knowledge of the cluster, and the work on containers. Each part of that
 * is a file beside this one; this one makes the parts, starts and ends them, and says who hears of what.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { HostView } from '../../crdt/model.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { ContainerRuntime, JobTurn, ReconcileOutcome } from '../../plugins/api.ts';
import type { ExclusiveControl } from '../../plugins/docker/exclusive.ts';
import type { GuardNotice } from '../lease/guard-api.ts';
import { guardRunFiles } from '../lease/guard-start.ts';
import type { GuardStart } from '../lease/guard-start.ts';
import type { Epoch, LeaseName } from '../lease/model.ts';
import type { OwnMember } from '../member/own-member.ts';
import { isHurried } from '../plan/held-moves.ts';
import { holdersOf, isHeld } from '../plan/holders.ts';
import { plannerLeaseOf } from '../plan/leases.ts';
import type { Grants, Holder } from '../plan/leases.ts';
import type { PlanningLeases } from '../plan/planning-leases.ts';
import type { Clock, KeyPair, Log, Random, Timer } from '../ports.ts';
import { diskProgress } from './disk-progress.ts';
import { Founding } from './founding.ts';
import { VotersWord } from './grants.ts';
import { emitGuardEvent } from './guard-events.ts';
import { isGuardOfServiceManager, removeGates } from './guard-process.ts';
import { GuardWish } from './guard-wish.ts';
import { LeaseHolds } from './hold.ts';
import { ensureLeaseIdentity } from './identity.ts';
import { envHosts, leaseFactsByOwner, leaseFactsOf } from './input.ts';
import { agreeOnInvites } from './invite-agreement.ts';
import { JobScheduler } from './jobs.ts';
import { JobRunner } from '../jobs/job-runner.ts';
import { exitGuard, giveUpLeases } from './leave.ts';
import { LeaseLink } from './link.ts';
import { MoveCommands } from './move-commands.ts';
import { OwnLeaseFact } from './own-fact.ts';
import { LeaseProbes } from './probes.ts';
import { StartWatch } from './start-watch.ts';
import { StorageEpochs } from './storage-epochs.ts';
import { LeaseWorkload } from './workload.ts';
import type { StorageControl } from './workload.ts';

/** How the guard of this daemon is run. */
export interface GuardOptions {
  /** 'ADDRESS:PORT'; port 0: any. */
  readonly listen: string;
  /** False: it is started by somebody else, or there is none. */
  readonly maySpawn: boolean;
}

export interface LeasesOptions {
  readonly member: OwnMember;
  readonly stateDir: string;
  readonly runDir: string;
  readonly hostKeys: KeyPair;
  readonly guard: GuardOptions;
  readonly version: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** Changes within this time are told together; the more there is to weigh, the longer it is. */
const refreshDelayMsMin = 20;
const refreshDelayMsMax = 500;
const refreshPauseFactor = 20;
/** Things that only time changes, while something is held. */
const tickMs = 1_000;

export class Leases implements PlanningLeases {
  readonly leaseRoot: string;
  readonly link: LeaseLink;
  readonly workload: LeaseWorkload;
  /** For work of the daemon that one host at a time does. */
  readonly holds: LeaseHolds;
  /** For the daemon's own work. */
  readonly jobs: JobScheduler;
  /** For services that are jobs. */
  readonly runner: JobRunner;
  readonly #options: LeasesOptions;
  readonly #start: GuardStart;
  readonly #probes: LeaseProbes;
  readonly #founding: Founding;
  readonly #ownFact: OwnLeaseFact;
  readonly #starts: StartWatch;
  readonly #wish: GuardWish;
  readonly #moves: MoveCommands;
  readonly #votersWord = new VotersWord();
  #requestReconcile: () => void = () => {};
  #runtime: ContainerRuntime | null = null;
  #refreshTimer: Timer | null = null;
  #refreshDelayMs = refreshDelayMsMin;
  #tickTimer: Timer | null = null;
  #stopListening: () => void = () => {};
  #isStopped = false;
  #wasStartable = '';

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
    agreeOnInvites({ member, link, withLease, clock, log });
    this.jobs = new JobScheduler({ node, withLease, clock, log });
    this.runner = this.#makeRunner();
    this.workload = new LeaseWorkload({
      clock,
      log,
      guard: link,
      gates: () => link.gates(),
      onGates: () => this.#gatesChanged(),
      onStop: (lease, purpose) => this.runner.endRuns(lease, this.#whyStopped(purpose)),
      requestReconcile: () => this.#requestReconcile(),
      later: (leases) => this.#wish.later(leases),
    });
    this.#probes = this.#makeProbes();
    this.#founding = new Founding(stateDir, log);
    this.#ownFact = new OwnLeaseFact({ member, link, clock });
    this.#starts = new StartWatch({ member, clock, log });
    this.#moves = new MoveCommands({ link, clock, log });
    this.#wish = new GuardWish({
      member,
      clock,
      link,
      workload: this.workload,
      founding: this.#founding,
      starts: this.#starts,
      probes: this.#probes,
      storageEpochs: new StorageEpochs({ node, dir: this.#start.stateDir, log }),
      requestReconcile: () => this.#requestReconcile(),
    });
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
      clock,
      log,
    });
  }

  #makeProbes(): LeaseProbes {
    const { member, stateDir, runDir, clock, log } = this.#options;
    return new LeaseProbes({
      stateDir,
      runDir,
      clock,
      log,
      engine: () => member.ownFact.published?.engine ?? 'absent',
      isNeeded: () => this.workload.startable().size > 0,
      diskProgress: diskProgress(stateDir),
      onChange: () => this.refresh(),
    });
  }

  /** Makes key and certificate when they are missing, finds the guard or starts it. Throws DISK_FULL. */
  start(): void {
    const { member, hostKeys, random } = this.#options;
    const { clusterId, self } = member.node;
    ensureLeaseIdentity(this.#start.stateDir, { clusterId, host: self.host, hostKeys }, random);
    this.#wish.start();
    const unsubscribe = [
      member.node.onChange(() => this.refresh()),
      this.link.onChange(() => this.#onStatus()),
    ];
    this.#stopListening = () => unsubscribe.forEach((stop) => stop());
    this.link.start();
    this.#probes.start();
    this.jobs.start();
    this.runner.start();
    this.#tick();
  }

  /** Plugins run from now on, and are told of gates. */
  attach(parts: {
    readonly control: ExclusiveControl | null;
    readonly storage: StorageControl | null;
    readonly runtime: ContainerRuntime | null;
    requestReconcile(): void;
  }): void {
    this.#runtime = parts.runtime;
    this.#requestReconcile = () => parts.requestReconcile();
    this.workload.attach(parts.control, parts.storage);
  }

  // ---- PlanningLeases ---------------------------------------------------------------------------------------------

  held(): ReadonlyMap<LeaseName, Epoch> {
    return this.workload.startable();
  }

  holders(): ReadonlyMap<LeaseName, Holder> {
    return holdersOf(leaseFactsOf(this.#options.member.node));
  }

  grants(): Grants | null {
    return this.#votersWord.look(this.#options.member.node, this.voters());
  }

  voters(): readonly HostId[] {
    return this.link.status()?.chosen?.config.voters ?? [];
  }

  jobTurns(): ReadonlyMap<ObjectId, JobTurn> {
    return this.runner.turns();
  }

  plannerLease(): Epoch | null {
    const name = plannerLeaseOf(this.#options.member.node.env);
    const lease = this.link.status()?.leases.find((one) => one.name === name);
    return lease?.state === 'active' ? lease.epoch : null;
  }

  // ---- What happens -----------------------------------------------------------------------------------------------

  /** Of the docker plugin: what did not come up under its lease, and that it has looked at this host at all. */
  onDockerOutcome(outcome: ReconcileOutcome): void {
    this.#wish.onLooked();
    this.#starts.look(outcome);
    this.refresh();
  }

  /** Something may have changed that the guard or others should hear of. Coalesced. */
  refresh(): void {
    if (this.#isStopped) return;
    this.#refreshTimer ??= this.#options.clock.setTimer(this.#refreshDelayMs, () => {
      this.#refreshTimer = null;
      const { clock } = this.#options;
      const beganMs = clock.monotonicMs();
      this.#refresh();
      const pauseMs = (clock.monotonicMs() - beganMs) * refreshPauseFactor;
      this.#refreshDelayMs = Math.min(refreshDelayMsMax, Math.max(refreshDelayMsMin, pauseMs));
    });
  }

  #refresh(): void {
    if (this.#isStopped) return;
    this.link.dropSuperseded();
    this.#ownFact.publish();
    const pushed = this.#wish.push();
    if (pushed !== null && !this.#wish.isLeaving)
      this.#moves.look(pushed.input, pushed.outlooks, {
        failing: this.#starts.failing,
        isBusy: (lease) => this.runner.isBusy(lease),
      });
  }

  #tick(): void {
    this.#tickTimer = this.#options.clock.setTimer(tickMs, () => {
      const isHolding = (this.link.status()?.leases ?? []).some(isHeld);
      const parts = [this.#ownFact, this.#starts, this.#wish];
      if (isHolding || parts.some(({ isWaiting }) => isWaiting)) this.refresh();
      this.#tick();
    });
  }

  #onStatus(): void {
    this.#ownFact.look();
    this.#founding.look(this.link.status());
    this.workload.gatesChanged();
    this.#gatesChanged();
  }

  /** Views depend on what may be started here. */
  #gatesChanged(): void {
    const key = JSON.stringify([...this.workload.startable(), this.plannerLease()]);
    if (key !== this.#wasStartable) {
      this.#wasStartable = key;
      this.#options.member.node.leasesChanged();
    }
    this.refresh();
  }

  /** For the record of a run that is ended by it. */
  #whyStopped(purpose: 'leave' | 'restart'): string {
    const { node } = this.#options.member;
    if (purpose === 'restart') return 'everything on its storage was started again';
    if (this.#wish.isLeaving) return 'its host left the cluster';
    return isHurried(node.envView(), node.self.host)
      ? 'its host was drained with --now'
      : 'its lease was taken from its host';
  }

  #onNotice(notice: GuardNotice): void {
    if (notice.kind === 'prepare') this.#wish.hurry(notice.name);
    if (notice.kind === 'event')
      emitGuardEvent(this.#options.member.node, this.link.status(), notice);
    else this.workload.onNotice(notice);
  }

  // ---- The end ----------------------------------------------------------------------------------------------------

  /**
   * Before this host leaves: gives up what it holds, in order, and its vote. Returns what could not be done, for people.
   * Rejects with the reason of `signal`: then it stays, and may take again what it gave up.
   */
  async leave(signal: AbortSignal, progress: (text: string) => void): Promise<readonly string[]> {
    if (this.link.guard === null) return [];
    const { self, env } = this.#options.member.node;
    this.#setLeaving(true);
    const left = await giveUpLeases({
      link: this.link,
      clock: this.#options.clock,
      self: self.host,
      planner: plannerLeaseOf(env),
      hasOthers: this.#others().some(({ liveness }) => liveness === 'alive'),
      signal,
      progress,
    });
    if (!signal.aborted) return left;
    this.#setLeaving(false);
    throw signal.reason;
  }

  /** Others choose voters without a host that says that it leaves. */
  #setLeaving(isLeaving: boolean): void {
    this.#wish.isLeaving = isLeaving;
    this.#options.member.ownFact.publish({ isLeaving });
    this.#refresh();
  }

  /** Ends the guard and removes its files: this host belongs to nobody any more. Never rejects. */
  async purge(): Promise<void> {
    const { member, log } = this.#options;
    await exitGuard(this.link, log);
    this.#end();
    await this.link.stop();
    const { clusterId, self } = member.node;
    removeGates(clusterId.slice(0, 8), self.host, log);
    const { stateDir, runDir } = this.#start;
    for (const path of [stateDir, runDir]) rmSync(path, { recursive: true, force: true });
    this.#founding.forget();
  }

  /** The guard goes on, unless nobody needs it: a lone host with nothing exclusive. */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    // Forced, since it holds the planner's lease and is its own voter.
    if (this.#isNeedless()) await exitGuard(this.link, this.#options.log);
    this.#end();
    await this.link.stop();
  }

  #end(): void {
    this.#isStopped = true;
    this.#stopListening();
    this.jobs.stop();
    this.runner.stop();
    this.holds.stop();
    this.#probes.stop();
    this.workload.stop();
    for (const timer of [this.#refreshTimer, this.#tickTimer]) timer?.cancel();
  }

  #others(): readonly HostView[] {
    const { node } = this.#options.member;
    return node
      .hosts()
      .filter(
        ({ id, env, liveness }) => id !== node.self.host && env === node.env && liveness !== 'left',
      );
  }

  /** Nobody would miss the guard: nothing has a gate, and there is no other member whose voter it could be. */
  #isNeedless(): boolean {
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

/** Directory in which the guard keeps a directory per gate. */
export function leaseRootOf(runDir: string): string {
  return join(runDir, 'guard', guardRunFiles.leases);
}

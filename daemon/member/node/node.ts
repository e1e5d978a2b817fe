/**
 * The running node. It routes each event and each `NodeApi` call to the responsible component, and contains no protocol
 * logic itself. Handlers are synchronous and run to completion.
 */
import type { Container } from '../../../crdt/document/document.ts';
import type { ClusterId, HostId, NodeId, SessionId } from '../../../crdt/ids.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { AccessProblems, bypassKind } from '../problems/access-problems.ts';
import { Exclusions } from '../exclusion.ts';
import { Membership, type StatusChange } from '../../membership/membership.ts';
import type { DocName, NodeApi, MemberInfo } from '../../node-api.ts';
import type { DataFile, VolumeData } from '../../plan/data/volume-data.ts';
import { noLeases, type PlanningLeases } from '../../plan/leases/planning-leases.ts';
import { Planning } from '../../plan/planning.ts';
import type { Damage } from '../../base/ports.ts';
import type { RosterOutcome } from '../../replication/access/roster.ts';
import { isInSync } from '../../replication/replication-progress.ts';
import { EventLog } from '../../replication/event-log.ts';
import { KnownHosts } from '../../replication/known-hosts.ts';
import { Replica } from '../../replication/replica.ts';
import type { Change, ReplicaOptions } from '../../replication/replica-options.ts';
import { decodeMessage, encodeMessage } from '../../replication/wire.ts';
import { zoneOffset } from '../../base/time-zones.ts';
import { TickScheduler } from './tick-scheduler.ts';
import type { SignedBytes } from '../../../crdt/records.ts';
import type { DesiredView } from '../../../plugins/api.ts';
import { EnvNode, type NodeParts } from './env-node.ts';
import { OtherEnvNode } from './other-env-node.ts';
import type { PlanningOptions } from '../../plan/planning-options.ts';
import { idleScale } from '../../base/idle-scale.ts';
import { rolloutStepsTopic } from '../../../crdt/facts/rollout-steps-fact.ts';
import { heartbeatTopic } from '../../replication/facts.ts';
import { directCalls, type PluginCalls } from '../../base/plugin-calls.ts';

export interface NodeOptions extends Pick<
  ReplicaOptions,
  'clusterId' | 'keys' | 'ports' | 'config' | 'signer'
> {
  readonly self: NodeApi['self'];
  /** A number that identifies this run of the daemon. It must be higher than that of any earlier run. */
  readonly incarnation: number;
  /** Defaults to the level of this release. */
  readonly level?: number;
  /**
   * Whether the default gateway is reachable. Checked when a host in an environment of at most two hosts loses contact
   * with the other one.
   */
  hasGateway(): boolean;
  /** Access to the state of the leases on all hosts. If omitted, no leases are held and no host plans automatically. */
  readonly leases?: PlanningLeases;
  /** The file that records which hosts have data for which instances. If omitted, this is not persisted. */
  readonly dataFile?: DataFile;
  readonly pluginCalls?: PluginCalls;
  /** Called when a member is declared dead, so that its connections can be closed even if the sockets still look open. */
  onDead?(node: NodeId): void;
}

/** How often expiry times are checked. A large cluster multiplies the interval by `idleScale`. */
const housekeepingMs = 1_000;

export class TrellisNode extends EnvNode implements NodeApi {
  readonly clusterId: ClusterId;
  readonly self: NodeApi['self'];
  readonly replica: Replica;
  readonly membership: Membership;
  readonly exclusions: Exclusions;
  protected readonly parts: NodeParts;
  protected readonly leases: PlanningLeases;
  protected readonly planning: Planning;
  readonly #access: AccessProblems;
  readonly #others = new Map<string, NodeApi>();
  readonly #ticks: TickScheduler;
  readonly #options: NodeOptions;
  #housekeepingAtMs = 0;
  /** The last desired state, until anything changes. `key` has the inputs whose changes are not announced. */
  #rendered: { readonly key: string; readonly view: DesiredView | null } | null = null;

  constructor(options: NodeOptions) {
    super();
    const { ports, config, self, incarnation, level = knownLevel, leases = noLeases } = options;
    this.#options = options;
    this.leases = leases;
    this.clusterId = options.clusterId;
    this.self = self;
    const nowMs = (): number => this.#nowMs();
    const eventLog = new EventLog({
      keptMax: config.eventsKeptMax,
      incarnation,
      self,
      clock: ports.clock,
      log: ports.log,
      publish: this.publishFact,
    });
    this.replica = new Replica({
      ...options,
      level,
      self: self.node,
      computePlan: (inputs) => this.planning.compute(inputs),
      desired: (env) => (env === this.env ? this.planning.desired() : null),
      areHosts: (env, hosts) => env === this.env && this.planning.hosts.areAsHere(hosts),
      onChange: (what, touched, doc) => this.#onReplica(what, touched, doc),
      onEvent: (kind, severity, text, details) => {
        this.emit({ kind, severity, text, details });
        if (kind === 'session.late-signature') this.#access.noteLate(text, details, this.#nowMs());
      },
    });
    this.#access = new AccessProblems(this.replica.roster);
    this.exclusions = new Exclusions({
      roster: this.replica.roster,
      self: self.node,
      nowMs,
      emit: this.emit,
    });
    this.membership = new Membership({
      self: self.node,
      config,
      random: ports.random,
      log: ports.log,
      incarnation,
      send: (to, body) =>
        ports.network.send(to, encodeMessage(this.clusterId, { t: 'swim', b: body })),
      onChange: (change) => this.#onStatus(change),
    });
    const hostList = new KnownHosts({
      replica: this.replica,
      self: self.node,
      liveness: this.membership,
      connected: () => ports.network.connected(),
      nowMs,
    });
    this.#ticks = new TickScheduler({
      clock: ports.clock,
      run: (nowMs) => this.#run(nowMs),
      nextDeadlineMs: () => this.#nextDeadlineMs(),
      batchMs: () =>
        this.replica.sync.isLarge ? config.batchMsPerHost * this.replica.roster.members().size : 0,
      settle: (nowMs) => void this.planning.evaluate(nowMs),
    });
    const { pluginCalls = directCalls } = options;
    this.parts = { replica: this.replica, hostList, eventLog, level, pluginCalls, nowMs };
    this.planning = new Planning(this.#planningOptions());
  }

  #planningOptions(): PlanningOptions {
    const { clusterId, ports, config, self, dataFile } = this.#options;
    // A peer that was heard from within this time is considered responsive to probes.
    const freshMs = config.probeIntervalMs + config.suspicionTimeoutMsMin;
    return {
      clusterId,
      config,
      crypto: ports.crypto,
      self: self.host,
      level: this.parts.level,
      pluginCalls: this.parts.pluginCalls,
      ...this.planningSources(),
      isMergePending: () => this.replica.plans.isMergePending(this.env),
      isRefusing: () => this.replica.plans.isRefusing(this.env),
      // While two operators have removed each other and it is unclear whose changes are valid, leave the running
      // services unchanged.
      isBehind: () => this.isBehind() || this.replica.roster.authorization().disputed().size > 0,
      ...(dataFile === undefined ? {} : { dataFile }),
      hasLivePeer: () => this.parts.hostList.hasLivePeer(this.env, freshMs),
      hasGateway: () => this.#options.hasGateway(),
      probeMachine: (host, onResponse) => {
        const node = this.hosts().find(({ id }) => id === host)?.node;
        if (node === undefined || ports.network.probeMachine === undefined) onResponse();
        else ports.network.probeMachine(node, onResponse);
      },
      turns: {
        facts: () => this.facts(rolloutStepsTopic),
        publish: (fact) => this.publishFact(rolloutStepsTopic, fact),
        run: this.#options.incarnation,
      },
      reach: (host) => this.parts.hostList.reach(this.env, host),
      isOut: () => this.exclusions.isOut(),
      wallTime: () => ({ wallMs: ports.clock.wallMs(), offsetOf: zoneOffset }),
      commit: (proposal) => this.replica.keptPlans.commit(null, this.env, proposal, () => {}),
      emit: this.emit,
    };
  }

  // ---- NodeApi ----

  get env(): string {
    return this.homeEnv;
  }

  at(env: string): NodeApi {
    if (env === this.env) return this;
    const other =
      this.#others.get(env) ?? new OtherEnvNode(env, this, this.parts, this.#planningOptions());
    this.#others.set(env, other);
    return other;
  }

  exclusion: NodeApi['exclusion'] = () => this.exclusions.ofSelf();
  returned: NodeApi['returned'] = () => this.exclusions.returned();
  accessProblems: NodeApi['accessProblems'] = () => this.#access.current(this.#nowMs());

  emit: NodeApi['emit'] = (event) => {
    this.parts.eventLog.emit(event);
    if (event.kind === bypassKind) this.#access.noteBypass(event, this.#nowMs());
  };
  signAsHost: NodeApi['signAsHost'] = (bytes) => this.#options.keys.sign(bytes);
  damages: NodeApi['damages'] = () => this.replica.journal.damages();
  onChange: NodeApi['onChange'] = (handle) => this.#ticks.onChange(handle);

  // ---- Calls from the rest of the daemon ----

  /** Adds a signed record that was created on this host: a login session, an invitation, a new member or a removal. */
  addRecord(signed: SignedBytes, synced?: (error?: Error) => void): RosterOutcome {
    return this.replica.addRoster(signed, synced);
  }

  /** Notifies the node that the state of the leases has changed, so that it recomputes what should run. */
  leasesChanged(): void {
    this.#changed();
  }

  /** Returns the desired state for this host's plugins, or null if no plan has been committed yet. */
  desiredView(advertise: string): DesiredView | null {
    const key = [advertise, this.planning.counts.evaluations, ...this.leases.held()].join();
    if (this.#rendered?.key === key) return this.#rendered.view;
    const view = this.planning.view(advertise, this.#nowMs());
    // A departing instance is kept only for a limited time.
    this.#rendered = view?.keep.length ? null : { key, view };
    return view;
  }

  /** Records that a damaged state file was repaired earlier during startup, so that it is reported to operators. */
  noteDamage(damage: Damage): void {
    this.replica.journal.note(damage);
    this.parts.eventLog.emitDamage(damage);
  }

  /**
   * Whether the given host is alive and its configuration is identical to this host's, which means that every change
   * signed there has arrived here.
   */
  isInStep(host: HostId): boolean {
    const member = this.allMembers().find((one) => one.host === host);
    return member !== undefined && isInSync(this.replica, member, this.#nowMs());
  }

  allMembers(): readonly MemberInfo[] {
    return this.parts.hostList.members(null);
  }

  mayWrite(session: SessionId, doc: DocName): boolean {
    return this.replica.mayWrite(session, doc);
  }

  get planningCounts(): Planning['counts'] {
    return this.planning.counts;
  }

  /** Tracks which hosts have volume data for which instances. */
  get kept(): VolumeData {
    return this.planning.kept;
  }

  /** Loads the persisted state and starts communicating with peers. */
  start(): void {
    const { network } = this.#options.ports;
    this.replica.load();
    this.parts.hostList.rosterChanged();
    for (const damage of this.replica.journal.damages()) this.parts.eventLog.emitDamage(damage);
    this.membership.setRoster(this.replica.roster.members().keys(), this.#nowMs());
    network.onFrame((from, frame) => this.#onFrame(from, frame));
    network.onPeer((peer, isConnected) => this.#onPeer(peer, isConnected));
    for (const peer of network.connected()) this.#onPeer(peer, true);
    this.exclusions.tell();
    this.#ticks.run();
  }

  /** Stops the node and saves the documents to speed up the next start. Nothing is sent or received afterwards. */
  stop(): void {
    this.replica.snapshots.save(true);
    this.#ticks.stop();
    this.parts.eventLog.stop();
  }

  // ---- External events ----

  #onFrame(from: NodeId, frame: Uint8Array): void {
    if (this.#ticks.isStopped) return;
    const nowMs = this.#nowMs();
    const message = decodeMessage(this.clusterId, frame);
    if ('rejected' in message) return;
    if (!this.replica.roster.members().has(from)) {
      // The sender is not a known member, but it may have joined recently and its message may prove that. Process only
      // the membership records in it.
      if (message.t === 'push' && message.r !== undefined)
        this.replica.onMessage(from, { t: 'push', r: message.r });
      return;
    }
    if (message.t === 'swim') {
      this.membership.onFrame(from, message.b, nowMs);
    } else {
      this.membership.heard(from, nowMs);
      this.replica.onMessage(from, message);
    }
    this.#ticks.reschedule();
  }

  #onPeer(peer: NodeId, isConnected: boolean): void {
    if (this.#ticks.isStopped) return;
    this.membership.onConnection(peer, isConnected, this.#nowMs());
    this.replica.sync.onPeer(peer, isConnected);
    this.#changed();
    this.#ticks.reschedule();
  }

  #onReplica(what: Change, touched?: ReadonlySet<Container>, doc?: DocName): void {
    if (what === 'reports') return this.#ticks.changed(true);
    if (what === 'roster') {
      this.parts.hostList.rosterChanged();
      this.membership.setRoster(this.replica.roster.members().keys(), this.#nowMs());
      this.exclusions.tell();
    }
    if (doc !== undefined) this.parts.hostList.documentChanged(doc, touched ?? null);
    this.parts.hostList.changed();
    this.#changed();
    this.#ticks.reschedule();
  }

  #onStatus(change: StatusChange): void {
    this.parts.hostList.changed();
    if (change.status === 'dead') this.#options.onDead?.(change.node);
    this.replica.reviewPlans();
    const isNews = change.status === 'dead' || (change.status === 'alive' && change.was === 'dead');
    const isReported =
      isNews &&
      (!this.replica.sync.isLarge || (!change.isFirst && this.parts.hostList.isReporter(this.env)));
    const host = isReported ? this.hosts().find((view) => view.node === change.node) : undefined;
    if (host !== undefined) {
      this.emit({
        kind: `host.${change.status}`,
        severity: change.status === 'dead' ? 'warn' : 'info',
        text: `host ${host.name} is ${change.status}`,
        details: { peer: host.name },
      });
    }
    this.#changed();
  }

  #changed(): void {
    this.#rendered = null;
    this.#ticks.changed();
  }

  // ---- Timers ----

  #run(nowMs: number): void {
    this.replica.tick(nowMs);
    this.membership.tick(nowMs);
    // Probes and gossip are frequent, and an evaluation reads the status of every host.
    if (nowMs < Math.min(this.#housekeepingAtMs, this.planning.nextDeadlineMs())) return;
    if (nowMs >= this.#housekeepingAtMs) {
      const intervalMs = housekeepingMs * idleScale(this.replica.roster.members().size);
      // Other periodic work is also due on the second; see `Timers.aligned`.
      this.#housekeepingAtMs = nowMs + intervalMs - (nowMs % housekeepingMs);
      this.planning.kept.save();
      this.replica.facts.forget(nowMs, (node) => this.replica.roster.members().has(node));
      if (this.replica.facts.isHeartbeatDue(nowMs))
        this.publishFact(heartbeatTopic, Math.round(nowMs));
    }
    if (this.planning.isDue(nowMs) && this.planning.evaluate(nowMs)) this.#changed();
  }

  #nextDeadlineMs(): number {
    return Math.min(
      this.replica.sync.nextDeadlineMs(),
      this.membership.nextDeadlineMs(),
      this.planning.nextDeadlineMs(),
      this.#housekeepingAtMs,
    );
  }

  #nowMs(): number {
    return this.#options.ports.clock.monotonicMs();
  }
}

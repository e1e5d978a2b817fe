/**
 * The daemon process. It locks the state directory, serves the unix socket from startup, and implements `init`, `join`
 * and `leave` (`Lifecycle`). Everything that exists only while the host is a member is in `member/lifecycle.ts`.
 */
import { isHeld } from '../../crdt/held-hosts.ts';
import { existsSync, rmSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join as joinPath } from 'node:path';
import { PageSource } from '../../bootstrap/web-ui/page-source.ts';
import { createApi, type Api } from '../api/create-api.ts';
import { TokenTable } from '../api/tokens.ts';
import { defaultConfig } from '../base/config.ts';
import { invalid, ClusterError, reasonOf } from '../base/errors.ts';
import { createHostTools } from './host-tools.ts';
import { JoinFiles } from './join-files.ts';
import { waitForFirstContact } from '../member/first-contact.ts';
import { warningMark } from '../answers/wire.ts';
import { MemberLifecycle, type DaemonSettings } from './lifecycle.ts';
import { readMembership, writeMembership, type Membership } from '../member/membership-file.ts';
import { fetchRoster } from '../member/roster-recovery.ts';
import { StateDir } from '../member/state-dir.ts';
import { collectMetrics } from './metrics.ts';
import { assertPortFree } from '../net/free-port.ts';
import { allOperations } from '../operations/all-operations.ts';
import { Bus } from '../operations/bus.ts';
import type {
  ClusterAccess,
  Control,
  InitRequest,
  JoinRequest,
  LeaveOutcome,
  LeaveRequest,
  Lifecycle,
} from '../operations/cluster/lifecycle.ts';
import { bootstrapCluster } from '../trust/authority.ts';
import { Displays, displaysFile } from '../trust/displays.ts';
import { dnsLabelOf } from '../trust/identity.ts';
import { writeIssuingKey } from '../trust/issuing-key.ts';
import { join } from '../trust/join-client.ts';
import type { JoinAttempt } from '../trust/join-server.ts';
import type { Login } from '../trust/login-files.ts';
import { recoveryFileText } from '../trust/recovery.ts';
import { writeSecretFile } from '../trust/secret-file.ts';
import { pinnedScript } from '../../bootstrap/install/join-script.ts';
import { knownLevel, newEnvironmentPuts } from '../../crdt/levels.ts';
import type { EditSession, NodeApi } from '../node-api.ts';
import type { MachineControl } from '../member/machine-control.ts';
import { discardRuntime, silenceGuard } from '../member/discard-runtime.ts';
import {
  currentMachine,
  isOtherMachine,
  needsQuarantine,
  readMachine,
  recordMachine,
  updateMachine,
} from '../store/machine-file.ts';
import { stopContainers } from '../exclusive/stop-containers.ts';
import { daemonPlugins } from '../../plugins/generated/daemon.ts';
import { hintsOf } from '../member/peer-addresses.ts';
import { inventoryTopic } from '../../crdt/facts/inventory-fact.ts';
import { shortfalls } from '../../crdt/facts/minimums.ts';
import { mountKey } from '../api/mount.ts';
import { reportStep } from '../operations/progress.ts';
import { auditTopic } from '../member/audit/audit-heads.ts';
import { Timers } from '../../plugins/timers.ts';
import { DamagedFiles } from '../member/problems/damaged-files.ts';
import { oneAtATime } from '../base/one-at-a-time.ts';
import type { InitOutcome, JoinOutcome } from '../answers/cluster.ts';

/**
 * How long `init` and `join` wait for the host to become ready before returning anyway, since the container engine may
 * hang.
 */
const readyWithinMs = 10_000;
/** Lets the response to `host depart` reach its caller before the connection closes. */
const responseMs = 500;

export class Daemon implements Lifecycle, MachineControl {
  readonly host: Lifecycle['host'];
  readonly #settings: DaemonSettings;
  readonly #state: StateDir;
  readonly #tokens: TokenTable;
  readonly #damaged = new DamagedFiles();
  readonly #bus: Bus;
  readonly #api: Api;
  readonly #joining: JoinFiles;
  readonly #page: PageSource;
  /**
   * The components that run while this host is a cluster member, or null if it is not a member or its state is still
   * loading.
   */
  #life: MemberLifecycle | null = null;
  #isReady = false;
  /** The functions that stop the plugins' work in quarantine, or null if this machine is not quarantined. */
  #quarantined: readonly (() => void)[] | null = null;
  #departure: Promise<void> | null = null;
  readonly #inOrder = oneAtATime();

  /** Locks the state directory. Throws STATE_LOCKED, STATE_NEWER or DISK_FULL. */
  constructor(settings: DaemonSettings) {
    const { paths, clock, log, random, version } = settings;
    this.#settings = settings;
    this.host = { version, stateDir: paths.state, socket: paths.socket };
    this.#state = new StateDir({
      path: paths.state,
      clock,
      random,
      log,
      onAuditHead: (head) => this.#life?.member.node.publishFact(auditTopic, head),
    });
    const displays = new Displays(joinPath(paths.state, displaysFile), log, this.#damaged.report);
    this.#tokens = new TokenTable(() => clock.wallMs(), displays);
    this.#page = new PageSource({ keptDir: joinPath(paths.state, 'page'), log });
    this.#joining = new JoinFiles({ stateDir: paths.state, log, cluster: () => this.cluster() });
    this.#bus = this.#makeBus();
    this.#api = this.#makeApi();
  }

  async start(): Promise<void> {
    const { paths, log } = this.#settings;
    await mkdir(paths.run, { recursive: true, mode: 0o755 });
    for (const plugin of daemonPlugins) plugin.beforeStart?.(paths);
    await this.#api.openSocket(paths.socket);
    await this.#transition(() => this.#load());
    for (const plugin of daemonPlugins) plugin.onStart?.(paths, log);
  }

  async #load(): Promise<void> {
    const { paths, log } = this.#settings;
    const repaired = [...this.#state.store.identity.repaired];
    const membership = readMembership(paths.state, repaired);
    const machine = readMachine(paths.state);
    if (membership !== null && needsQuarantine(machine)) return this.#enterQuarantine();
    if (membership === null && isOtherMachine(machine)) await this.#renewIdentity();
    recordMachine(paths.state, log);
    if (membership !== null) await this.#startMember(membership, repaired);
  }

  /** Saves the state and shuts down. Containers, firewall rules and service names are left in place. */
  async stop(): Promise<void> {
    this.#bus.stop();
    await this.#api.close();
    this.#endQuarantine();
    await this.#life?.stop();
    this.#life = null;
    await this.#state.close();
  }

  isMember(): boolean {
    return this.#life !== null || this.isQuarantined();
  }

  get apiPort(): number {
    return this.#life?.apiPort ?? 0;
  }

  // ---- Lifecycle ----------------------------------------------------------------------------------------------

  cluster(): ClusterAccess | null {
    return this.#life?.cluster ?? null;
  }

  async init(request: InitRequest, control: Control): Promise<InitOutcome> {
    await this.#assertCanJoin();
    if (request.recoveryFile !== null && existsSync(request.recoveryFile))
      throw invalid(`recovery file ${request.recoveryFile} already exists`);
    reportStep(control, 'generating keys and certificates');
    const { identity, stateDir } = this.#state.store;
    const hostName = request.hostName ?? dnsLabelOf(hostname());
    const founding = await bootstrapCluster({
      ...request,
      hostKeySeed: identity.seed,
      hostId: identity.hostId,
      hostName,
      nowWallMs: this.#settings.clock.wallMs(),
    });
    const created = await this.#undoOnFailure(async () => {
      writeIssuingKey(stateDir, founding.certificates.keyPem);
      if (request.recoveryFile !== null)
        writeSecretFile(request.recoveryFile, recoveryFileText(request, founding));
      await this.#state.keepRecords(founding.records);
      const membership = { v: 1, clusterId: founding.clusterId, hints: [] } as const;
      const life = await this.#becomeMember(membership, founding.login);
      return {
        ...(await removePreviousMembership(life)),
        ...(await this.#restore(life, request, control)),
      };
    });
    return {
      ...created,
      clusterId: founding.clusterId,
      name: request.name,
      env: request.env,
      operator: request.operator,
      hostId: identity.hostId,
      hostName,
      ...(founding.passphrase === null ? {} : { passphrase: founding.passphrase }),
      ...(request.recoveryFile === null
        ? { recovery: founding.recovery }
        : { recoveryFile: request.recoveryFile }),
    };
  }

  async #restore(
    { member, workload }: MemberLifecycle,
    { restore, operator, recoveryFile }: InitRequest,
    control: Control,
  ): Promise<Pick<InitOutcome, 'restored'>> {
    if (restore === undefined) return {};
    const caller = { via: 'socket', session: member.sessions.current(operator) } as const;
    const context = this.#bus.context(caller, control, control.signal);
    try {
      return { restored: await restore.fill(context, (key) => workload.find(key)) };
    } catch (error) {
      // The cluster is discarded, and its key would prevent another attempt with the same arguments.
      if (recoveryFile !== null) rmSync(recoveryFile, { force: true });
      throw error;
    }
  }

  async join(request: JoinRequest, control: Control): Promise<JoinOutcome> {
    await this.#assertCanJoin();
    const { identity, stateDir } = this.#state.store;
    const joined = await join({
      ...request,
      hostKeySeed: identity.seed,
      hostId: identity.hostId,
      name: request.hostName ?? dnsLabelOf(hostname()),
      listenAddresses: this.#settings.listen,
      signal: control.signal,
      progress: (text) => reportStep(control, text),
    });
    reportStep(control, 'joined the cluster; fetching its configuration');
    const { clusterId, clusterName, member, hostId, peer } = joined;
    const life = await this.#undoOnFailure(async () => {
      writeIssuingKey(stateDir, joined.issuingKeyPem);
      await this.#state.keepRecords(joined.records);
      return await this.#becomeMember({ v: 1, clusterId, hints: await hintsOf(joined) }, null);
    });
    if (!(await waitForFirstContact(life.member.node, this.#settings.clock)))
      control.progress(
        `${warningMark}no other host has responded yet, so this host has no configuration; run \`trellis doctor\` to check the connection`,
      );
    return {
      ...(await removePreviousMembership(life)),
      clusterId,
      name: clusterName,
      env: member.env,
      hostId,
      hostName: member.name,
      roles: member.roles,
      ...(isHeld(member.meta) ? { isHeld: true } : {}),
      peer,
    };
  }

  async leave(request: LeaveRequest, control: Control): Promise<LeaveOutcome> {
    const life = this.#life;
    if (life === null) throw new ClusterError('NOT_INITIALISED');
    const { clusterId, clusterName } = life.member.node;
    const outcome = await life.leave(request, control);
    try {
      await this.#wipe({ keepsIdentity: false });
    } catch (error) {
      if (this.#life !== null) throw error;
      // The host has left, and the outcome may name data that it has taken along.
      control.progress(
        `${warningMark}cannot reset ${this.host.stateDir}: ${reasonOf(error)}; fix this and restart the daemon before you join a cluster`,
      );
    }
    return { clusterId, name: clusterName, ...outcome };
  }

  // ---- MachineControl ----

  isQuarantined(): boolean {
    return this.#quarantined !== null;
  }

  depart({ reason, isForced = false }: Parameters<MachineControl['depart']>[0]): Promise<void> {
    if (this.#departure !== null) return this.#departure;
    const { log, clock } = this.#settings;
    const progress = (text: string): void => log.info('leave.progress', { text });
    const decided = Promise.withResolvers<void>();
    const onDecided = (): Promise<void> => {
      decided.resolve();
      return new Timers(clock).pause(responseMs);
    };
    this.#departure = decided.promise;
    this.leave({ isForced, reason, onDecided }, { signal: new AbortController().signal, progress })
      .catch((error: unknown) => {
        log.warn('leave.failed', { error: String(error) });
        decided.reject(error);
      })
      .finally(() => (this.#departure = null));
    return decided.promise;
  }

  quarantine(): Promise<void> {
    return this.#transition(async () => {
      if (this.#life === null) return;
      updateMachine(this.host.stateDir, { isDuplicate: true });
      await this.#abandonMember();
      this.#enterQuarantine();
    });
  }

  resume(): Promise<void> {
    return this.#transition(async () => {
      if (!this.isQuarantined()) return;
      updateMachine(this.host.stateDir, currentMachine());
      this.#endQuarantine();
      await this.#state.reopen();
      await this.#load();
    });
  }

  replaceIdentity(): Promise<void> {
    return this.#transition(async () => {
      const { paths, log } = this.#settings;
      const { identity } = this.#state.store;
      if (this.isMember()) {
        this.#endQuarantine();
        await this.#abandonMember();
        await stopContainers(log, identity.hostId);
        await discardRuntime(paths, identity);
      }
      await this.#renewIdentity();
    });
  }

  /** Runs one change of state at a time. Meanwhile, operations fail with DAEMON_STARTING. */
  #transition(act: () => Promise<void>): Promise<void> {
    return this.#inOrder(async () => {
      this.#isReady = false;
      await act().finally(() => (this.#isReady = true));
    });
  }

  #enterQuarantine(): void {
    const { paths, clock, log } = this.#settings;
    log.warn('machine.quarantined', { reason: new ClusterError('QUARANTINED').message });
    silenceGuard(paths);
    const timers = new Timers(clock);
    const context = { store: this.#state.store, machine: this, clock, timers, log };
    const stops = daemonPlugins.flatMap((one) => one.whileQuarantined?.(context) ?? []);
    this.#quarantined = [() => timers.stop(), ...stops];
  }

  #endQuarantine(): void {
    for (const stop of this.#quarantined ?? []) stop();
    this.#quarantined = null;
  }

  async #abandonMember(): Promise<void> {
    const life = this.#life;
    this.#life = null;
    this.#tokens.clear();
    await life?.abandon();
  }

  async #renewIdentity(): Promise<void> {
    await this.#wipe({ keepsIdentity: false });
    updateMachine(this.host.stateDir, currentMachine());
    this.#settings.log.info('machine.new-identity', { host: this.#state.store.identity.hostId });
  }

  // ---- Starting and ending membership ----

  /**
   * Returns the components that run while this host is a cluster member, or null if it is not one. Throws
   * DAEMON_STARTING while the state is loading, so that callers do not wrongly conclude that the host is not in a
   * cluster.
   */
  #currentMember(): MemberLifecycle | null {
    if (this.#life === null && !this.#isReady) throw new ClusterError('DAEMON_STARTING');
    return this.#life;
  }

  async #assertCanJoin(): Promise<void> {
    const life = this.#currentMember();
    if (life !== null)
      throw new ClusterError('ALREADY_MEMBER', { cluster: life.member.node.clusterName });
    if (this.isQuarantined()) throw new ClusterError('QUARANTINED');
    // `prepare-image` has deleted the files of the identity that this process still has in memory.
    if (readMachine(this.host.stateDir)?.isImage === true) await this.#renewIdentity();
    const { listen, api } = this.#settings;
    for (const multiaddr of listen) {
      const match = /^\/ip[46]\/([^/]+)\/tcp\/(\d+)/.exec(multiaddr);
      if (match?.[1] !== undefined) await assertPortFree(match[1], Number(match[2]));
    }
    await assertPortFree(api.address, api.port);
  }

  /**
   * Writes the membership file and starts the cluster components. Writing that file is the commit point: until it
   * exists, the host is not a member.
   */
  async #becomeMember(membership: Membership, login: Login | null): Promise<MemberLifecycle> {
    writeMembership(this.#state.store.stateDir, membership);
    // Reopen the state directory so that the records just written are loaded; the node reads stored records only when
    // it is constructed.
    await this.#state.reopen();
    const life = await this.#startMember(membership, []);
    const { logins, node, ownFact } = life.member;
    if (login !== null) await initEnvironment(node, logins.begin(login));
    await ownFact.whenReady(readyWithinMs);
    this.#auditShortfalls(node);
    return life;
  }

  async #undoOnFailure<T>(act: () => Promise<T>): Promise<T> {
    try {
      return await act();
    } catch (error) {
      await this.#wipe({ keepsIdentity: true });
      throw error;
    }
  }

  async #startMember(membership: Membership, repaired: string[]): Promise<MemberLifecycle> {
    const life = await this.#createMember(membership, repaired);
    this.#life = life;
    await life.start();
    return life;
  }

  async #createMember(membership: Membership, repaired: string[]): Promise<MemberLifecycle> {
    const make = (): MemberLifecycle =>
      new MemberLifecycle({
        settings: this.#settings,
        store: this.#state.store,
        membership,
        repaired,
        damaged: this.#damaged,
        api: this.#api,
        bus: this.#bus,
        machine: this,
        renderInvitation: (target, form) => this.#joining.invitation(target, form),
        onJoinAttempt: (attempt) => this.#auditJoin(attempt),
      });
    try {
      return make();
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== 'ROSTER_LOST') throw error;
    }
    const { store } = this.#state;
    const config = defaultConfig;
    const records = await fetchRoster({ ...this.#settings, ...membership, store, config });
    await this.#state.keepRecords(records);
    await this.#state.reopen();
    const life = make();
    life.member.node.noteDamage({
      name: 'roster',
      kind: 'missing',
      setAside: null,
      detail: `recovered its ${records.length} records from other members`,
    });
    return life;
  }

  /** Deletes the cluster state, returning this host to its unjoined state. */
  async #wipe(options: { readonly keepsIdentity: boolean }): Promise<void> {
    await this.#life?.closeHttps();
    this.#tokens.clear();
    this.#state.endMembership();
    await this.#life?.purge();
    this.#life = null;
    await this.#state.wipe(options);
  }

  // ---- Components ----

  #makeBus(): Bus {
    const { clock, log, paths } = this.#settings;
    const operations = allOperations({
      lifecycle: this,
      renderInvitation: (target, form) => this.#joining.invitation(target, form),
      clock,
      tokens: this.#tokens,
      displays: this.#tokens.displays,
      tools: createHostTools({
        stateDir: paths.state,
        runDir: paths.run,
        machine: this,
        advertise: this.#settings.advertise,
        life: () => this.#life,
        audit: () => this.#state.audit,
        tokens: this.#tokens,
      }),
    });
    return new Bus({
      operations,
      host: {
        node: () => this.#currentMember()?.member.node ?? null,
        leases: () => this.#life?.leases.link ?? null,
        runtime: () => this.#life?.workload.runtime ?? null,
        blobs: () => {
          if (this.#life === null) throw new ClusterError('NOT_INITIALISED');
          return this.#life.blobs;
        },
        remote: () => this.#life?.remote ?? null,
        askFact: async (host, topic) => (await this.#life?.askFact(host, topic)) ?? null,
        isQuarantined: () => this.isQuarantined(),
      },
      mayAct: (session, right, env) => this.#life?.member.mayAct(session, right, env) === true,
      projectsOf: (session, env) => this.#life?.member.projectsOf(session, env) ?? [],
      watch: (session) => this.#life?.member.sessionWatch.watch(session) ?? null,
      audit: (entry) => this.#state.audit.append(entry),
      clock,
      log,
    });
  }

  #makeApi(): Api {
    const { clock, log, version, https } = this.#settings;
    return createApi({
      https,
      bus: this.#bus,
      tokens: this.#tokens,
      version,
      clock,
      log,
      node: () => this.#life?.member.node ?? null,
      socketSession: (operator) => this.#life?.member.logins.current(operator) ?? null,
      tokenSession: (token) => this.#life?.member.tokens.sessionOf(token) ?? null,
      session: (id) => this.#life?.member.sessions.get(id) ?? null,
      admission: () => this.#life?.member.admission ?? null,
      joinScript: () => this.#joining.script(),
      pinnedScript,
      bundleFile: (path) => this.#joining.file(path),
      pageFile: (name) => this.#page.file(name),
      mount: (segment) => this.#life?.workload.find(mountKey(segment)) ?? null,
      metrics: () => collectMetrics(this.#life, this.#api.counters()),
      isReady: () => this.#isReady,
    });
  }

  /** Records that this host became a member below the minimum requirements, as the installers allow with `--force`. */
  #auditShortfalls(node: NodeApi): void {
    const inventory = node.fact(inventoryTopic, node.self.node)?.value;
    // A host without an engine is supported.
    const found = (inventory === undefined ? [] : shortfalls(inventory)).filter(
      ({ what }) => what !== 'engine' || inventory?.engine.state === 'ok',
    );
    if (found.length === 0) return;
    this.#state.audit.append({
      group: 'host',
      command: 'below-minimums',
      via: 'socket',
      operator: null,
      session: null,
      params: Object.fromEntries(found.map(({ what, have }) => [what, have])),
      outcome: 'ok',
    });
  }

  #auditJoin(attempt: JoinAttempt): void {
    this.#state.audit.append({
      group: 'join',
      command: 'attempt',
      via: 'https',
      address: attempt.address,
      operator: null,
      session: null,
      params: { ...attempt },
      outcome: attempt.outcome,
    });
  }
}

/** Removes containers left over from this host's previous cluster membership and returns their names. */
async function removePreviousMembership(
  life: MemberLifecycle,
): Promise<Pick<JoinOutcome, 'ended'>> {
  const ended = await life.workload.removePreviousMembership();
  return ended.length === 0 ? {} : { ended };
}

/**
 * Sets a new environment's feature level to the highest that this release supports, since it has no hosts with older
 * releases. Throws DISK_FULL.
 */
async function initEnvironment(node: NodeApi, session: EditSession): Promise<void> {
  const { env } = node;
  const edit = { message: `create environment ${env}`, puts: newEnvironmentPuts(knownLevel) };
  const edited = Promise.withResolvers<void>();
  node.edit(session, `env/${env}`, edit, (result) => {
    if (result instanceof ClusterError) edited.reject(result);
    else edited.resolve();
  });
  await edited.promise;
}

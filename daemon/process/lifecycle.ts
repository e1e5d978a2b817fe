/**
 * Owns everything that exists only while this host is a cluster member: cluster state and networking, leases, alerts,
 * image and file transfers, remote calls and the services.
 *
 * The constructor creates all parts, and `start` starts them in order. The daemon's Unix socket keeps responding in the
 * meantime.
 */
import { join } from 'node:path';
import { AlertWatch } from '../health/alerts/watch.ts';
import { diskFaults } from '../health/alerts/host-faults.ts';
import type { Symptom } from '../base/problem.ts';
import { defaultConfig } from '../base/config.ts';
import { refuse } from '../base/errors.ts';
import { leaseRootOf, Leases, type GuardOptions } from '../exclusive/leases.ts';
import { freeBytes } from '../health/load/free-bytes.ts';
import { BlobTransfer } from '../net/blob-transfer.ts';
import type { Bus, RemoteCaller } from '../operations/bus.ts';
import type {
  ClusterAccess,
  Control,
  LeaveOutcome,
  LeaveRequest,
} from '../operations/cluster/lifecycle.ts';
import { createRemoteCaller, serveRemoteCalls } from '../operations/remote.ts';
import { noLeases, type PlanningLeases } from '../plan/leases/planning-leases.ts';
import { BlobStore } from '../store/blobs.ts';
import type { JoinAttempt } from '../trust/join-server.ts';
import { Workload } from './workload.ts';
import { LocalMember, type MemberSettings, type MemberState } from '../member/local-member.ts';
import { alertReminder } from '../health/alerts/alert-rows.ts';
import type { Api } from '../api/create-api.ts';
import { localAddresses, reachableAt } from '../net/local-addresses.ts';
import { addressPort } from '../net/format-address.ts';
import type { MachineControl } from '../member/machine-control.ts';
import { exitGuard, heldBy } from '../exclusive/leave.ts';
import { blobAccess } from '../member/blob-access.ts';
import { originCheck } from '../trust/call-origin.ts';
import type { DoctorAnswer } from '../answers/doctor.ts';
import { publicAddressesOf } from '../../crdt/addresses/public-address.ts';
import type { InviteDeps } from '../operations/cluster/invite.ts';
import type { SoleCopy } from '../operations/data/copy-survey.ts';
import { lossRecord } from '../operations/data/sole-copies.ts';
import { factAsker, serveFacts, type AskFact } from '../member/current-facts.ts';
import {
  ownSoleCopies,
  refuseToLeave,
  soleCopiesAfterHandover,
} from '../operations/cluster/leave-check.ts';
import { callOf } from '../commands/call.ts';

export interface DaemonSettings extends MemberSettings {
  readonly api: { readonly address: string; readonly port: number };
  readonly hostsFile: string | null;
  readonly refusesTasks: boolean;
  readonly https: 'all' | 'no-ui' | 'no-api';
  readonly guard: GuardOptions;
}

export interface MemberLifecycleOptions extends MemberState {
  readonly settings: DaemonSettings;
  /** The HTTPS API is available only on members, because it needs a certificate from the cluster. */
  readonly api: Pick<Api, 'openHttps' | 'closeHttps' | 'setCertificate'>;
  /** Runs the operations that other hosts request from this one. */
  readonly bus: Bus;
  readonly machine: MachineControl;
  readonly renderInvitation: InviteDeps['renderInvitation'];
  readonly onJoinAttempt: (attempt: JoinAttempt) => void;
}

const blobChunkBytes = 256 << 10;
const readyWithinMs = 10_000;

export class MemberLifecycle {
  readonly member: LocalMember;
  readonly cluster: ClusterAccess;
  readonly leases: Leases;
  readonly blobs: BlobTransfer;
  readonly remote: RemoteCaller;
  readonly askFact: AskFact;
  readonly workload: Workload;
  readonly #options: MemberLifecycleOptions;
  readonly #alerts: AlertWatch;
  #apiPort = 0;
  #starting: Promise<void> = Promise.resolve();

  /** Throws ROSTER_LOST if the stored list of cluster members is missing or does not include this host. */
  constructor(options: MemberLifecycleOptions) {
    const { settings, store } = options;
    const { paths, clock, log, version } = settings;
    this.#options = options;
    let leases: Leases | null = null;
    const member = new LocalMember({
      ...options,
      ...settings,
      leases: lazyLeases(() => leases, leaseRootOf(paths.run)),
      apiPort: () => this.#apiPort,
      onCertificate: (certificate) => options.api.setCertificate(certificate),
    });
    this.member = member;
    this.cluster = clusterAccess(member, { ...settings.api, port: () => this.#apiPort });
    this.leases = leases = new Leases({
      ...settings,
      member,
      stateDir: paths.state,
      runDir: paths.run,
      hostKeys: store.identity.keyPair,
    });
    this.#alerts = new AlertWatch({
      node: member.node,
      leases: leases.link,
      clock,
      version,
      faults: () => this.#faults(),
    });
    this.blobs = createBlobTransfer(options, member);
    this.remote = makeRemoteCaller(settings, member);
    this.askFact = factAsker(member, log);
    this.workload = new Workload({
      ...settings,
      member,
      store,
      machine: options.machine,
      askFact: this.askFact,
      blobs: this.blobs,
      leases,
      runDir: paths.run,
      socket: paths.socket,
      userData: (invitation) => {
        const { caPem, node } = member;
        return options.renderInvitation(
          { ...invitation, caPem, clusterName: node.clusterName, peers: this.cluster.apiPeers() },
          'cloud-init',
        );
      },
      selfTest: () => {
        const call = callOf('cluster/doctor', { unattended: true });
        return options.bus.run(call, { via: 'socket', session: null }) as Promise<DoctorAnswer>;
      },
    });
  }

  /** The port of the HTTPS API, or 0 while it is not listening. */
  get apiPort(): number {
    return this.#apiPort;
  }

  start(): Promise<void> {
    this.#starting = this.#start();
    return this.#starting;
  }

  async #start(): Promise<void> {
    const { settings, api } = this.#options;
    const { member, leases } = this;
    await member.start();
    serveFacts(member);
    leases.start();
    this.#alerts.start();
    leases.jobs.register(alertReminder(member.node, leases.link, () => settings.clock.wallMs()));
    const certificate = await member.certificate.start();
    this.#apiPort = await api.openHttps({ ...settings.api, certificate });
    this.#serveCalls();
    member.ownFact.publish();
    await this.workload.start();
  }

  /** Stops the daemon's cluster components. The services on this host keep running. */
  async stop(): Promise<void> {
    await this.workload.stop();
    this.#alerts.stop();
    await this.leases.stop();
    await this.member.stop();
  }

  /**
   * Leaves the cluster: releases this host's leases, notifies the other members and removes the resources managed by
   * Trellis. Call `purge` afterward. Unless forced, throws CONFLICT if no member is reachable, and SOLE_COPY if data
   * would be lost.
   */
  async leave(
    { isForced, reason, onDecided }: LeaveRequest,
    control: Control,
  ): Promise<Pick<LeaveOutcome, 'toldPeers' | 'soleCopies'>> {
    // Only a plugin that has started can remove its containers and rules.
    if (!this.workload.isStarted) control.progress('waiting for the daemon to finish starting');
    // A host must also be able to leave after a failed start.
    await Promise.allSettled([this.#starting]);
    const { node, network } = this.member;
    const isOut = node.exclusion() !== null;
    const others = isOut ? [] : node.allMembers().filter((other) => !other.isSelf);
    if (others.length > 0 && network.connected().length === 0 && !isForced)
      refuse(
        'cannot leave the cluster because no other member is reachable',
        'reconnect this host, or use --force and then run `trellis host remove` on another host',
      );
    const soleCopies = await this.#handOver(isForced, control);
    await this.workload.prepareToLeave();
    await onDecided?.();
    control.progress('notifying the other hosts');
    const lost = lossRecord(soleCopies, this.#options.settings.clock.wallMs());
    const name = this.member.ownFact.hostName();
    const wasWitness = this.workload.isWitness();
    const toldPeers = await this.member.depart(reason, lost);
    if (others.length > 0 && toldPeers === 0)
      control.progress(
        `warning: no other host was reached; run \`trellis host remove ${name}\` on one of them`,
      );
    control.progress('removing Trellis resources from this host');
    const left = await this.workload.purge(wasWitness);
    for (const what of left) control.progress(`could not remove ${what}`);
    try {
      this.member.logins.logout(null);
    } catch (error) {
      this.#options.settings.log.warn('logout.failed', { error: String(error) });
    }
    return { toldPeers, soleCopies };
  }

  /**
   * Gives up the leases and the vote, which takes the other hosts, and returns the data that only this host has
   * afterward. If that is a reason to stay, it throws SOLE_COPY and the host acquires leases again.
   */
  async #handOver(isForced: boolean, control: Control): Promise<readonly SoleCopy[]> {
    const { node, ownFact } = this.member;
    // A plugin reports its data only after it has examined this host.
    await ownFact.whenReady(readyWithinMs);
    const sources = { node, askFact: this.askFact, clock: this.#options.settings.clock };
    const before = await ownSoleCopies(sources, { willHandOver: true });
    if (!isForced) refuseToLeave(node, before);
    // A standby may have failed since the first check.
    const checkAgain = async (): Promise<readonly SoleCopy[]> => {
      const after = await soleCopiesAfterHandover(sources, before, () => heldBy(this.leases));
      if (!isForced) refuseToLeave(node, after);
      return after;
    };
    try {
      const progress = (text: string): void => control.progress(text);
      const kept = await this.leases.leave(control.signal, progress, checkAgain);
      for (const what of kept) control.progress(`warning: ${what}`);
      return await checkAgain();
    } catch (error) {
      this.leases.stay();
      throw error;
    }
  }

  /** Stops everything, including the guard, without releasing leases or telling other hosts. */
  async abandon(): Promise<void> {
    await this.closeHttps();
    await this.workload.stop();
    await exitGuard(this.leases.link, this.#options.settings.log);
    await this.stop();
  }

  async closeHttps(): Promise<void> {
    await this.#options.api.closeHttps();
    this.#apiPort = 0;
  }

  /**
   * Stops everything, including the separate process that manages leases (the guard), and removes that process's files.
   * Used when this host is no longer in a cluster.
   */
  async purge(): Promise<void> {
    await this.workload.stop();
    await this.leases.purge();
    await this.stop();
  }

  #serveCalls(): void {
    const { settings, store, bus } = this.#options;
    const { node, network, roster } = this.member;
    serveRemoteCalls({
      clusterId: node.clusterId,
      self: node.self.host,
      net: network,
      bus,
      roster,
      clock: settings.clock,
      log: settings.log,
      checkOrigin: originCheck(node),
      pastCallsFile: join(store.stateDir, 'past-calls'),
      onLate: (session) => node.replica.late.ofOther(session, 'a command'),
    });
  }

  #faults(): readonly Symptom[] {
    const free = freeBytes(this.#options.store.stateDir);
    return [
      ...diskFaults(free, defaultConfig.diskFloorBytes, this.workload.disks.current()),
      ...this.workload.faults(),
    ];
  }
}

/**
 * Returns a proxy for the lease manager, which is created after the node that uses it. The proxy looks it up on every
 * call, and reports no leases until it exists.
 */
function lazyLeases(leases: () => PlanningLeases | null, leaseRoot: string): PlanningLeases {
  const now = (): PlanningLeases => leases() ?? noLeases;
  return {
    held: () => now().held(),
    holders: () => now().holders(),
    grants: () => now().grants(),
    voters: () => now().voters?.() ?? [],
    plannerLease: () => now().plannerLease(),
    jobTurns: () => now().jobTurns?.() ?? new Map(),
    leaseRoot,
  };
}

function createBlobTransfer(
  { settings, store }: MemberLifecycleOptions,
  member: LocalMember,
): BlobTransfer {
  const { random, log } = settings;
  const blobs = new BlobStore({
    dir: store.blobsDir,
    diskFloorBytes: defaultConfig.diskFloorBytes,
    chunkBytes: blobChunkBytes,
    log,
  });
  const mayRead = blobAccess(member.node, blobs);
  return new BlobTransfer({ store: blobs, peers: member.network.blobs, mayRead, random, log });
}

function makeRemoteCaller({ clock }: DaemonSettings, member: LocalMember): RemoteCaller {
  return createRemoteCaller({
    clusterId: member.node.clusterId,
    net: member.network,
    nodeOf: (host) => member.nodeOf(host),
    sessionRecord: (id) => member.roster.session(id)?.signed ?? null,
    sign: (id, bytes) => member.sessions.sign(id, bytes),
    clock,
  });
}

/**
 * Builds the interface through which the `cluster` and `operator` commands access this host's membership, logins and
 * peers. The port of the HTTPS API is 0 while it is not listening.
 */
function clusterAccess(
  member: LocalMember,
  api: { readonly address: string; port(): number },
): ClusterAccess {
  const { node, roster, logins, sessions, caPem, certificate, ownFact, addresses } = member;
  return {
    node,
    roster,
    sessions,
    caPem,
    mayWrite: (session, doc) => node.mayWrite(session, doc),
    apiPeers: () => {
      const isLive = (liveness: string): boolean => liveness === 'alive' || liveness === 'suspect';
      const others = node.members().filter(({ isSelf, liveness }) => !isSelf && isLive(liveness));
      const declared = node
        .hosts()
        .flatMap((host) => (host.id === node.self.host ? publicAddressesOf(host) : []));
      const own = [ownFact.advertise(), ...declared].map((one) => addressPort(one, api.port()));
      return [...own, ...others.flatMap((other) => addresses.apiOf(other.node) ?? [])];
    },
    dialAt: (peer, address) => {
      addresses.give(peer, address);
      member.network.rosterChanged();
    },
    login: (request) => logins.login(request),
    keep: (record) => member.keep(record),
    begin: (login, isKept) => logins.begin(login, isKept),
    openBrowserSession: (loginKey) => logins.openBrowserSession(loginKey),
    webPage: () => {
      const all = [ownFact.advertise(), ...localAddresses().map(({ address }) => address)];
      return {
        addresses: reachableAt(api.address, all).map((one) => addressPort(one, api.port())),
        fingerprint: certificate.fingerprint(),
      };
    },
    enter: (request) => logins.enter(request),
    unlocked: (seed) => logins.unlocked(seed),
    logout: (operator) => Promise.resolve(logins.logout(operator)),
  };
}

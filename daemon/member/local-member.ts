/**
 * The components that make this host a cluster member: its node on the peer network, its operator logins, and the
 * handling of hosts that want to join. `member/lifecycle.ts` creates and stops them.
 */
import { join } from 'node:path';
import type { HostId, NodeId } from '../../crdt/ids.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import type { DataLoss, SignedBytes } from '../../crdt/records.ts';
import { ClusterError } from '../base/errors.ts';
import { Gateway } from '../net/gateway.ts';
import { localAddresses, watchLocalAddresses } from '../net/local-addresses.ts';
import { PeerNetwork } from '../net/peer-network.ts';
import { tcpMultiaddr } from '../net/format-address.ts';
import type { EditSession, MemberInfo } from '../node-api.ts';
import type { PlanningLeases } from '../plan/leases/planning-leases.ts';
import type { Log, Random } from '../base/ports.ts';
import type { Right } from '../replication/access/authorization.ts';
import { assertWritable } from '../store/durable.ts';
import type { Store } from '../store/open-store.ts';
import { ApiCertificate } from '../trust/api-certificate.ts';
import { pemOf, type Certificate, type CertificateAuthority } from '../trust/certificates.ts';
import {
  createRevocation,
  createLoginRevocation,
  loginsToRevoke,
  pendingRevocations,
} from '../trust/revocations.ts';
import { introduce } from '../trust/introduce.ts';
import { readIssuingKey } from '../trust/issuing-key.ts';
import { requiredRelease } from '../trust/join-level.ts';
import { JoinProgress, progressTopic } from '../trust/join-progress.ts';
import { Admission, type JoinAttempt } from '../trust/join-server.ts';
import type { PeerHint } from '../trust/join-wire.ts';
import { Logins } from '../trust/login.ts';
import { rosterView, type RosterAccess } from '../trust/roster-access.ts';
import { AuditHeads, auditTopic } from './audit/audit-heads.ts';
import { Introductions } from './introductions.ts';
import { LocalHostFact, lastAddressOf, type HostSettings } from './local-host-fact.ts';
import { PeerAddresses, natAddresses } from './peer-addresses.ts';
import { SessionWatch } from './session-watch.ts';
import { TrellisNode } from './node/node.ts';
import { systemCrypto } from '../base/crypto.ts';
import { LatestFile } from '../store/latest-file.ts';
import { bootIdPath } from '../../crdt/facts/boot-id.ts';
import { scaledTimeouts } from './timeouts.ts';
import type { Paths } from '../base/paths.ts';
import type { Membership } from './membership-file.ts';
import { PluginErrors } from './problems/plugin-errors.ts';
import type { DamagedFiles } from './problems/damaged-files.ts';
import { z } from 'zod';
import { textAs } from '../../crdt/shapes.ts';
import { defineState, readState } from '../system/state.ts';
import { Timers } from '../../plugins/timers.ts';
import { readTextOrEmpty } from '../base/system-calls.ts';
import { damagedMachineFile } from '../store/machine-file.ts';
import { activeProjects } from '../replication/access/permissions.ts';
import { AccessTokens } from '../trust/access-tokens.ts';
import { refused } from '../trust/member-record.ts';

export interface MemberSettings extends HostSettings {
  readonly paths: Paths;
  readonly random: Random;
  readonly log: Log;
}

export interface MemberState {
  readonly store: Store;
  readonly membership: Membership;
  /**
   * The names of the state files that were restored from their backup copies. Each is reported to operators as a
   * damaged file.
   */
  readonly repaired: string[];
  readonly damaged: DamagedFiles;
}

export interface LocalMemberOptions extends MemberSettings, MemberState {
  readonly leases: PlanningLeases;
  /** Returns the port of the HTTPS API, or 0 while it is not listening. */
  readonly apiPort: () => number;
  onJoinAttempt(attempt: JoinAttempt): void;
  onCertificate(certificate: Certificate): void;
}

/**
 * How long to let the record of a new member reach the other members before responding to the joining host. Members
 * that miss it receive it in a later periodic sync.
 */
const admitPushMs = 300;
const checkIntervalMs = 60_000;

const volumes = z.array(z.tuple([z.string(), z.string()]));
export const keptDataState = defineState({
  name: 'kept-data.json',
  shape: z.object({ hosts: z.array(z.tuple([textAs<HostId>(), volumes])) }),
  empty: { hosts: [] },
  ifDamaged: {
    report:
      'this host may not know which offline hosts have data in volumes, so their services may start elsewhere without it',
  },
});

export class LocalMember {
  readonly node: TrellisNode;
  readonly network: PeerNetwork;
  readonly roster: RosterAccess;
  readonly logins: Logins;
  readonly tokens: AccessTokens;
  readonly admission: Admission;
  readonly certificate: ApiCertificate;
  readonly auditHeads: AuditHeads;
  readonly sessionWatch: SessionWatch;
  readonly addresses: PeerAddresses;
  readonly ownFact: LocalHostFact;
  readonly damaged: DamagedFiles;
  readonly pluginErrors: PluginErrors;
  /** Changes on every boot. If it is empty, as outside Linux, reboots go undetected. */
  readonly bootId = readTextOrEmpty(bootIdPath(process.env)).trim();
  readonly caPem: string;
  readonly #options: LocalMemberOptions;
  readonly #gateway: Gateway;
  readonly #introductions: Introductions;
  readonly #joinProgress: JoinProgress;
  readonly #timers: Timers;
  #stopWatching: () => void = () => {};

  /** Throws ROSTER_LOST or STATE_DAMAGED if the stored state is unusable. */
  constructor(options: LocalMemberOptions) {
    const { store, membership, paths, log, clock } = options;
    this.#options = options;
    this.damaged = options.damaged;
    this.pluginErrors = new PluginErrors(clock, log);
    this.#timers = new Timers(clock);
    this.#gateway = new Gateway(log);
    this.addresses = new PeerAddresses(
      membership.hints,
      (node) => this.node.fact(hostTopic, node)?.value,
      (node) => this.#natAddressesOf(node),
    );
    [this.node, this.network] = this.#createNode();
    this.roster = rosterView(this.node.replica.roster, {
      add: (signed) => this.node.addRecord(signed),
      knownOf: (ended) => this.node.replica.knownOf(ended),
    });
    this.node.start();
    this.ownFact = this.#createHostFact();
    const authority = this.#authority();
    this.sessionWatch = new SessionWatch({ clock, isOver: (session) => this.#isOver(session) });
    this.logins = new Logins({
      // The directory is specific to this host, because several daemons may share a run directory.
      runDir: join(paths.run, store.identity.hostId.slice(0, 8)),
      bootId: this.bootId,
      clusterId: membership.clusterId,
      host: store.identity.hostId,
      roster: this.roster,
      wallMs: () => clock.wallMs(),
      log,
      onEnd: () => this.sessionWatch.look(),
    });
    this.tokens = new AccessTokens(this.roster, this.logins, clock);
    this.caPem = pemOf(authority.caCertificate);
    const issuing = readIssuingKey(store.stateDir, authority.caCertificate, options.repaired);
    for (const name of options.repaired)
      this.node.noteDamage({
        name,
        kind: 'corrupt',
        setAside: null,
        detail: 'it was restored from its backup copy',
      });
    const risk =
      'this host may be a clone; make sure that no other machine runs a copy of its disk';
    this.damaged.report(join(store.stateDir, damagedMachineFile), risk);
    this.certificate = this.#createCertificate(authority.name, issuing);
    this.#joinProgress = new JoinProgress({
      clock,
      publish: (fact) => this.node.publishFact(progressTopic, fact),
    });
    this.admission = this.#createAdmission(issuing);
    this.auditHeads = new AuditHeads({
      stateDir: store.stateDir,
      reportDamage: this.damaged.report,
      self: this.node.self.node,
      clock,
      log,
      members: () => this.node.members().map(({ node }) => node),
      facts: () => this.node.facts(auditTopic),
    });
    this.#introductions = new Introductions({
      clock,
      log,
      introduce: (node) => this.#introduceTo(node),
    });
  }

  get sessions(): Logins['sessions'] {
    return this.logins.sessions;
  }

  async start(): Promise<void> {
    await this.network.start();
    this.logins.resume();
    this.#revokeStaleKeys();
    this.#timers.every(checkIntervalMs, () => this.#revokeStaleKeys());
    this.#timers.every(checkIntervalMs, () => this.auditHeads.look());
    this.ownFact.publish();
    this.node.onChange((isOnlyReports) => isOnlyReports || this.#onNodeChange());
    this.#stopWatching = watchLocalAddresses(() => {
      this.ownFact.publish();
      this.network.rosterChanged();
      void this.certificate
        .refresh()
        .catch((error: unknown) =>
          this.#options.log.warn('api.certificate-failed', { error: String(error) }),
        );
    });
  }

  async stop(): Promise<void> {
    this.#introductions.stop();
    this.#joinProgress.stop();
    this.sessionWatch.stop();
    this.#timers.stop();
    this.pluginErrors.stop();
    this.#stopWatching();
    this.#gateway.stop();
    this.certificate.stop();
    this.node.stop();
    await this.network.stop();
  }

  // ---- Authorization ----

  mayAct({ id }: EditSession, right: Right, env: string | null): boolean {
    const { roster } = this.node.replica;
    const signer = roster.signer(id);
    return signer !== null && roster.authorization().mayAct(signer, { right, env });
  }

  projectsOf({ id }: EditSession, env: string): readonly string[] {
    return activeProjects(this.node.replica.roster, id, `env/${env}`);
  }

  /**
   * Whether a session has expired, been revoked or been closed. This also covers local logins that other hosts never
   * learned of.
   */
  #isOver({ id, expiresAtWallMs }: EditSession): boolean {
    if (expiresAtWallMs <= this.#options.clock.wallMs() || this.roster.endOf(id) !== null)
      return true;
    const host = this.roster.session(id)?.host;
    return host === this.node.self.host && this.logins.isOver(id);
  }

  nodeOf(host: HostId): NodeId | null {
    const members = this.node.replica.roster.members().values();
    return members.find((member) => member.host === host)?.node ?? null;
  }

  // ---- Membership and login records ----

  /**
   * Persists a signed record and replicates it. Throws JOIN_REFUSED or DISK_FULL. After DISK_FULL the record is in
   * effect anyway, and is written once there is space.
   */
  async keep(record: SignedBytes): Promise<void> {
    const written = Promise.withResolvers<void>();
    const outcome = this.node.addRecord(record, (error) => {
      if (error === undefined) return written.resolve();
      const details = { dir: this.#options.store.stateDir, reason: error.message, isApplied: true };
      written.reject(new ClusterError('DISK_FULL', details, error));
    });
    if (outcome.kind === 'added' || outcome.kind === 'known') return written.promise;
    throw refused(outcome.reason, 'ask for a new invitation');
  }

  /**
   * Persists and replicates a record that adds or removes a member, and updates the network connections immediately.
   * Throws the same errors as `keep`.
   */
  async keepMember(record: SignedBytes): Promise<void> {
    await this.keep(record);
    this.network.rosterChanged();
  }

  /**
   * Removes a member from the cluster and revokes the logins created on it. Throws LOGIN_REQUIRED, FORBIDDEN or
   * DISK_FULL.
   */
  async removeMember(
    session: EditSession,
    node: NodeId,
    reason: string,
    lost?: DataLoss,
  ): Promise<void> {
    const member = this.node.replica.roster.memberEver(node);
    const env = member?.record.env ?? this.node.env;
    if (!this.node.mayWrite(session.id, `env/${env}`)) {
      throw new ClusterError('FORBIDDEN', { operator: session.operator, action: 'remove a host' });
    }
    // A removal takes several records, so a full disk would leave it half done.
    assertWritable(this.#options.store.stateDir);
    const sign = (bytes: Uint8Array): Uint8Array => this.sessions.sign(session.id, bytes);
    const ending = { by: session.id, reason, sign };
    const logins = loginsToRevoke(this.roster, session.id, (one) => one.host === member?.host);
    for (const one of logins) await this.keep(createLoginRevocation(this.roster, one, ending));
    await this.keepMember(
      createRevocation(this.roster, { subject: 'member', id: node }, { ...ending, lost }),
    );
  }

  /** Announces that this host is leaving the cluster. Returns the number of connected members that were notified. */
  async depart(reason = 'left', lost?: DataLoss): Promise<number> {
    const { clock, store } = this.#options;
    const { nodeId, keyPair } = store.identity;
    this.ownFact.publish({ isLeaving: true });
    this.logins.logout(null);
    const record = createRevocation(
      this.roster,
      { subject: 'member', id: nodeId },
      { by: 'self', reason, lost, sign: (bytes) => keyPair.sign(bytes) },
    );
    this.node.membership.leave(clock.monotonicMs());
    const notified = this.network.connected().length;
    this.node.addRecord(record);
    await this.#timers.pause(admitPushMs);
    return notified;
  }

  // ---- Internals ----

  /** Creates the node and its network together, because each depends on the other. Neither is started. */
  #createNode(): [TrellisNode, PeerNetwork] {
    const { membership, store, listen, leases, clock, random, log } = this.#options;
    const { clusterId } = membership;
    const { identity, storage, stateDir } = store;
    const { config, limits } = scaledTimeouts();
    const network = new PeerNetwork({
      seed: identity.seed,
      clusterId,
      listen,
      isMember: (peer) => node.replica.roster.members().has(peer),
      addressesOf: (peer) => this.addresses.of(peer),
      nameOf: (peer) => node.allHosts().find((host) => host.node === peer)?.name ?? null,
      roster: () => [...node.replica.roster.members().keys()],
      log,
      config,
      limits,
      random,
    });
    const dataFile = new LatestFile(join(stateDir, keptDataState.name));
    const node = new TrellisNode({
      clusterId,
      self: { node: identity.nodeId, host: identity.hostId },
      keys: identity.keyPair,
      incarnation: identity.incarnation,
      ports: { clock, random, network, storage, crypto: systemCrypto, log },
      config,
      signer: {
        sign: (session, bytes) => this.sessions.sign(session, bytes),
        retire: (session) => this.logins.retire(session),
      },
      pluginCalls: this.pluginErrors,
      hasGateway: () => this.#gateway.answers(),
      leases,
      dataFile: {
        read: () => readState(keptDataState, { stateDir, reportDamage: this.damaged.report }).hosts,
        keep: (text) => dataFile.keep(text, log),
      },
      onDead: (peer) => network.disconnect(peer, 'dead'),
    });
    return [node, network];
  }

  #createHostFact(): LocalHostFact {
    const known = this.node.replica.journal.addresses();
    return new LocalHostFact({
      ...this.#options,
      node: this.node,
      bootId: this.bootId,
      lastAddress: lastAddressOf(this.node.self.node, known),
      peerPort: () => this.network.port(),
    });
  }

  /**
   * Returns the cluster's founding record, which contains its name and CA certificate. Throws ROSTER_LOST if the
   * membership records are missing and must be recovered (see `member/roster-recovery.ts`).
   */
  #authority(): NonNullable<ReturnType<RosterAccess['authority']>> {
    const authority = this.roster.authority();
    if (authority !== null && this.node.replica.roster.memberEver(this.node.self.node) !== null)
      return authority;
    this.node.stop();
    throw new ClusterError('ROSTER_LOST', { seconds: 0 });
  }

  #createCertificate(clusterName: string, authority: CertificateAuthority): ApiCertificate {
    const { store, clock, log } = this.#options;
    return new ApiCertificate({
      dir: store.stateDir,
      authority,
      clusterName,
      hostName: () => this.ownFact.hostName(),
      addresses: () => [
        ...new Set([this.ownFact.advertise(), ...localAddresses().map((entry) => entry.address)]),
      ],
      clock,
      log,
      onRenewed: (certificate) => this.#options.onCertificate(certificate),
    });
  }

  #createAdmission(issuing: CertificateAuthority): Admission {
    const { store, clock, log } = this.#options;
    return new Admission({
      roster: this.roster,
      hostKeys: store.identity.keyPair,
      issuingKeyPem: issuing.keyPem,
      peers: () => this.#peerHints(),
      requiredRelease: (env) => requiredRelease(this.node, env),
      admit: (record) => this.keepMember(record),
      settled: () => this.#timers.pause(admitPushMs),
      onAttempt: (attempt, fault) => {
        this.#joinProgress.note(attempt, fault);
        this.#options.onJoinAttempt(attempt);
      },
      isHeard: (host) => this.node.fact(hostTopic, host) !== null,
      onReturn: (removed) => this.node.exclusions.recordContact(removed),
      clock,
      log,
    });
  }

  /**
   * Revokes this host's expired logins, so that other hosts learn of an expiry promptly, and other outdated keys for
   * which no host has issued a revocation yet.
   */
  #revokeStaleKeys(): void {
    // Listing the sessions closes the expired ones as a side effect.
    this.sessions.list();
    const session = this.logins.current()?.id;
    // Until this host is ready, it may not have received everything that other hosts have signed.
    if (session === undefined || !this.ownFact.isReady) return;
    const revocations = pendingRevocations(this.roster, {
      session,
      sign: (bytes) => this.sessions.sign(session, bytes),
      nowWallMs: this.#options.clock.wallMs(),
      isHeard: (host) => this.node.isInStep(host),
    });
    for (const record of revocations) this.node.addRecord(record);
  }

  #onNodeChange(): void {
    this.network.rosterChanged();
    this.sessionWatch.look();
    this.ownFact.publish();
    this.#introductions.look(this.#others());
  }

  /**
   * Sends the signed records that prove this host's membership to the HTTPS API of a member that rejects this host's
   * connections.
   */
  async #introduceTo(node: NodeId): Promise<void> {
    const peer = this.addresses.apiOf(node);
    if (peer === null) return;
    const self = this.node.self.node;
    const removal = await introduce({ roster: this.roster, self, peer, caPem: this.caPem });
    for (const record of removal) this.node.addRecord(record);
    this.network.rosterChanged();
  }

  #peerHints(): readonly PeerHint[] {
    const { node } = this.node.self;
    return [
      { node, addresses: [tcpMultiaddr(this.ownFact.advertise(), this.network.port())] },
      ...this.#others().map((other) => ({
        node: other.node,
        addresses: this.addresses.of(other.node),
      })),
    ];
  }

  #others(): readonly MemberInfo[] {
    return this.node.allMembers().filter((member) => !member.isSelf);
  }

  #natAddressesOf(node: NodeId): readonly string[] {
    const id = this.node.replica.roster.members().get(node)?.host;
    return id === undefined ? [] : natAddresses(this.node, { id, node });
  }
}

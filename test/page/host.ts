/**
 * Adds to a simulated node what `daemon/process/daemon.ts` adds to a real one: logins, API operations, calls from other hosts
 * and status facts.
 */
import { mkdirSync } from 'node:fs';
import { pinnedScript, renderInvitation } from '../../bootstrap/install/join-script.ts';
import { hex } from '../../crdt/ids.ts';
import { storageTopic, type StorageFact } from '../../crdt/facts/storage-fact.ts';
import { AlertWatch } from '../../daemon/health/alerts/watch.ts';
import { TokenTable } from '../../daemon/api/tokens.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import type { LeaseApi } from '../../daemon/exclusive/api.ts';
import type { LoadHistory } from '../../daemon/health/load/load-history.ts';
import { leaseFactOf, leaseTopic } from '../../daemon/exclusive/facts.ts';
import { silentLog } from '../../daemon/base/logger.ts';
import type { EditSession } from '../../daemon/node-api.ts';
import type { TrellisNode } from '../../daemon/member/node/node.ts';
import type { ListedSnapshot } from '../../plugins/storage/host/btrfs/replicator.ts';
import { createSnapshot } from '../../plugins/storage/host/btrfs/snapshots.ts';
import { scannerKey, type Scanner } from '../../plugins/logs/search/scan.ts';
import { balancerTopic } from '../../plugins/sites/schema/balancer-fact.ts';
import { DeploymentLogs } from '../../daemon/operations/deployments/deployment-log.ts';
import { allOperations } from '../../daemon/operations/all-operations.ts';
import { holdersOf } from '../../daemon/plan/leases/holders.ts';
import { Bus } from '../../daemon/operations/bus.ts';
import type { RemoteCaller, Right } from '../../daemon/operations/bus.ts';
import type { ClusterAccess, Lifecycle } from '../../daemon/operations/cluster/lifecycle.ts';
import { createRemoteCaller, serveRemoteCalls } from '../../daemon/operations/remote.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';
import { plannerLeaseOf } from '../../daemon/plan/leases/leases.ts';
import type { PlanningLeases } from '../../daemon/plan/leases/planning-leases.ts';
import type { Clock } from '../../daemon/base/ports.ts';
import { SessionWatch } from '../../daemon/member/session-watch.ts';
import { Displays } from '../../daemon/trust/displays.ts';
import { provenKeyOf } from '../../daemon/trust/codes.ts';
import {
  createRevocation,
  createLoginRevocation,
  loginsToRevoke,
} from '../../daemon/trust/revocations.ts';
import { Logins } from '../../daemon/trust/login.ts';
import { rosterView, type RosterAccess } from '../../daemon/trust/roster-access.ts';
import type { KitHost } from '../cluster-kit.ts';
import type { DaemonComponents } from '../sim/trellis-node.ts';
import type { PageEngine } from './engine.ts';
import {
  publishPartial,
  addressOf,
  guardPort,
  hostFactOf,
  inventoryOf,
  sizeOf,
  version,
} from './facts.ts';
import type { PageGuards } from './guards.ts';
import { simulatedLoad, simulatedHistory } from './load.ts';
import { projectsOfSession } from '../../daemon/replication/access/permissions.ts';
import { pageRuntime } from './runtime.ts';
import type { PageStreams } from './streams.ts';
import type { PageVault } from './vault.ts';
import { secretsTopic } from '../../plugins/secrets/vault/status.ts';
import { leaseFactsByOwner, leaseFactsOf } from '../../daemon/exclusive/reported-leases.ts';
import type { AuditEntry } from '../../daemon/member/audit/audit-line.ts';
import { originCheck } from '../../daemon/trust/call-origin.ts';
import { secretSource, type Blobs } from '../../plugins/api.ts';
import { AccessTokens } from '../../daemon/trust/access-tokens.ts';
import { describeLogin } from '../../daemon/operations/operators/operator.ts';
import { isOnline } from '../../crdt/model.ts';
import { publishedFact } from '../../daemon/member/current-facts.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { inventoryTopic } from '../../crdt/facts/inventory-fact.ts';
import { members } from '../../plugins/tokens/records.ts';

/** The state that all hosts of a simulated cluster share. */
export interface Shared {
  readonly dir: string;
  readonly caPem: string;
  /** The clock that users of the web UI see. It follows real time unless a test advances it. */
  readonly clock: Clock;
  readonly guards: PageGuards;
  readonly vault: PageVault;
  /** More plugin services, by their keys. `KEY HOST_ID` provides one to a single host. */
  readonly services: ReadonlyMap<string, object>;
  readonly streams: PageStreams;
  /** Returns a host's API port. Only the first host actually listens on its port. */
  apiPort(index: number): number;
}

export interface PageHostOptions {
  readonly shared: Shared;
  readonly host: KitHost;
  readonly index: number;
  readonly engine: PageEngine;
  /** The simulated host's clock since its last start. */
  readonly clock: Clock;
}

export class PageHost implements DaemonComponents {
  readonly signer: DaemonComponents['signer'];
  readonly leases: PlanningLeases;
  readonly tokens: TokenTable;
  readonly leaseApi: LeaseApi;
  readonly #options: PageHostOptions;
  readonly audited: AuditEntry[] = [];
  /** The quarantined storage data on this host. */
  asides: NonNullable<StorageFact['asides']> = [];
  /** The paths and devices that this host does not have. */
  missing: readonly string[] = [];
  /** Replaces the loopback address that this host advertises. */
  advertise: string | null = null;
  readonly #leaseListeners = new Set<() => void>();
  /** Created on first use, so that a large cluster does not build API operations for hosts that never receive a request. */
  #daemon: Daemon | null = null;
  #node: TrellisNode | null = null;

  constructor(options: PageHostOptions) {
    this.#options = options;
    const { shared, host } = options;
    this.tokens = new TokenTable(
      () => shared.clock.wallMs(),
      new Displays(`${shared.dir}/displays-${host.name}.json`, silentLog),
    );
    this.signer = {
      sign: (id, bytes) => this.daemon.logins.sessions.sign(id, bytes),
      retire: (id) => this.daemon.logins.retire(id),
    };
    this.leases = {
      held: () => shared.guards.heldBy(host.host),
      holders: () => (this.#node === null ? new Map() : holdersOf(leaseFactsOf(this.node))),
      grants: () => null,
      plannerLease: () =>
        shared.guards.heldBy(host.host).get(plannerLeaseOf(this.#node?.env ?? '')) ?? null,
      leaseRoot: '/run/trellis/guard/lease',
    };
    this.leaseApi = {
      status: () => shared.guards.status(host.host),
      look: async () => shared.guards.status(host.host),
      command: (command) => shared.guards.command(host.host, command),
      abstain: () => undefined,
      yieldsUntilWallMs: () => null,
      testGate: async () => ({ isOk: true }),
      facts: () => leaseFactsByOwner(this.node),
      onChange: (handle) => {
        this.#leaseListeners.add(handle);
        return () => void this.#leaseListeners.delete(handle);
      },
    };
  }

  get node(): TrellisNode {
    if (this.#node === null) throw new ClusterError('DAEMON_STARTING');
    return this.#node;
  }

  stopWork(): void {
    this.#daemon?.bus.stop();
  }

  get daemon(): Daemon {
    this.#daemon ??= new Daemon(this, this.#options);
    return this.#daemon;
  }

  started(node: TrellisNode): void {
    const { clock, shared } = this.#options;
    this.#node = node;
    this.publish();
    node.onChange(() => this.publish());
    new AlertWatch({ node, leases: this.leaseApi, clock, version, faults: () => [] }).start();
    serveRemoteCalls({
      checkOrigin: originCheck(node),
      clusterId: node.clusterId,
      self: node.self.host,
      net: shared.streams.of(node.self.node),
      bus: { run: (...call) => this.daemon.bus.run(...call) },
      roster: this.roster,
      clock: shared.clock,
      log: silentLog,
    });
  }

  get roster(): RosterAccess {
    const { node } = this;
    return rosterView(node.replica.roster, {
      add: (signed) => node.addRecord(signed),
      knownOf: (ended) => node.replica.knownOf(ended),
    });
  }

  /** Notifies the node that the guards have changed a lease. */
  leasesChanged(): void {
    if (this.#node === null) return;
    this.publish();
    this.#node.leasesChanged();
    for (const listener of this.#leaseListeners) listener();
  }

  /** Publishes this host's status facts. Unchanged facts are not sent again. */
  publish(): void {
    const { node } = this;
    const { shared, host, index } = this.#options;
    const name = node.hosts().find(({ id }) => id === node.self.host)?.name ?? host.name;
    const plan = node.committedPlan()?.pointerHash ?? null;
    const fact = hostFactOf(index, { name, apiPort: shared.apiPort(index), plan });
    node.publishFact(hostTopic, { ...fact, advertise: this.advertise ?? fact.advertise });
    publishPartial(node, inventoryTopic, inventoryOf(index));
    const status = shared.guards.status(node.self.host);
    node.publishFact(
      leaseTopic,
      leaseFactOf(status, guardPort, node.self.host, leaseFactsOf(node)),
    );
    if (node.envView().storage.size > 0) node.publishFact(storageTopic, this.#storageFact());
    if (node.envView().secrets.size > 0) node.publishFact(secretsTopic, shared.vault.factOf(node));
  }

  /** Reports every replica as in sync. Other tests cover replication lag. */
  #storageFact(): StorageFact {
    const view = this.node.desiredView('');
    return {
      v: 1,
      storage: (view?.storage ?? []).map(({ id, name, driver, lease, epoch, active }) => ({
        id,
        name,
        state: lease === null || epoch !== null ? 'active' : 'replica',
        epoch: epoch ?? active?.epoch ?? 0,
        version: 1,
        lagMs: driver === 'sync' ? 0 : null,
        isInSync: true,
        bytes: 3 * 2 ** 30,
        reason: null,
        hasFiles: true,
        ...(driver === 'sync' && { method: 'snapshots' as const }),
      })),
      ...(this.asides.length === 0 ? {} : { asides: this.asides }),
    };
  }
}

/** The part of a simulated host that handles logins and API requests. */
class Daemon {
  readonly bus: Bus;
  readonly logins: Logins;
  readonly access: ClusterAccess;
  readonly ends: SessionWatch;

  constructor(host: PageHost, { shared, engine, index }: PageHostOptions) {
    const { node, roster, tokens } = host;
    const { clock, dir, streams, caPem } = shared;
    const load = simulatedLoad(
      {
        name: node.self.host,
        ...sizeOf(index),
        running: () => engine.fact().instances.filter(({ state }) => state === 'running'),
      },
      clock,
    );
    const runDir = `${dir}/${node.self.host.slice(0, 8)}`;
    mkdirSync(runDir, { recursive: true });
    const wallMs = (): number => clock.wallMs();
    this.ends = new SessionWatch({
      clock,
      isOver: ({ id, expiresAtWallMs }) => {
        if (expiresAtWallMs <= clock.wallMs() || roster.endOf(id) !== null) return true;
        return roster.session(id)?.host === node.self.host && this.logins.isOver(id);
      },
    });
    const { clusterId } = node;
    this.logins = new Logins({
      runDir,
      clusterId,
      host: node.self.host,
      roster,
      wallMs,
      log: silentLog,
      onEnd: () => this.ends.look(),
    });
    this.access = accessOf(host, this.logins, {
      caPem,
      address: () => `${addressOf(index)}:${shared.apiPort(index)}`,
    });
    members.set(node, { ...this.access, node, sessions: this.logins.sessions });
    const lifecycle: Lifecycle = {
      cluster: () => this.access,
      host: { version, stateDir: dir, socket: `${dir}/api.sock` },
      init: notSimulated,
      join: notSimulated,
      leave: notSimulated,
    };
    const { sessions } = this.logins;
    const remote = createRemoteCaller({
      clusterId,
      net: streams.of(node.self.node),
      nodeOf: (id) => node.allHosts().find((one) => one.id === id)?.node ?? null,
      sessionRecord: (id) => node.replica.roster.anySession(id)?.signed ?? null,
      sign: (id, bytes) => sessions.sign(id, bytes),
      clock,
    });
    this.bus = new Bus({
      operations: allOperations({
        lifecycle,
        clock,
        tokens,
        displays: tokens.displays,
        tools: toolsOf(host, this.logins, load, shared),
        renderInvitation: async (target, form) => {
          const script = hex(systemCrypto.sha256(Buffer.from(pinnedScript())));
          const codeKey = provenKeyOf(target.code);
          const pins = { script, ...(codeKey === null ? {} : { codeKey }) };
          return renderInvitation({ ...target, pins }, form);
        },
      }),
      host: {
        node: () => node,
        leases: () => host.leaseApi,
        runtime: () => ({
          ...pageRuntime(engine, wallMs),
          ...(shared.services.get('runtime') as object),
        }),
        blobs: () => (shared.services.get('blobs') as Blobs | undefined) ?? noBlobs(),
        remote: (): RemoteCaller => remote,
        askFact: async (other, topic) =>
          isOnline(other) ? publishedFact(node, other.node, topic) : null,
      },
      mayAct: (session, right, env) => mayAct(node, session, right, env),
      projectsOf: ({ id }, env) => projectsOfSession(node.replica.roster, id, `env/${env}`),
      watch: (session) => this.ends.watch(session),
      audit: (entry) => void host.audited.push(entry),
      clock,
      log: silentLog,
    });
    node.onChange(() => this.ends.look());
  }
}

function mayAct(node: TrellisNode, { id }: EditSession, right: Right, env: string | null): boolean {
  const { roster } = node.replica;
  const signer = roster.signer(id);
  return signer !== null && roster.authorization().mayAct(signer, { right, env });
}

function accessOf(
  host: PageHost,
  logins: Logins,
  { caPem, address }: { readonly caPem: string; readonly address: () => string },
): ClusterAccess {
  const { node, roster } = host;
  return {
    node,
    roster,
    sessions: logins.sessions,
    caPem,
    mayWrite: (session, doc) => node.mayWrite(session, doc),
    apiPeers: () => [address()],
    dialAt: () => undefined,
    login: (request) => logins.login(request),
    begin: (login, isKept) => logins.begin(login, isKept),
    unlocked: (seed) => logins.unlocked(seed),
    enter: (request) => logins.enter(request),
    openBrowserSession: (loginKey) => logins.openBrowserSession(loginKey),
    webPage: () => ({ addresses: [address()], fingerprint: '' }),
    keep: async (record) => void node.addRecord(record),
    logout: async (operator) => logins.logout(operator),
  };
}

function toolsOf(
  host: PageHost,
  logins: Logins,
  load: LoadHistory,
  { vault, services, dir, clock }: Shared,
): HostTools {
  const { node, roster } = host;
  return {
    removeMember: async (session, member, reason) => {
      const sign = (bytes: Uint8Array): Uint8Array => logins.sessions.sign(session.id, bytes);
      const ending = { by: session.id, reason, sign };
      for (const one of loginsToRevoke(roster, session.id, ({ host }) => host === member.host))
        node.addRecord(createLoginRevocation(roster, one, ending));
      node.addRecord(createRevocation(roster, { subject: 'member', id: member.node }, ending));
    },
    machine: {
      isQuarantined: () => false,
      quarantine: notSimulated,
      resume: notSimulated,
      replaceIdentity: notSimulated,
      depart: notSimulated,
    },
    logInPerson: (token, group, person) => {
      const session = new AccessTokens(roster, logins, clock).sessionOfPerson(token, group, person);
      return { ...describeLogin(session), token: host.tokens.issue(session) };
    },
    rescanInventory: notSimulated,
    missingParts: (paths) => paths.filter((path) => host.missing.includes(path)),
    auditLines: () => [],
    unauthenticatedLines: () => [],
    auditFault: async () => null,
    auditHeadsOf: () => [],
    audit: () => undefined,
    authority: () => new Uint8Array(),
    advertise: null,
    probe: async () => null,
    tryProgram: async () => null,
    installCommand: () => '',
    keysFiles: () => [],
    faults: () => [],
    deploymentLogs: new DeploymentLogs(`${dir}/${node.self.host}`, () => null),
    measureData: async (_storage, path) => ({ hasData: !path.includes('empty'), bytes: 42e6 }),
    stateDiskFreeBytes: () => 40 * 2 ** 30,
    freeBytes: () => 40 * 2 ** 30,
    dataDisks: async () => [],
    load: () => load,
    plugin: (name) => {
      const provided = services.get(`${name} ${node.self.host}`) ?? services.get(name);
      if (provided !== undefined) return provided as never;
      if (name === scannerKey) return sampleLog(node.self.host) as never;
      if (name === 'usage-history') return { history: simulatedHistory } as never;
      if (name === 'task-runner') return { list: () => [], start: notSimulated } as never;
      if (name === 'check-agent') return { run: notSimulated } as never;
      if (name === 'secret-store') return vault as never;
      if (name === secretSource) return vault.sourceOf(node) as never;
      if (name === 'firewall') return { openings: async () => [], neverClosed: () => [] } as never;
      if (name === 'storage') {
        const changes = {
          accept: notSimulated,
          restoreAside: notSimulated,
          removeAside: notSimulated,
        };
        return { snapshots: sampleSnapshots, ...changes } as never;
      }
      if (name === 'certificates') return { upload: () => {}, renew: notSimulated } as never;
      if (name !== balancerTopic) throw new Error(`plugin ${name} is not simulated`);
      const sites = [...node.envView().sites.keys()];
      return {
        readiness: async () => ({ isInstalled: true, taken: [] }),
        rejectedResponse: async () => null,
        counts: async () => sites.map((site) => ({ site, requests: 1_234, errors: 5, open: 0 })),
      } as never;
    },
    guardSocket: () => '',
    stateDir: () => '',
  };
}

function sampleLog(host: string): Pick<Scanner, 'answer'> {
  const atMs = Date.UTC(2026, 0, 5);
  const line = {
    id: `${atMs}-${host}`,
    series: 'system',
    atMs,
    boot: 'a1b2c3',
    level: 'error',
    source: 'kernel',
    text: 'I/O error, dev sda, sector 81920',
  };
  const replies = { owners: [host], segments: [], lines: { lines: [line], next: '', damaged: [] } };
  return { answer: async ({ kind }) => replies[kind] };
}

function notSimulated(): Promise<never> {
  return Promise.reject(
    new ClusterError('CONFLICT', {
      reason: 'this host is simulated',
      todo: 'try it on a real one',
    }),
  );
}

function noBlobs(): never {
  throw new ClusterError('CONFLICT', { reason: 'this host is simulated', todo: 'try a real one' });
}

function sampleSnapshots(storage: string): readonly ListedSnapshot[] {
  return (['daily', 'manual', 'hourly', 'latest'] as const).map((reason, version) => {
    const [kind, label] = reason === 'manual' ? [reason, 'before-import'] : ['auto' as const, ''];
    const atMs = Date.UTC(2026, 0, 5, 9 + version, 59, 59);
    return { ...createSnapshot({ atMs, storage, epoch: 1, version, kind, label }), reason };
  });
}

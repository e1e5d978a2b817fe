/**
 * The interface through which `init`, `join`, `leave` and the other cluster and operator operations manage this
 * daemon's membership. `daemon/process/daemon.ts` implements it by starting and stopping the node in this process.
 */
import type { NodeId, SessionId } from '../../../crdt/ids.ts';
import { ClusterError } from '../../base/errors.ts';
import type { DocName, NodeApi, EditSession } from '../../node-api.ts';
import type { SignedBytes } from '../../../crdt/records.ts';
import type { SessionKeyring, Logins } from '../../trust/login.ts';
import type { ClusterOptions, RestoredOperators } from '../../trust/authority.ts';
import type { PluginKey } from '../../../plugins/api.ts';
import type { RosterAccess } from '../../trust/roster-access.ts';
import { sessionOf, type OperationContext } from '../operation.ts';
import type { SoleCopy } from '../data/copy-survey.ts';
import type { RestoreOutcome, InitOutcome, JoinOutcome } from '../../answers/cluster.ts';

export interface Lifecycle {
  /** The cluster that this daemon belongs to. Null before `init` or `join`, and after `leave`. */
  cluster(): ClusterAccess | null;
  /** Whether this machine has a member's state but is quarantined. `cluster` then returns null. */
  isQuarantined?(): boolean;
  /** Details of this daemon, available even before it joins a cluster. */
  readonly host: { readonly version: string; readonly stateDir: string; readonly socket: string };
  /**
   * Creates a single-host cluster (`trust/found.ts` generates the keys and records), persists it and starts the node.
   * The first operator is then logged in on this host. Fails with ALREADY_MEMBER, PASSPHRASE_WEAK or DISK_FULL, and
   * leaves nothing in the state directory in that case.
   */
  init(request: InitRequest, control: Control): Promise<InitOutcome>;
  /**
   * Joins a cluster over HTTPS (`trust/join-client.ts`), persists the response and starts the node. Fails with
   * ALREADY_MEMBER, INVITE_REFUSED, JOIN_REFUSED or JOIN_UNREACHABLE, and keeps only the host ID in that case.
   */
  join(request: JoinRequest, control: Control): Promise<JoinOutcome>;
  /**
   * Announces that this host is leaving, removes everything that the plugins manage on it, stops the node, and deletes
   * the keys and cluster state. Fails with SOLE_COPY, and stays a member in that case.
   */
  leave(request: LeaveRequest, control: Control): Promise<LeaveOutcome>;
}

export interface Control {
  readonly signal: AbortSignal;
  progress(text: string): void;
}

/** Returns the daemon's cluster, or throws NOT_INITIALISED if it has none. */
export function clusterOf(lifecycle: Lifecycle): ClusterAccess {
  const cluster = lifecycle.cluster();
  if (cluster === null) throw new ClusterError('NOT_INITIALISED');
  return cluster;
}

/** Access to the cluster that this daemon belongs to. */
export interface ClusterAccess extends Pick<
  Logins,
  'login' | 'enter' | 'unlocked' | 'begin' | 'openBrowserSession'
> {
  readonly node: NodeApi;
  readonly roster: RosterAccess;
  readonly sessions: SessionKeyring;
  readonly caPem: string;
  mayWrite(session: SessionId, doc: DocName): boolean;
  /** The 'address:port' of HTTPS APIs: this host's first, then those of online members. */
  apiPeers(): readonly string[];
  /** Sets an IP address to try first when connecting to a member, before its known addresses. Null removes the address. */
  dialAt(node: NodeId, address: string | null): void;
  /** Persists a signed record and sends it to the other hosts. Fails with JOIN_REFUSED or DISK_FULL. */
  keep(record: SignedBytes): Promise<void>;
  /**
   * The 'address:port' pairs at which browsers reach this host, preferred first, and the SHA-256 fingerprint of the
   * certificate that it serves.
   */
  webPage(): { readonly addresses: readonly string[]; readonly fingerprint: string };
  /** Returns the names of the operators who were logged out. */
  logout(operator: string | null): Promise<readonly string[]>;
}

export interface InitRequest extends Pick<
  ClusterOptions,
  'name' | 'env' | 'operator' | 'roles' | 'meta'
> {
  /** The operator's passphrase, or null to generate one. */
  readonly passphrase: string | null;
  /** The host's name, or null to use the system hostname converted to a DNS label. */
  readonly hostName: string | null;
  /**
   * The file to write the recovery key to (mode 0600, must not exist). If null, the key is returned once in the
   * response.
   */
  readonly recoveryFile: string | null;
  /** Set when no user will read the response. A generated passphrase is then also written to `recoveryFile`. */
  readonly isUnattended?: boolean;
  readonly restore?: Restore;
}

/** A backup that has been opened and verified. */
export interface Restore extends RestoredOperators {
  /** Writes its contents to the new cluster as the first operator. If this rejects, the cluster is discarded. */
  fill(
    context: OperationContext,
    find: <Service>(key: PluginKey<Service>) => Service | null,
  ): Promise<RestoreOutcome>;
}

export interface JoinRequest extends Pick<InitRequest, 'hostName'> {
  /** The 'address:port' of the HTTPS APIs to try, in order. */
  readonly peers: readonly string[];
  readonly caPem: string;
  readonly code: string;
  /** The host's roles. If empty, the roles of the invitation are used. */
  readonly roles: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
}

export interface LeaveRequest {
  /** Leave even if no other host could be notified, or this host has the only copy of some data. */
  readonly isForced: boolean;
  readonly reason?: string | undefined;
  /** Awaited after the last check, while the other hosts can still reach this one. */
  readonly onDecided?: () => Promise<void>;
}

export interface LeaveOutcome {
  readonly clusterId: string;
  readonly name: string;
  /** Number of online members that were notified that this host left. */
  readonly toldPeers: number;
  /** The data that only this host had when it left. */
  readonly soleCopies: readonly SoleCopy[];
}

export interface Signing {
  readonly session: EditSession;
  readonly sign: (bytes: Uint8Array) => Uint8Array;
}

/** Returns the means to sign membership and operator records in the caller's name. */
export function signerOf(
  cluster: ClusterAccess,
  context: OperationContext,
  action: string,
): Signing {
  const session = sessionOf(context, action);
  return { session, sign: (bytes) => cluster.sessions.sign(session.id, bytes) };
}

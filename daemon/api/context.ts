/**
 * The interface through which the HTTP API accesses the daemon. Its results are not cached between requests, because
 * the host can join or leave a cluster at any time.
 */
import type { SessionId } from '../../crdt/ids.ts';
import type { EditSession, NodeApi } from '../node-api.ts';
import type { Bus } from '../operations/bus.ts';
import type { Clock, Log } from '../base/ports.ts';
import type { Admission } from '../trust/join-server.ts';
import type { Metric } from '../health/load/prometheus.ts';
import type { TokenTable } from './tokens.ts';
import type { Mount } from './mount.ts';

export interface ApiContext {
  readonly bus: Bus;
  readonly tokens: TokenTable;
  readonly version: string;
  readonly clock: Clock;
  readonly log: Log;
  /** The flag that limits what is served over HTTPS, if any. */
  readonly https?: 'all' | 'no-ui' | 'no-api';
  node(): NodeApi | null;
  /**
   * Returns the session for a request over the unix socket: that of the given operator, or otherwise the most recent
   * one.
   */
  socketSession(operator?: string): EditSession | null;
  /** Returns the session of an access token, or null if this host is not in a cluster. Throws TOKEN_REFUSED. */
  tokenSession?(token: string): EditSession | null;
  /** Looks up a session. Returns null if it has expired or was revoked. */
  session(id: SessionId): EditSession | null;
  /** Returns the handler for join requests, or null if this host is not in a cluster. */
  admission(): Admission | null;
  /** Returns the join script (see `bootstrap/install/join-script.ts`), or null if this host is not in a cluster. */
  joinScript(): string | null;
  /**
   * Returns the install script for joining hosts, without the values that each invitation supplies. The script is
   * identical on all hosts that run this release.
   */
  pinnedScript(): string;
  /**
   * Returns the file to serve for /bundle/<path>, or null if there is none. The path has no '..', empty segment or
   * leading '/'.
   */
  bundleFile(path: string): Promise<string | null>;
  /** Returns a file of the web UI by its base name, or null if there is none. */
  pageFile(name: string): Promise<Uint8Array | null>;
  /** Returns the plugin that serves the paths that start with this segment, if any. */
  mount?(segment: string): Mount | null;
  metrics(): readonly Metric[];
  isReady(): boolean;
}

/** Who may call an operation, and where it runs. A command declares these rules, and `operations/bus.ts` enforces them. */
/**
 * Who may call an operation.
 * - `public`: anyone who can reach the socket, even before a cluster exists.
 * - `viewer`: any logged-in operator, or anyone on the local socket.
 * - `local`: acts on this host only; open on the local socket, and otherwise like `operator`.
 * - `operator`, `admin`: a logged-in operator with that permission in the environment.
 */
export type Access = 'public' | 'viewer' | 'local' | 'operator' | 'admin';

export interface CallRules {
  readonly access: Access;
  /** Set if the operation affects all environments, so that the permission must apply to all of them. */
  readonly isClusterWide?: true | undefined;
  /** Set if the operation concerns the caller's own login, and so needs no permission in this environment. */
  readonly isOwnLogin?: true | undefined;
  /** Whether the operation changes anything. Such calls are recorded in the audit log. */
  readonly isMutation: boolean;
  /** Whether the operation is available only on this host's Unix socket, as init and join are. */
  readonly isSocketOnly?: boolean | undefined;
  /**
   * What happens if `env` names another environment. By default, the operation runs here with that environment's node,
   * if the chain allows it.
   * - `forward`: it runs on a host of that environment, unless the parameter `host` names one.
   * - `refuse`: it fails. This is the default of socket-only operations.
   * - `unchecked`: it runs here, and checks the chain itself if necessary.
   */
  readonly otherEnv?: 'forward' | 'refuse' | 'unchecked' | undefined;
  /** Whether the operation may revoke the caller's own login and must still return its response. */
  readonly endsLogin?: boolean | undefined;
  /** The timeout of the operation. Defaults to `operationTimeLimitMs`, or to no timeout for streams. */
  readonly timeLimitMs?: number | undefined;
}

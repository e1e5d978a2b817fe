/** Alerts: one is a thing that is wrong and needs a person. */
import type { HostId } from '../../crdt/ids.ts';

export type AlertKind =
  | 'no-quorum'
  | 'unsafe-keep'
  | 'zombie'
  | 'flapping'
  | 'daemon-down'
  | 'gate-fault'
  | 'voter-forgot'
  | 'all-failed'
  | 'stale-guard-version'
  | 'old-release'
  | 'service-down'
  | 'slow-change'
  | 'host-fault'
  | 'no-copy'
  | 'removed-host'
  | 'late-signature'
  | 'disputed-operators';

/** One thing that is wrong. `<kind>:<subject>` names it for as long as it lasts, and when it comes back. */
export interface Alert {
  readonly id: string;
  readonly kind: AlertKind;
  readonly severity: 'warn' | 'alarm';
  readonly subject: string;
  readonly text: string;
  readonly todo: string;
  /** The host has work that it tries again and again and that fails as long as this lasts. Absent: nothing waits for it. */
  readonly holdsUp?: true;
  /** Hosts that can see this trouble; absent: all can. Not published. */
  readonly seers?: readonly HostId[];
  /** Raised only after it has lasted for so long; absent: as its kind. Not published. */
  readonly holdMs?: number;
  /** When the trouble began, where every host knows that alike. Absent: when it is raised. */
  readonly sinceWallMs?: number;
}

export interface RaisedAlert extends Alert {
  readonly sinceWallMs: number;
}

/** Alerts of one host that are raised at the same time; of more, the first by name are kept. */
export const alertsMax = 64;

/** Response types for invitations. */
import type { InviteState } from '../trust/invites.ts';

export interface InviteAnswer {
  readonly id: string;
  /** The command to run as root on the new host, in the requested form. */
  readonly command: string;
  /** A command that asks for `code`. Omitted unless a site publishes Trellis itself. */
  readonly shortCommand?: string;
  readonly expiresAt: string;
  /** A secret code. Anyone who has it can join a host to the cluster. */
  readonly code: string;
  readonly caPem: string;
  /** The 'address:port' of each member that the new host tries to contact. */
  readonly peers: readonly string[];
  readonly env: string;
  readonly roles: readonly string[];
  readonly uses: number;
  /** Notes for the user. Omitted if there are none. */
  readonly notes?: readonly string[];
}

export interface InviteRow {
  readonly id: string;
  readonly env: string;
  readonly roles: readonly string[];
  readonly uses: number;
  readonly used: number;
  readonly expiresAt: string;
  readonly state: InviteState;
  readonly hostName: string | null;
  readonly meta: Readonly<Record<string, string>>;
  readonly madeBy: string | null;
  readonly madeOn: string | null;
  /** Up to 32 hosts that used this invitation, newest first. Hosts that are not members are listed for only one hour. */
  readonly progress: readonly InvitedHost[];
}

export interface InvitedHost {
  /** The host's name, or null if it has not reported one. */
  readonly host: string | null;
  /** The address that the host connected from, or '' if it is unknown. */
  readonly address: string;
  /**
   * The host's progress. `asked`: it requested the installer. `checked`: its code is valid and it is installing.
   * `refused`: it was rejected (see `reason`) and may retry. `joined`: it is a member but is not ready yet.
   */
  readonly step: 'asked' | 'checked' | 'refused' | 'joined' | 'ready';
  /** Why the host was rejected. Set only when `step` is `refused`. */
  readonly reason: string | null;
  readonly todo: string | null;
  /** Time of the host's last step or, for a member, the time when it joined. */
  readonly at: string;
}

export interface InviteWatchAnswer {
  readonly id: string;
  readonly progress: readonly InvitedHost[];
}

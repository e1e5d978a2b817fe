/** Response types of the `check` commands. They are public API: add fields, but never change or remove one. */

/** The states, worst first. */
export const checkStates = [
  'failing',
  'retrying',
  'unknown',
  'pending',
  'ok',
  'skipped',
  'disabled',
] as const;

/** `retrying` has failed fewer than `failures` times, `unknown` is an offline host, and `skipped` does not apply there. */
export type HostCheckState = (typeof checkStates)[number];

export interface CheckHostRow {
  readonly host: string;
  readonly state: HostCheckState;
  readonly reason: string;
  readonly ranAt: string | null;
  readonly tookMs: number;
  /** Whether `check diff` has something to show. */
  readonly hasChanges: boolean;
  /** The end of the command's output. Only `check run` returns it, and only to admins. */
  readonly output?: string;
}

export interface HostCheckRow {
  readonly name: string;
  readonly form: string;
  readonly state: HostCheckState;
  readonly isRequired: boolean;
  readonly hosts: readonly CheckHostRow[];
}

export interface CheckList {
  /** Failing checks come first. */
  readonly checks: readonly HostCheckRow[];
  /** The hardware hash, system age and pending updates of each host, as in `host show`. */
  readonly systems: readonly {
    readonly host: string;
    readonly details: Readonly<Record<string, string>>;
  }[];
}

export interface CheckRunAnswer {
  readonly hosts: readonly CheckHostRow[];
  /** With `line`, whether the check would count that line. */
  readonly matches?: boolean;
}

/** A value is null on the side that lacks the item. */
export interface ListingChange {
  readonly item: string;
  readonly accepted: string | null;
  readonly current: string | null;
}

export interface CheckDiff {
  /** Identifies the listings, for `check accept --id`. */
  readonly id: string;
  readonly hosts: readonly {
    readonly host: string;
    readonly changes: readonly ListingChange[];
    /** Why changes are missing, or ''. */
    readonly note: string;
  }[];
  /** The hosts on which the check has not run yet, or could not compare anything. */
  readonly unchecked?: readonly string[];
}

export interface CheckAccepted {
  readonly id: string;
  readonly hosts: readonly string[];
}

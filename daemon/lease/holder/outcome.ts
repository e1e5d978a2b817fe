/** The outcome of an attempt to acquire or renew a lease: its purpose, and whether the voters granted it. */
import type { Owner } from '../model.ts';
import type { Accept, Reject } from '../wire/messages.ts';

export type Purpose = Accept['purpose'];

/** `stale` means that this host is not in the set of current copies. */
export type Failure = Reject['why'] | 'timeout' | 'config' | 'late' | 'stale';

export type Outcome =
  | {
      readonly kind: 'granted';
      readonly purpose: Purpose;
      /**
       * True if every voter in the responding majority reported this guard process as the last holder, so no other host
       * held the lease in between.
       */
      readonly isUninterrupted: boolean;
      /** The previous holder if it is not known to have released the lease and so may still be running, or else null. */
      readonly victim: Owner | null;
    }
  | {
      readonly kind: 'failed';
      readonly purpose: Purpose;
      readonly why: Failure;
      /** How long until another attempt can succeed, according to the voters. */
      readonly waitMs: number;
      /** Another host that, according to a voter, holds the lease or held it after this host. */
      readonly other: Owner | null;
      /**
       * True if some voters may have granted the lease although the attempt failed. Releasing it lets other hosts
       * acquire it sooner.
       */
      readonly isGrantOut: boolean;
    };

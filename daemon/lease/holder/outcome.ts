/** The outcome of a proposer's attempt: its purpose, and whether the voters granted it. */
import type { Owner } from '../model.ts';
import type { Accept, Reject } from '../wire/messages.ts';

export type Purpose = Accept['purpose'];

export type Outcome =
  | {
      readonly kind: 'granted';
      readonly purpose: Purpose;
      /**
       * True if every voter in the promising quorum had this session as the last owner, so no other host held the lease
       * in between.
       */
      readonly isUninterrupted: boolean;
      /** The previous owner if it is not known to have released the lease, or null if no host needs to be fenced. */
      readonly victim: Owner | null;
    }
  | {
      readonly kind: 'failed';
      readonly purpose: Purpose;
      readonly why: Reject['why'] | 'timeout' | 'config' | 'late';
      /** How long until another attempt can succeed, according to the voters. */
      readonly waitMs: number;
      /** Another owner that, according to a voter, holds the lease or held it after this host. */
      readonly other: Owner | null;
      /** True if some voters may have granted this attempt. Releasing those grants unblocks other candidates. */
      readonly isGrantOut: boolean;
    };

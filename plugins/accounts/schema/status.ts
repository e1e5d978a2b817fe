/** A host's desired accounts, and the status that it publishes about them. */
import { z } from 'zod';
import { createHash } from 'node:crypto';
import type { Account } from './kind.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { textOrEmpty, numberOrZero, listOf, type Parsed } from '../../../crdt/shapes.ts';
import { defineFact } from '../../../crdt/facts/topic.ts';

export type DesiredAccount = Pick<Account, 'name' | 'hasSudo' | 'keys'>;

declare module '../../api.ts' {
  interface DesiredView {
    /** The accounts of this host. Omitted if it has none. */
    readonly accounts?: readonly DesiredAccount[];
  }
}

const faultShape = z.object({
  /** What failed: 'sshd', 'sudo' or 'account NAME'. */
  item: textOrEmpty,
  /** The accounts that do not work as declared because of it. */
  accounts: listOf(z.string()),
  reason: textOrEmpty,
  todo: textOrEmpty,
});
export type AccountFault = Parsed<typeof faultShape>;

/** `applied` has the `versionOf` each account that the host has processed. */
export const accountsTopic = defineFact(
  'accounts',
  z.object({ v: numberOrZero, applied: listOf(z.string()), faults: listOf(faultShape) }),
);

export const versionOf = memoized(({ name, hasSudo, keys }: DesiredAccount): string => {
  const hash = createHash('sha256').update(JSON.stringify([hasSudo, keys]));
  return `${name} ${hash.digest('hex').slice(0, 16)}`;
});

/** A host's desired accounts, and the status that it publishes about them. */
import { createHash } from 'node:crypto';
import { fieldsOf, textOr } from '../../../crdt/facts/fact-fields.ts';
import { isTexts } from '../../../crdt/kinds/forms.ts';
import type { Account } from './kind.ts';
import { memoized } from '../../../crdt/memoized.ts';

export type DesiredAccount = Pick<Account, 'name' | 'hasSudo' | 'keys'>;

declare module '../../api.ts' {
  interface DesiredView {
    /** The accounts of this host. Omitted if it has none. */
    readonly accounts?: readonly DesiredAccount[];
  }
}

export const accountsTopic = 'accounts';

export interface AccountFault {
  /** What failed: 'sshd', 'sudo' or 'account NAME'. */
  readonly item: string;
  /** The accounts that do not work as declared because of it. */
  readonly accounts: readonly string[];
  readonly reason: string;
  readonly todo: string;
}

export interface AccountsFact {
  readonly v: 1;
  /** The `versionOf` each account that the host has processed. */
  readonly applied: readonly string[];
  readonly faults: readonly AccountFault[];
}

export const versionOf = memoized(({ name, hasSudo, keys }: DesiredAccount): string => {
  const hash = createHash('sha256').update(JSON.stringify([hasSudo, keys]));
  return `${name} ${hash.digest('hex').slice(0, 16)}`;
});

export function readAccountsFact(value: unknown): AccountsFact {
  const { applied, faults } = fieldsOf(value);
  return {
    v: 1,
    applied: isTexts(applied) ? applied : [],
    faults: (Array.isArray(faults) ? faults : []).map((one) => {
      const { item, accounts, reason, todo } = fieldsOf(one);
      const names = isTexts(accounts) ? accounts : [];
      return { item: textOr(item), accounts: names, reason: textOr(reason), todo: textOr(todo) };
    }),
  };
}

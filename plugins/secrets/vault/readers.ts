/** Decides for whom the vault's files and the cluster's backups are encrypted. */
import { hex } from '../../../crdt/ids.ts';
import type { OperatorRecord } from '../../../crdt/records.ts';
import type { RosterAccess } from '../../../daemon/trust/roster-access.ts';

export interface Readers {
  /** The operators who may change the environment. Tokens are left out, because no expiry applies to a file. */
  readonly operators: readonly OperatorRecord[];
  /** The public keys of the recovery key and of those operators. */
  readonly keys: readonly Uint8Array[];
}

export function readersOf(roster: RosterAccess, env: string): Readers {
  const mayChange = ({ publicKey }: OperatorRecord): boolean =>
    roster
      .rightsOf(hex(publicKey))
      .some((one) => ['operator', 'admin'].includes(one.right) && (one.env ?? env) === env);
  const operators = roster.operators().filter((one) => one.isToken !== true && mayChange(one));
  return { operators, keys: [roster.authority()!, ...operators].map((one) => one.publicKey) };
}

/** What the secrets plugin offers to the cluster-backup plugin. */
import type { HostView } from '../../crdt/model.ts';
import type { PluginKey } from '../api.ts';
import type { Entry } from './vault/entry.ts';
import type { Readers } from './vault/readers.ts';
import { levelOf } from '../../crdt/levels.ts';
import { compareText } from '../../crdt/codec.ts';
import { witnessLevel } from '../../crdt/witness-hosts.ts';
import { envMembers, regularMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { reportedVoters } from '../../daemon/exclusive/reported-leases.ts';
import type { LeaseApi } from '../../daemon/exclusive/api.ts';
import { isHome } from '../../daemon/member/self.ts';

export interface VaultValue extends Entry {
  readonly isVolatile: boolean;
}

export interface Vault {
  /** Returns the vault hosts, or null while they are unknown. */
  hosts(): readonly HostView[] | null;
  readers(): Readers;
  /**
   * Returns every value that is in use, and the names of the secrets whose value no host has. Throws VAULT_UNAVAILABLE
   * if this host lacks any other current value.
   */
  exportValues(): { readonly values: readonly VaultValue[]; readonly lost: readonly string[] };
  /** Adds values to the vault, even while it is closed. `volatile` has the IDs of the volatile ones. */
  add(entries: readonly Entry[], volatile: ReadonlySet<string>): Promise<void>;
}

export const vaultKey: PluginKey<Vault> = 'secret-store';

export function loadAge(): Promise<typeof import('./vault/age.ts')> {
  return import('./vault/age.ts');
}

const vaultHostsMin = 3;

/**
 * Returns the hosts that keep every value: the voters, topped up to three hosts, but no witness. Returns null if the
 * environment has voters but this host's guard has not said which.
 */
export function vaultHosts(
  node: NodeApi,
  leases: Pick<LeaseApi, 'status' | 'facts'> | null,
): readonly HostView[] | null {
  const voters = isHome(node) ? leases?.status()?.chosen?.config.voters : reportedVoters(node);
  if (voters === undefined && leases?.facts().some(({ fact }) => fact.chosen !== null)) return null;
  const regular = levelOf(node.envView().needs) < witnessLevel ? [] : regularMembers(node);
  const members = regular.length > 0 ? regular : envMembers(node);
  const willing = members.filter(({ meta }) => meta['voter'] !== 'never');
  const isVoter = ({ id }: HostView): boolean => voters?.includes(id) === true;
  const ranked = (willing.length > 0 ? willing : members).toSorted(
    (a, b) => Number(isVoter(b)) - Number(isVoter(a)) || compareText(a.id, b.id),
  );
  return ranked.slice(0, Math.max(vaultHostsMin, ranked.filter(isVoter).length));
}

/** What the secrets plugin offers to the cluster-backup plugin. */
import type { HostView } from '../../crdt/model.ts';
import type { PluginKey } from '../api.ts';
import type { Entry } from './vault/entry.ts';
import type { Readers } from './vault/readers.ts';

export { vaultHosts } from './vault/needs.ts';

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

/** The vault of a simulated cluster. Every host is a vault host and receives values at once, unless the vault is closed. */
import { equalBytes } from '../../crdt/codec.ts';
import type { SecretRef } from '../../crdt/files/secrets.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { SecretSource } from '../../plugins/secrets-api.ts';
import type { Entry } from '../../plugins/secrets/vault/entry.ts';
import { entriesFor, versionsInUse } from '../../plugins/secrets/vault/needs.ts';
import type { SecretStore } from '../../plugins/secrets/vault/secret-store.ts';
import type { SecretsFact } from '../../plugins/secrets/vault/status.ts';

export class PageVault implements Pick<SecretStore, 'add' | 'hasValue'> {
  /** The stored values by version. */
  readonly values = new Map<string, Uint8Array>();
  readonly #onChange: () => void;
  #isClosed = false;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  async add(entries: readonly Entry[]): Promise<void> {
    for (const { id, value } of entries) this.values.set(id, value);
  }

  hasValue(version: string, value: Uint8Array): boolean | null {
    const stored = this.#isClosed ? undefined : this.values.get(version);
    return stored === undefined ? null : equalBytes(stored, value);
  }

  sourceOf(node: NodeApi): Pick<SecretSource, 'credential'> {
    return {
      credential: (name) => {
        const { version } = node.envView().secrets.get(name) ?? {};
        if (version === undefined) return null;
        const value = this.values.get(version);
        return {
          name,
          version,
          isNeeded: true,
          text: value ? Buffer.from(value).toString() : null,
        };
      },
    };
  }

  /** While the vault is closed, no host has a volatile secret. */
  setClosed(isClosed: boolean): void {
    this.#isClosed = isClosed;
    this.#onChange();
  }

  missing(secrets: readonly SecretRef[] = []): readonly string[] {
    return secrets.flatMap(({ name, version, isVolatile }) =>
      this.values.has(version) && !(this.#isClosed && isVolatile) ? [] : name,
    );
  }

  factOf(node: NodeApi): SecretsFact {
    const stored = [...versionsInUse(node).keys()].filter((one) => this.values.has(one)).length;
    const lacking = [...node.envView().secrets.values()].flatMap(({ name, version }) =>
      version === undefined || this.values.has(version) ? [] : name,
    );
    const missing = [...new Set(this.missing([...entriesFor(node, node.self.host).values()]))];
    const locked = this.#isClosed ? stored : 0;
    return { v: 1, isVault: true, stored, digest: '', locked, lacking, missing };
  }
}

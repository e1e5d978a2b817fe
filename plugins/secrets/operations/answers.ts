/** The responses of the `secret` commands. None of them contains a value. */
import type { EditAnswer } from '../../../daemon/answers/edit.ts';

export interface SecretRow {
  readonly name: string;
  /** Null if the secret has no value yet. */
  readonly version: string | null;
  readonly previous: string | null;
  readonly isVolatile: boolean;
  readonly isPerHost: boolean;
  /** The length of the generated value, or null if an operator supplies the value. */
  readonly generate: number | null;
  readonly description: string;
  readonly setBy: { readonly operator: string; readonly at: string; readonly edit: string } | null;
  /** The services that use the secret, and its other users as 'file NAME', 'image NAME' or 'setting KEY'. */
  readonly usedBy: readonly string[];
  /** The online hosts that need the current value and have not received it. */
  readonly waitingHosts: readonly string[];
  /** The vault hosts that have the current value on disk. */
  readonly storedOn: readonly string[];
  readonly source: string;
}

export interface VaultAnswer {
  readonly state: 'open' | 'closed' | 'offline' | 'empty';
  readonly hosts: readonly {
    readonly name: string;
    readonly state: 'open' | 'closed' | 'offline' | 'incomplete';
    /** The number of versions on the host's disk. */
    readonly stored: number;
    /** Set if the host is no longer a vault host, and keeps its files until the others have all values. */
    readonly isFormer: boolean;
    readonly reason: string;
  }[];
}

export interface SecretChange extends EditAnswer {
  readonly secrets: readonly {
    readonly name: string;
    readonly version: string;
    readonly isChanged: boolean;
  }[];
  /** The vault hosts that have stored the new values. */
  readonly storedOn: readonly string[];
  /** The vault hosts that could not be reached. They fetch the values later. */
  readonly notStoredOn: readonly string[];
}

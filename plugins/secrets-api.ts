/** How the code that changes a host gets the values of secrets. The secrets plugin implements it. */
import type { ResolvedInputs } from '../crdt/files/model.ts';
import type { SecretRef } from '../crdt/files/secrets.ts';
import type { Masker } from '../daemon/base/masker.ts';

/** The content of a file that contains secrets. It has only references, so it can be stored and logged. */
export interface SecretContent {
  readonly secrets: readonly SecretRef[];
  /** The template and everything else that it refers to. If omitted, the file is the value of the only secret. */
  readonly template?: {
    readonly text: string;
    readonly given: Pick<ResolvedInputs, 'values' | 'services'>;
    readonly host: {
      readonly env: string;
      readonly name: string;
      readonly meta: Readonly<Record<string, string>>;
      readonly lists?: readonly (readonly [name: string, members: readonly object[]])[];
    };
  };
}

/** The current version of a secret that Trellis itself uses. */
export interface Credential extends Pick<SecretRef, 'name' | 'version'> {
  /** Null if this host does not have the value. */
  readonly text: string | null;
  /** Whether this host needs the value, and therefore fetches it. A reconcile follows when it arrives. */
  readonly isNeeded: boolean;
}

export interface SecretSource {
  /** Returns null if the secret does not exist or has no value. */
  credential(name: string): Credential | null;
  /** Returns the secret for an image's registry, or null if there is none. */
  registryCredential(image: string): Credential | null;
  /** Returns what hides this host's secrets in the output of programs, or null if it has used none. */
  masker(): Masker | null;
  /** Returns the names of the secrets whose values this host does not have. A reconcile follows when they arrive. */
  missing(secrets: readonly SecretRef[]): readonly string[];
  /** Returns a value for use in a variable or command. Throws CONFLICT if it is missing or is not text. */
  textOf(secret: SecretRef): string;
  /** Throws CONFLICT if a value is missing or the template cannot be rendered. */
  contentOf(content: SecretContent): Uint8Array;
  /** Returns the path of a directory in memory for one container's files. `name` identifies the container. */
  directoryOf(name: string): string;
  /** Saves an encrypted copy of that directory, from which it is restored at boot before the engine starts. */
  saveForBoot(name: string): Promise<void>;
  /** Removes that directory and its saved copy. */
  remove(name: string): Promise<void>;
}

/** Types and names of secrets. The configuration records only names and versions; `plugins/secrets` stores the values. */
import { listed } from '../listed.ts';
import type { ObjectId } from '../ids.ts';

export const secretsLevel = 7;
export const secretBytesMax = 64 << 10;
const nameCharsMax = 200;

export interface Secret {
  readonly id: ObjectId;
  readonly name: string;
  readonly source: string;
  readonly needs?: number;
  /** The length of the random value that `apply` generates. */
  readonly generate?: number;
  /** Set if each host gets its own generated value. */
  readonly isPerHost?: true;
  /** Set if hosts keep the value only in memory. */
  readonly isVolatile?: true;
  /** Set if templates may also refer to the secret as `config.NAME`. */
  readonly isConfig?: true;
  readonly description?: string;
  /** Identifies the current value, without revealing anything about it. Omitted if there is no value yet. */
  readonly version?: string;
  /** The version that `secret rollback` restores. */
  readonly previous?: string;
}

/** One version of a secret, as a plan records it. */
export interface SecretRef extends Pick<Secret, 'name' | 'isPerHost' | 'isVolatile' | 'isConfig'> {
  /** Empty if the secret has no value yet. */
  readonly version: string;
}

/** A secret that is mounted into a container as a file. */
export interface SecretMount {
  readonly secret: string;
  /** A name in /run/secrets, or an absolute path. Defaults to the secret's name. */
  readonly file?: string;
  readonly owner?: string;
  readonly mode?: string;
  readonly onChange?: 'restart' | 'reload' | 'none';
}

export const versionPattern = /^[0-9a-f]{32}$/;

export function secretNameError(name: string): string | null {
  return /^\w[\w.:-]*$/.test(name) && name.length <= nameCharsMax
    ? null
    : `must be 1 to ${nameCharsMax} letters, digits and . _ : -, and start with a letter, a digit or _`;
}

export function refTo({ name, version = '', isPerHost, isVolatile, isConfig }: Secret): SecretRef {
  return {
    name,
    version,
    ...(isPerHost && { isPerHost }),
    ...(isVolatile && { isVolatile }),
    ...(isConfig && { isConfig }),
  };
}

export function mountPathOf({ secret, file = secret }: SecretMount): string {
  return file.startsWith('/') ? file : `/run/secrets/${file}`;
}

/**
 * Returns the text that stands for a secret in a host's desired state. It is replaced by the value only in the request
 * that creates the container.
 */
export function placeholderOf({ name, version }: SecretRef): string {
  return `{{secret.${name}@${version}}}`;
}

/** Replaces the placeholders of the given secrets in one pass, so that a value is never expanded again. */
export function replacePlaceholders(
  text: string,
  secrets: readonly SecretRef[],
  valueOf: (secret: SecretRef) => string,
): string {
  return text.replaceAll(/\{\{secret\.[\w.:-]+@[0-9a-f]*\}\}/g, (found) => {
    const secret = secrets.find((one) => placeholderOf(one) === found);
    return secret === undefined ? found : valueOf(secret);
  });
}

export function shortVersion(version: string): string {
  return version.slice(0, 8);
}

/** Starts the names of the secrets that Trellis creates for itself. They are never promoted. */
export const ownSecretPrefix = 'trellis:';

/** Starts the names of the keys for single sign-on. Like operators, they take effect at once, and are not part of plans. */
export const signOnSecretPrefix = `${ownSecretPrefix}oidc:`;

/** Starts the names of the secrets that the web UI creates for a backup repository. Like it, they are never promoted. */
export const repositorySecretPrefix = 'backup-repository:';

/** Returns the advice for secrets that have no value. It has the command for each, so that one attempt is enough. */
export function putSecretsAdvice(names: readonly string[]): string {
  const commands = names.map((name) => `\`trellis secret put ${name}\``);
  return `run ${listed(commands, 50)}`;
}

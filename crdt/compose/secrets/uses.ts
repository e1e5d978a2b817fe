/** Finds the secrets that the services of a desired-state file refer to. */
import { secretsInTexts, valuesIn } from '../../file/templates.ts';
import type { SecretMount } from '../../files/secrets.ts';

type Fields = Readonly<Record<string, unknown>>;

export function secretMountsOf({ secrets = [] }: Fields): readonly SecretMount[] {
  // `x-trellis.secrets` has not been validated yet.
  const mounts = [secrets].flat().filter(Boolean) as readonly (SecretMount | string)[];
  return mounts.map((mount) => (typeof mount === 'string' ? { secret: mount } : mount));
}

export function secretsIn(value: unknown): readonly string[] {
  return secretsInTexts([JSON.stringify(value ?? null)]);
}

export function secretsUsedBy(services: Readonly<Record<string, Fields>> = {}): readonly string[] {
  return Object.values(services).flatMap((fields) => [
    ...secretsIn([fields['env'], fields['command'], fields['health'], fields['update']]),
    ...secretMountsOf(fields).map(({ secret }) => secret),
  ]);
}

/**
 * Declares the external secrets and configuration values of a desired-state file in JSON, so that it can be validated
 * without a cluster.
 */
export function withExternalSecrets(text: string): string {
  if (!text.includes('secret') && !text.includes('config.')) return text;
  const file = JSON.parse(text) as Partial<Record<string, Record<string, Fields>>>;
  const declared = (section: string, names: readonly string[]): object | undefined =>
    names.length === 0
      ? file[section]
      : { ...Object.fromEntries(names.map((name) => [name, {}])), ...file[section] };
  const secrets = declared('secrets', secretsUsedBy(file['services']));
  const config = declared('config', valuesIn([JSON.stringify(file['services'] ?? {})]));
  return JSON.stringify({ ...file, secrets, config });
}

/** Finds the secrets that the services of a desired-state file refer to. */
import { secretsInTexts } from '../../file/templates.ts';
import type { SecretMount } from '../../files/secrets.ts';

type Fields = Readonly<Record<string, unknown>>;

export function secretMountsOf({ secrets = [] }: Fields): readonly SecretMount[] {
  const mounts = secrets as readonly (SecretMount | string)[];
  return mounts.map((mount) => (typeof mount === 'string' ? { secret: mount } : mount));
}

/** Lists the secrets that a string, or any string in a list or map, refers to. */
export function secretsIn(value: unknown): readonly string[] {
  return secretsInTexts([JSON.stringify(value ?? null)]);
}

export function secretsUsedBy(services: Readonly<Record<string, Fields>> = {}): readonly string[] {
  return Object.values(services).flatMap((fields) => [
    ...secretsIn([fields['env'], fields['command'], fields['health']]),
    ...secretMountsOf(fields).map(({ secret }) => secret),
  ]);
}

/** Declares the external secrets of a desired-state file in JSON, so that it can be validated without a cluster. */
export function withExternalSecrets(text: string): string {
  if (!text.includes('secret')) return text;
  const file = JSON.parse(text) as { services?: Record<string, Fields>; secrets?: object };
  const used = secretsUsedBy(file.services).map((name) => [name, {}] as const);
  if (used.length === 0) return text;
  return JSON.stringify({ ...file, secrets: { ...Object.fromEntries(used), ...file.secrets } });
}

/** Puts the values of secrets into the request that creates a container. Everywhere else they are placeholders. */
import type { ContainerCreateOptions } from 'dockerode';
import { replacePlaceholders } from '../../../crdt/files/secrets.ts';
import type { DesiredInstance, PluginContext } from '../../api.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

/** Throws CONFLICT if a value is missing or is not text. */
export function withSecretValues(
  options: ContainerCreateOptions,
  { secrets }: DesiredInstance,
  source: PluginContext['secrets'],
): ContainerCreateOptions {
  if (secrets === undefined) return options;
  const fill = (texts: readonly string[]): string[] =>
    texts.map((text) => replacePlaceholders(text, secrets, (secret) => source!.textOf(secret)));
  const { Env, Cmd, Healthcheck } = options;
  const check = Healthcheck?.Test && { ...Healthcheck, Test: fill(Healthcheck.Test) };
  const filled = { Env: Env && fill(Env), Cmd: Cmd && fill(Cmd), Healthcheck: check };
  return { ...options, ...definedFields(filled) };
}

/** Throws like `withSecretValues` would, so that the old container can keep running. */
export function assertSecretValues(
  instance: DesiredInstance,
  source: PluginContext['secrets'],
): void {
  const { env, command, health } = instance;
  const Cmd = [...Object.values(env), ...command, ...(health?.command ?? [])];
  withSecretValues({ Cmd }, instance, source);
}

/**
 * The hash by which a running container is known to be the wanted one. Another hash ends it and makes a new one, databases
 * too, so only what a container cannot change while it runs is in it; and of ports, resources and health by name, since a
 * later release, or a reader that gives one more default, may put more into them. Golden: `test/fixtures/golden/plan-v1.json`.
 */
import { encode } from '../../crdt/codec.ts';
import { hex } from '../../crdt/ids.ts';
import type { HealthCheck, Service, ServicePort } from '../../crdt/objects.ts';
import type { DesiredInstance, ExclusiveInstance } from '../../plugins/api.ts';

const hashChars = 16;

export function containerHash(
  container: Omit<
    DesiredInstance,
    'dependsOn' | 'stopGraceMs' | 'isEnabled' | 'spec' | 'exclusive'
  >,
  /** The epoch is left out: the container is made before there is one, and outlives it. */
  exclusive: Omit<ExclusiveInstance, 'epoch'> | null,
  restarts: number,
  sha256: (bytes: Uint8Array) => Uint8Array,
): string {
  const { ports, resources, health, ...others } = container;
  const hashed = {
    ...others,
    ports: ports.map(portOf),
    resources: resourcesOf(resources),
    ...(health === undefined ? {} : { health: healthOf(health) }),
    ...(exclusive === null ? {} : { exclusive }),
    restarts,
  };
  return hex(sha256(encode(hashed))).slice(0, hashChars);
}

/**
 * Names the work of a job, the same on every host: parts of the description that differ from host to host are left out, so that
 * another host knows what has been done already.
 */
export function workHash(
  container: Parameters<typeof containerHash>[0],
  { command, env, restarts, given }: Pick<Service, 'command' | 'env' | 'restarts' | 'given'>,
  sha256: (bytes: Uint8Array) => Uint8Array,
): string {
  const work = { ...container, command, env, ...(given === undefined ? {} : { given }) };
  return containerHash(work, null, restarts, sha256);
}

function portOf({ name, container, host, protocol, expose }: ServicePort): object {
  return { name, container, host, protocol, expose };
}

function resourcesOf({ cpu, memoryBytes }: Service['resources']): object {
  return { cpu, memoryBytes };
}

function healthOf(check: HealthCheck): object {
  const { kind, port, path, command, intervalMs, timeoutMs, retries, startPeriodMs } = check;
  return { kind, port, path, command, intervalMs, timeoutMs, retries, startPeriodMs };
}

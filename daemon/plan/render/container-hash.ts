/**
 * Computes the hash that shows whether a running container matches its spec. A different hash recreates the container,
 * even for a database, so the hash covers only settings that cannot change while a container runs. Port, resource and
 * health check fields are listed explicitly, because a later release or a new parser default may add more. Golden file:
 * `test/fixtures/golden/plan-v1.json`.
 */
import { encode } from '../../../crdt/codec.ts';
import { hex } from '../../../crdt/ids.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { HealthCheck, Service, ServicePort } from '../../../crdt/objects.ts';
import type { DesiredInstance, ExclusiveInstance } from '../../../plugins/api.ts';

const hashChars = 16;

/** The last hash of each instance of a service, and its input as JSON, which is much cheaper to compute than CBOR. */
const lastHashes = memoized<Service, Map<string, { json: string; hash: string }>>(() => new Map());

export function containerHash(
  container: Omit<
    DesiredInstance,
    'dependsOn' | 'stopGraceMs' | 'isEnabled' | 'spec' | 'exclusive'
  >,
  /**
   * The lease settings of an exclusive service, without the epoch (the number that increases with each new lease
   * holder). The container is created before the lease is acquired, and must not be recreated when the epoch changes.
   */
  exclusive: Omit<ExclusiveInstance, 'epoch'> | null,
  service: Service,
  sha256: (bytes: Uint8Array) => Uint8Array,
  purpose: 'container' | 'work' = 'container',
): string {
  const { ports, resources, health, ...others } = container;
  const hashed = {
    ...others,
    ports: ports.map(portOf),
    resources: { cpu: resources.cpu, memoryBytes: resources.memoryBytes },
    ...(health === undefined ? {} : { health: healthOf(health) }),
    ...(exclusive === null ? {} : { exclusive }),
    restarts: service.restarts,
  };
  const [key, json] = [`${purpose} ${container.instance}`, JSON.stringify(hashed)];
  const last = lastHashes(service).get(key);
  if (last?.json === json) return last.hash;
  const hash = hex(sha256(encode(hashed))).slice(0, hashChars);
  lastHashes(service).set(key, { json, hash });
  return hash;
}

/**
 * Computes a hash of what a job runs that is the same on every host. Host-specific parts of the spec are excluded, so
 * that any host can tell whether the job has already run.
 */
export function workHash(
  container: Parameters<typeof containerHash>[0],
  service: Service,
  sha256: (bytes: Uint8Array) => Uint8Array,
): string {
  const { command, env, given } = service;
  const work = { ...container, command, env, ...(given === undefined ? {} : { given }) };
  return containerHash(work, null, service, sha256, 'work');
}

function portOf({ name, container, host, protocol, expose }: ServicePort): object {
  return { name, container, host, protocol, expose };
}

function healthOf(check: HealthCheck): object {
  const { kind, port, path, command, intervalMs, timeoutMs, retries, startPeriodMs } = check;
  return { kind, port, path, command, intervalMs, timeoutMs, retries, startPeriodMs };
}

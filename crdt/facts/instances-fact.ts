/**
 * Parses the list of service instances that each host publishes. Scheduling, failover and packet filter rules depend on
 * it, so entries that do not identify their instance are dropped.
 */
import { fieldsOf, isAddress, numberOr, textOr, enumOr } from './fact-fields.ts';
import type { ObjectId } from '../ids.ts';
import type { Slot } from '../plan.ts';
import { secretNameError } from '../files/secrets.ts';
import type { ReasonFields } from './instance-reason.ts';
import { defineFact } from './topic.ts';
import { parsedBy } from '../shapes.ts';

/** The maximum number of instances read per host, which is more than a host can run. */
const instancesMax = 4_096;
const portsMax = 1_024;
const volumesMax = 1_024;
const secretsMax = 16;

const states = ['waiting', 'pulling', 'created', 'running', 'exited', 'failed', 'unknown'] as const;
const healths = ['none', 'starting', 'healthy', 'unhealthy'] as const;
const runsMax = 3;
const ends = ['memory', 'no-program', 'not-executable', 'other-processor'] as const;

/** Parses the list of service instances that a host published. Returns null if it is invalid. */
export function readInstancesFact(value: unknown): InstancesFact | null {
  const { engine, instances, volumes } = fieldsOf(value);
  if (!Array.isArray(instances)) return null;
  const { state, version, reason } = fieldsOf(engine);
  const { volumes: _volumes, ...rest } = value as InstancesFact;
  return {
    ...rest,
    ...(Array.isArray(volumes)
      ? { volumes: volumes.slice(0, volumesMax).flatMap(readVolume) }
      : {}),
    engine: {
      state: enumOr(state, ['ok', 'absent', 'hung'], 'absent'),
      ...(typeof version === 'string' ? { version } : {}),
      ...(typeof reason === 'string' ? { reason } : {}),
    },
    instances: instances.slice(0, instancesMax).flatMap(readInstance),
  };
}

function readInstance(value: unknown): readonly InstanceFact[] {
  const reported = fieldsOf(value);
  const { service, serviceId, slot, instance, state, health, lease, reason, healthAnswer } =
    reported;
  const names = [service, serviceId, slot, instance, state, health];
  if (!names.every((name) => typeof name === 'string')) return [];
  const { lease: _lease, reason: _reason, healthAnswer: _answer, lastEnd, ...others } = reported;
  const { revision, isLeaving, refused, run, missingSecrets, reasonCode, reasonDetails, ...rest } =
    others;
  const secrets = readSecretNames(missingSecrets);
  const refusal = readFailedRevision(refused);
  const end = readExit(lastEnd);
  return [
    {
      ...rest,
      service: service as string,
      serviceId: serviceId as InstanceFact['serviceId'],
      slot: slot as string,
      instance: instance as string,
      containerId: textOr(reported['containerId']),
      // An instance without a valid address still counts as running, but is unreachable.
      address: isAddress(reported['address']) ? reported['address'] : null,
      // Treat an unknown state from a later release as running, so that no second instance is started.
      state: enumOr(state, states, 'running'),
      health: enumOr(health, healths, 'starting'),
      image: textOr(reported['image']),
      spec: textOr(reported['spec']),
      ports: readPorts(reported['ports']),
      ...(lease === null || typeof lease === 'string' ? { lease } : {}),
      sinceMs: numberOr(reported['sinceMs']),
      ...(typeof reason === 'string' ? { reason } : {}),
      ...(typeof reasonCode === 'string' ? { reasonCode } : {}),
      ...(reasonDetails === undefined ? {} : { reasonDetails: readDetails(reasonDetails) }),
      restarts: numberOr(reported['restarts']),
      ...(end === null ? {} : { lastEnd: end }),
      ...(typeof healthAnswer === 'string' ? { healthAnswer } : {}),
      ...(typeof revision === 'string' ? { revision } : {}),
      ...(isLeaving === true ? { isLeaving } : {}),
      ...(Number.isSafeInteger(run) ? { run: run as number } : {}),
      ...(refusal === null ? {} : { refused: refusal }),
      ...(secrets.length === 0 ? {} : { missingSecrets: secrets }),
    },
  ];
}

function readDetails(value: unknown): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(fieldsOf(value)).map(([key, one]) => [key, textOr(one)]),
  );
}

function readSecretNames(value: unknown): readonly string[] {
  const all: readonly unknown[] = Array.isArray(value) ? value.slice(0, secretsMax) : [];
  return all.filter((one) => typeof one === 'string').filter((one) => !secretNameError(one));
}

function readFailedRevision(value: unknown): FailedRevision | null {
  const { revision, reason, change } = fieldsOf(value);
  if (typeof revision !== 'string') return null;
  return { revision, reason: textOr(reason), ...(typeof change === 'number' ? { change } : {}) };
}

function readVolume(value: unknown): readonly VolumeFact[] {
  const { name, service, instance, path, isUsed, hasData, ...rest } = fieldsOf(value);
  const texts = [name, service, instance, path];
  if (!texts.every((text) => typeof text === 'string')) return [];
  return [
    {
      ...rest,
      name: name as string,
      service: service as string,
      instance: instance as string,
      path: path as string,
      isUsed: isUsed === true,
      ...(typeof hasData === 'boolean' ? { hasData } : {}),
    },
  ];
}

function readPorts(value: unknown): InstanceFact['ports'] {
  if (!Array.isArray(value)) return [];
  return value.slice(0, portsMax).flatMap((port: unknown) => {
    const { name, container, host, number } = fieldsOf(port);
    if (typeof name !== 'string' || typeof container !== 'number') return [];
    const known = (one: unknown): number | null => (typeof one === 'number' ? one : null);
    return [{ name, container, host: known(host), number: known(number) }];
  });
}

function readExit(value: unknown): InstanceExit | null {
  const { atMs, exitCode, why, text, runsMs } = fieldsOf(value);
  if (typeof text !== 'string') return null;
  const known = ends.find((word) => word === why);
  const runs = Array.isArray(runsMs) ? (runsMs as readonly unknown[]).slice(-runsMax) : [];
  const areRuns = runs.length > 0 && runs.every((ms) => Number.isSafeInteger(ms));
  return {
    atMs: numberOr(atMs),
    exitCode: typeof exitCode === 'number' ? exitCode : null,
    ...(known === undefined ? {} : { why: known }),
    ...(areRuns ? { runsMs: runs as readonly number[] } : {}),
    text,
  };
}

/**
 * Whether an instance is 'started', 'healthy' or 'done', as `waitFor` requires. A process that has exited has started,
 * and one that has finished successfully meets every condition.
 */
export function hasReached({ state, health, lastEnd }: InstanceFact, condition: string): boolean {
  if (condition === 'started') return state === 'running' || lastEnd !== undefined;
  if (state === 'exited') return lastEnd?.exitCode === 0;
  return condition === 'healthy' && state === 'running' && ['healthy', 'none'].includes(health);
}

/** The status that a host publishes about its container engine and the containers it runs. */
export interface InstancesFact {
  readonly engine: {
    readonly state: 'ok' | 'absent' | 'hung';
    readonly version?: string;
    readonly reason?: string;
  };
  /** The directory in which the engine stores images and containers. Omitted by older releases. */
  readonly dataDir?: string;
  readonly instances: readonly InstanceFact[];
  /**
   * Volumes that were created by an image's `VOLUME` instruction and are not part of a Trellis storage, including those
   * of removed instances. Omitted before the first scan and by older releases.
   */
  readonly volumes?: readonly VolumeFact[];
  /** The reporting host's wall clock time, used with `sinceMs` to compute uptime. Omitted if not reported. */
  readonly atMs?: number;
}

/** A container on a host, as reported by the container engine. */
export interface InstanceFact extends ReasonFields {
  readonly service: string;
  readonly serviceId: ObjectId;
  readonly slot: Slot;
  /** The instance name, as '<service>-<slot>'. */
  readonly instance: string;
  readonly containerId: string;
  /** The container's IP address on the host's bridge network, fixed for its lifetime, or null if it has none. */
  readonly address: string | null;
  readonly state: 'waiting' | 'pulling' | 'created' | 'running' | 'exited' | 'failed' | 'unknown';
  readonly health: 'none' | 'starting' | 'healthy' | 'unhealthy';
  readonly image: string;
  readonly spec: string;
  readonly ports: readonly {
    readonly name: string;
    readonly container: number;
    readonly host: number | null;
    readonly number: number | null;
  }[];
  /**
   * For an exclusive service (one that runs on at most one host), the lease that the container needs in order to run.
   * Null for other services; omitted if the daemon does not report it.
   */
  readonly lease?: string | null;
  /** When the instance entered its state, by the host's wall clock. For display only. */
  readonly sinceMs: number;
  /**
   * Why the instance is not running; omitted if it is. The text is only truncated if hundreds of instances have a
   * reason.
   */
  readonly reason?: string;
  /** The container engine's original error message, if `reason` is a simplified version of it. */
  readonly engineSaid?: string;
  /** How far the download of the image is, such as '120 MiB of 800 MiB'. It changes only when the download advances. */
  readonly progress?: string;
  readonly restarts: number;
  /**
   * Set if the container must be replaced because the service changed. `reason` then explains why that has not happened
   * yet.
   */
  readonly isDue?: true;
  /** The first few secrets that the instance is waiting for, before it can start or be updated. */
  readonly missingSecrets?: readonly string[];
  /** The revision of the service spec that the container was created from. Omitted if it is unknown or not reported. */
  readonly revision?: string;
  /** Set while the instance is draining: it gets no new traffic and is about to stop. */
  readonly isLeaving?: true;
  /** The last revision that was tried on this host and did not become ready, with the reason. */
  readonly refused?: FailedRevision;
  /**
   * How the container's process last exited, even if it has restarted since. Deliberate stops are not counted. Omitted
   * if it has not exited or the daemon does not report it.
   */
  readonly lastEnd?: InstanceExit;
  /**
   * The latest failing health check result, such as '404 for /missing' or 'refused at 172.20.0.9:80', including while
   * the instance is `starting`. Omitted if the last check passed, there is no check, or the daemon does not report it.
   */
  readonly healthAnswer?: string;
  /** The full output of the health check. Omitted if it adds nothing to `healthAnswer`. */
  readonly healthOutput?: string;
  /**
   * A warning such as 'nothing listens on port 8081', set if the process has had time to start but listens on none of
   * its TCP ports. Omitted if it listens, has a health check, or this is unknown.
   */
  readonly idlePort?: string;
  /** Set if the process exited successfully and will not be restarted. */
  readonly isDone?: true;
  /**
   * For a scheduled job, identifies the execution that the container was created for, or 0 if there is none. Omitted
   * for other services.
   */
  readonly run?: number;
  /**
   * For a job, the cluster-wide ID of the execution that exited last (see `lastEnd`). Omitted if there is none or the
   * daemon does not report it.
   */
  readonly endedWork?: string;
}

export interface FailedRevision {
  readonly revision: string;
  readonly reason: string;
  /** The number of the rollout that tried this revision. Omitted if the service had never changed. */
  readonly change?: number;
}

export interface InstanceExit {
  /** When the process exited, by the host's wall clock. For display only. */
  readonly atMs: number;
  /**
   * The exit code from the container engine, which is 128 + N after signal N. Null if it is unknown or the process
   * never started.
   */
  readonly exitCode: number | null;
  /**
   * Set if the process was killed for lack of memory, or could not start because its executable is missing, not
   * executable or built for another architecture. Treat unknown values from later releases as omitted.
   */
  readonly why?: 'memory' | 'no-program' | 'not-executable' | 'other-processor';
  /** The durations of up to three recent runs, newest last. Omitted if they are unknown or not reported. */
  readonly runsMs?: readonly number[];
  /** A readable description of the exit, such as 'exit code 7' or 'program not found: …'. */
  readonly text: string;
}

/** A volume that an image declares and that the container engine keeps on one host. */
export interface VolumeFact {
  readonly name: string;
  readonly service: string;
  readonly instance: string;
  /** The mount point in the container. */
  readonly path: string;
  /** Whether any container, running or stopped, uses the volume. */
  readonly isUsed: boolean;
  /** Whether the volume contains data that did not come from the image. Omitted by older releases. */
  readonly hasData?: boolean;
}

export const instancesTopic = defineFact('docker', parsedBy(readInstancesFact));

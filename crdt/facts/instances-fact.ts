/**
 * The list of service instances that each host publishes. Scheduling, failover and packet filter rules depend on
 * it, so entries that do not identify their instance are dropped.
 */
import { z, type ZodType } from 'zod';
import { isAddress } from './fact-fields.ts';
import type { ObjectId } from '../ids.ts';
import type { Slot } from '../plan.ts';
import { secretNameError } from '../files/secrets.ts';
import { defineFact, type FactOf } from './topic.ts';
import {
  flagOrFalse,
  listOf,
  numberOrNull,
  numberOrZero,
  optional,
  parsedBy,
  textAs,
  textOrEmpty,
  type Parsed,
} from '../shapes.ts';

/** The maximum number of instances read per host, which is more than a host can run. */
const instancesMax = 4_096;
const portsMax = 1_024;
const volumesMax = 1_024;
const secretsMax = 16;

const states = ['waiting', 'pulling', 'created', 'running', 'exited', 'failed', 'unknown'] as const;
const healths = ['none', 'starting', 'healthy', 'unhealthy'] as const;
const runsMax = 3;
const ends = ['memory', 'no-program', 'not-executable', 'other-processor'] as const;

const optionalText = optional(z.string());
const optionalFlag = optional(z.literal(true));
const secretName = z.string().refine((name) => !secretNameError(name));

/** Like `listOf`, but a value that is not a list is invalid, so that it is not mistaken for an empty one. */
function arrayOf<T>(item: ZodType<T>, countMax: number): ZodType<T[]> {
  return z.custom(Array.isArray).pipe(listOf(item, countMax));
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

export const exitShape = z.object({
  atMs: numberOrZero,
  exitCode: numberOrNull,
  why: optional(z.enum(ends)),
  text: z.string(),
  runsMs: optional(
    z
      .array(z.int())
      .min(1)
      .transform((runs) => runs.slice(-runsMax)),
  ),
});

const failedRevisionShape = z.object({
  revision: z.string(),
  reason: textOrEmpty,
  /** The number of the rollout that tried this revision. Omitted if the service had never changed. */
  change: optional(z.number()),
});

/** What the kernel does to a container that keeps running. */
export interface KernelProblem {
  /** 'frozen', 'stopped', 'read-only', 'pids', 'memory' or 'cpu'. A later release may report others. */
  readonly code: string;
  /** Completes a sentence such as 'db-0 on h1 is running, but …'. */
  readonly text: string;
  /** Set if the container cannot do its work. Otherwise the problem is a warning. */
  readonly isBlocking?: true;
  /** A command that ends the problem, to be run as root on the host. */
  readonly command?: string;
}

const kernelProblemShape = z.object({
  code: z.string(),
  text: z.string(),
  isBlocking: optionalFlag,
  command: optionalText,
});

const portShape = z.object({
  name: z.string(),
  container: z.number(),
  host: numberOrNull,
  number: numberOrNull,
});

/** A container on a host, as reported by the container engine. */
export const instanceShape = z.object({
  service: z.string(),
  serviceId: textAs<ObjectId>(),
  slot: textAs<Slot>(),
  /** The instance name, as '<service>-<slot>'. */
  instance: z.string(),
  containerId: textOrEmpty,
  /** The container's IP address on the host's bridge network, fixed for its lifetime, or null if it has none. */
  address: parsedBy((value) => (isAddress(value) ? value : null)),
  /** An unknown state from a later release counts as running, so that no second instance is started. */
  state: z.string().pipe(z.enum(states).catch('running')),
  health: z.string().pipe(z.enum(healths).catch('starting')),
  image: textOrEmpty,
  spec: textOrEmpty,
  ports: listOf(portShape, portsMax),
  /**
   * For an exclusive service (one that runs on at most one host), the lease that the container needs in order to run.
   * Null for other services; omitted if the daemon does not report it.
   */
  lease: optional(z.string().nullable()),
  /** When the instance entered its state, by the host's wall clock. For display only. */
  sinceMs: numberOrZero,
  /**
   * Why the instance is not running; omitted if it is. The text is only truncated if hundreds of instances have a
   * reason.
   */
  reason: optionalText,
  /** See `ReasonFields`. */
  reasonCode: optionalText,
  reasonDetails: optional(z.record(z.string(), textOrEmpty)),
  /** The container engine's original error message, if `reason` is a simplified version of it. */
  engineSaid: optionalText,
  /** How far the download of the image is, such as '120 MiB of 800 MiB'. It changes only when the download advances. */
  progress: optionalText,
  restarts: numberOrZero,
  /**
   * Set if the container must be replaced because the service changed. `reason` then explains why that has not happened
   * yet.
   */
  isDue: optionalFlag,
  /** The first few secrets that the instance is waiting for, before it can start or be updated. */
  missingSecrets: optional(arrayOf(secretName, secretsMax).refine((names) => names.length > 0)),
  /** The revision of the service spec that the container was created from. Omitted if it is unknown or not reported. */
  revision: optionalText,
  /** Set while the instance is draining: it gets no new traffic and is about to stop. */
  isLeaving: optionalFlag,
  /** The last revision that was tried on this host and did not become ready, with the reason. */
  refused: optional(failedRevisionShape),
  /**
   * How the container's process last exited, even if it has restarted since. Deliberate stops are not counted. Omitted
   * if it has not exited or the daemon does not report it.
   */
  lastEnd: optional(exitShape),
  /**
   * The latest failing health check result, such as '404 for /missing' or 'refused at 172.20.0.9:80', including while
   * the instance is `starting`. Omitted if the last check passed, there is no check, or the daemon does not report it.
   */
  healthAnswer: optionalText,
  /** The full output of the health check. Omitted if it adds nothing to `healthAnswer`. */
  healthOutput: optionalText,
  /**
   * A warning such as 'nothing listens on port 8081', set if the process has had time to start but listens on none of
   * its TCP ports. Omitted if it listens, has a health check, or this is unknown.
   */
  idlePort: optionalText,
  /** Omitted if there is none, or the daemon does not report it. */
  kernelProblem: optional(kernelProblemShape),
  /** Set if the process exited successfully and will not be restarted. */
  isDone: optionalFlag,
  /**
   * For a scheduled job, identifies the execution that the container was created for, or 0 if there is none. Omitted
   * for other services.
   */
  run: optional(z.int()),
  /**
   * For a job, the cluster-wide ID of the execution that exited last (see `lastEnd`). Omitted if there is none or the
   * daemon does not report it.
   */
  endedWork: optionalText,
});

/** A volume that an image declares and that the container engine keeps on one host. */
export const volumeShape = z.object({
  name: z.string(),
  service: z.string(),
  instance: z.string(),
  /** The mount point in the container. */
  path: z.string(),
  /** Whether any container, running or stopped, uses the volume. */
  isUsed: flagOrFalse,
  /** Whether the volume contains data that did not come from the image. Omitted by older releases. */
  hasData: optional(z.boolean()),
});

/** The status that a host publishes about its container engine and the containers it runs. */
export const instancesTopic = defineFact(
  'docker',
  z.object({
    engine: z
      .object({
        state: z.enum(['ok', 'absent', 'hung']).catch('absent'),
        version: optionalText,
        reason: optionalText,
      })
      .catch({ state: 'absent' }),
    /** The directory in which the engine stores images and containers. Omitted by older releases. */
    dataDir: optionalText,
    instances: arrayOf(instanceShape, instancesMax),
    /**
     * Volumes that were created by an image's `VOLUME` instruction and are not part of a Trellis storage, including those
     * of removed instances. Omitted before the first scan and by older releases.
     */
    volumes: optional(arrayOf(volumeShape, volumesMax)),
    /** The reporting host's wall clock time, used with `sinceMs` to compute uptime. Omitted if not reported. */
    atMs: optional(z.number()),
  }),
);

export type InstancesFact = FactOf<typeof instancesTopic>;
export type InstanceFact = Parsed<typeof instanceShape>;
export type VolumeFact = Parsed<typeof volumeShape>;
export type FailedRevision = Parsed<typeof failedRevisionShape>;

/**
 * Whether an instance is 'started', 'healthy' or 'done', as `waitFor` requires. A process that has exited has started,
 * and one that has finished successfully meets every condition.
 */
export function hasReached({ state, health, lastEnd }: InstanceFact, condition: string): boolean {
  if (condition === 'started') return state === 'running' || lastEnd !== undefined;
  if (state === 'exited') return lastEnd?.exitCode === 0;
  return condition === 'healthy' && state === 'running' && ['healthy', 'none'].includes(health);
}

/** Classifies why an instance cannot start or has exited, and recommends the next step. */
import { logLocation } from '../../member/problems/log-location.ts';
import { registrySecretNames } from '../../../crdt/containers/registries.ts';
import type { CauseCode, InstanceRow } from '../../answers/service.ts';
import { instanceReason, problemOf } from '../../../crdt/facts/instance-reason.ts';
import type { KernelProblem } from '../../../crdt/facts/instances-fact.ts';
import type { StartProblem } from '../../../crdt/reason.ts';

/** An instance as reported by its host, with the service settings needed to evaluate it. */
export interface SeenInstance extends Omit<
  InstanceRow,
  'epoch' | 'ports' | 'since' | 'ageMs' | 'slot' | 'containerId' | 'condition' | 'cause'
> {
  /** The desired image, which may differ from the one that is running. */
  readonly image: string;
  readonly isStopped: boolean;
  /** Whether the process is never restarted after it exits. */
  readonly isOnce?: boolean;
  /** Whether the service is a job, for which a successful exit is the expected result. */
  readonly isJob?: boolean;
  /** Whether the instance runs the old version while a rollout replaces other instances first. */
  readonly isWaiting?: boolean;
  /** Whether the service comes from a Compose file, so that messages use Compose field names. */
  readonly isOfCompose?: boolean;
}

/** Field names to use in messages, for Trellis files and for Compose files. */
export function fieldNamesFor(
  seen: SeenInstance,
): Record<'health' | 'memory' | 'cpu' | 'pids' | 'mayEnd', string> {
  return seen.isOfCompose === true
    ? {
        health: 'healthcheck',
        memory: 'mem_limit',
        cpu: 'cpus',
        pids: 'pids_limit',
        mayEnd: 'restart: on-failure',
      }
    : {
        health: 'health',
        memory: 'resources.memory',
        cpu: 'resources.cpu',
        pids: 'pidsMax',
        mayEnd: 'restart: on-error',
      };
}

export function afterEnd(seen: SeenInstance): string {
  const { lastEnd, service, isJob } = seen;
  const { memory, mayEnd } = fieldNamesFor(seen);
  if (lastEnd?.why === 'memory') return `increase \`${memory}\``;
  if (lastEnd?.why === 'no-program' || lastEnd?.why === 'not-executable') return commandTodo;
  if (lastEnd?.why === 'other-processor')
    return 'build the image for the CPU architecture of its hosts';
  if (lastEnd?.exitCode === 0 && isJob !== true)
    return `if it is meant to exit, set \`${mayEnd}\` in its file`;
  return hasRun(seen)
    ? `check \`trellis logs ${service}\``
    : `fix that on ${seen.host}, where Trellis keeps retrying; if the error is about a setting, \`trellis service show ${service}\` lists them`;
}

export function kernelTodo(seen: SeenInstance, { code, command }: KernelProblem): string {
  const { host, service } = seen;
  const { memory, cpu, pids } = fieldNamesFor(seen);
  const restart = `run \`trellis service restart ${service}\``;
  if (command !== undefined) return `run \`${command}\` as root on ${host}`;
  if (code === 'memory') return `increase \`${memory}\` if it is set, or free memory on ${host}`;
  if (code === 'cpu') return `increase \`${cpu}\` if it is too slow`;
  if (code === 'pids') return `increase \`${pids}\`, or ${restart} if it has leaked processes`;
  return code === 'read-only'
    ? `check \`dmesg\` on ${host} for disk errors, remount the disk read-write, and ${restart}`
    : restart;
}

/** Whether the process ever started. If not, it has no logs, and the engine's error explains the failure. */
function hasRun(seen: SeenInstance): boolean {
  if (seen.lastEnd !== null) return seen.lastEnd.exitCode !== null;
  return seen.state === 'exited' || problemOf(instanceReason(seen)) === 'exited';
}

interface StartFailure {
  readonly code: CauseCode;
  readonly words: string;
  readonly isLasting: boolean | 'perhaps';
  todo(seen: SeenInstance): string;
}

export type Reported = Pick<SeenInstance, 'reason' | 'reasonCode' | 'reasonDetails'>;

/** The problems that have their own entry in `startFailures`, whatever their error code. */
const specificFailures: Partial<Record<StartProblem, string>> = {
  'port-taken': 'PORT_TAKEN',
  'missing-resource': 'PART_MISSING',
  'missing-disk': 'PART_MISSING',
  'unusable-secret': 'SECRET_UNUSABLE',
};

/** Classifies a start failure. Returns null for other reasons. */
export function startFailureOf(seen: Reported): StartFailure | null {
  const reason = instanceReason(seen);
  if (reason === null) return null;
  const problem = problemOf(reason);
  const known = startFailures[(problem && specificFailures[problem]) ?? reason.code];
  return known?.code === undefined ? null : { words: reason.text, ...known };
}

/** Whether the host reported a known reason why the container could not start. */
export function isRefused(seen: Reported): boolean {
  return startFailureOf(seen) !== null;
}

export function runDoctor({ host }: SeenInstance): string {
  return `run \`trellis doctor --host ${host}\``;
}

function afterFailedPull(seen: SeenInstance): string {
  const { host, image } = seen;
  const problem = problemOf(instanceReason(seen));
  if (problem === 'disk-full')
    return `free up space in the image directory of the container engine on ${host}; the pull is retried automatically`;
  if (problem === 'no-copy')
    return `if those hosts are lost, pull or build the image with Docker on one host, and run \`trellis image push ${image}\` there`;
  if (problem === 'awaits-secret')
    return 'run `trellis secret vault`; the pull is retried when the secret arrives';
  const put = `store USER:PASSWORD with \`trellis secret put ${registrySecretNames(image)[0]}\``;
  // A registry's secret takes precedence over `docker login`.
  const login =
    problem === 'bad-secret' ? put : `${put}, or run \`sudo docker login\` on the service's hosts`;
  if (problem === 'bad-secret' || problem === 'needs-login')
    return `${login}; the pull is retried automatically`;
  // Do not suggest a local build for a pinned digest, because the result cannot match it.
  const isPinned = image.includes('@sha256:');
  const repair =
    problem === 'unreachable'
      ? 'check the network connection to the registry'
      : `correct the image name or ${isPinned ? 'digest' : 'tag'}`;
  const todo = isPinned
    ? repair
    : `${repair}, or build it on one host and run \`trellis image push ${image}\` there`;
  // Some registries give the same response for a private image and a missing one.
  return problem === 'private-or-missing'
    ? `if the image is private, ${login}; otherwise ${todo}`
    : todo;
}

const commandTodo = 'correct `command` in its file, or fix the image';
export const portTodo = "free the port, or choose a different one in the service's file";

const startFailures: Readonly<Record<string, Omit<StartFailure, 'words'>>> = {
  IMAGE_UNAVAILABLE: { code: 'image', isLasting: 'perhaps', todo: afterFailedPull },
  // Do not treat a port conflict as permanent yet. The host rechecks the port every second, and the operator may have
  // just freed it.
  PORT_TAKEN: { code: 'port', isLasting: 'perhaps', todo: () => portTodo },
  // Do not treat a missing directory or device as permanent yet, because it may be attached shortly.
  PART_MISSING: {
    code: 'start',
    isLasting: 'perhaps',
    todo: (seen) =>
      problemOf(instanceReason(seen)) === 'missing-disk'
        ? 'mount a data disk there, or remove `dataDisk: required` from the storage'
        : "provide the missing directory or device on an eligible host, or remove it from the service's file",
  },
  SECRET_UNUSABLE: {
    code: 'secret',
    isLasting: true,
    todo: () =>
      'set another value with `trellis secret put`, or mount the secret with `secrets` instead',
  },
  CONTAINER_FOREIGN: {
    code: 'start',
    isLasting: true,
    todo: ({ host }) => `rename or remove that container on ${host}`,
  },
  PROGRAM_FAULT: { code: 'start', isLasting: true, todo: () => commandTodo },
  NOT_SERVING: {
    code: 'rollout',
    isLasting: true,
    todo: ({ service }) =>
      `there is no working version to roll back to; apply one, or retry with \`trellis service restart ${service}\``,
  },
  UNIT_FAILED: {
    code: 'exit',
    isLasting: 'perhaps',
    todo: ({ service }) => `check \`trellis logs ${service}\``,
  },
  TARGET_MISSING: {
    code: 'start',
    isLasting: 'perhaps',
    todo: ({ host }) => `make it available on ${host}, or correct \`image\` in the service's file`,
  },
  START_FAILED: { code: 'start', isLasting: true, todo: afterEnd },
  ENGINE_REFUSED: { code: 'engine', isLasting: 'perhaps', todo: runDoctor },
  GATE_FAULT: { code: 'lease', isLasting: 'perhaps', todo: runDoctor },
  INTERNAL: {
    code: 'start',
    isLasting: 'perhaps',
    todo: ({ host }) => `check the daemon log of ${host}: ${logLocation}`,
  },
};

/** Converts the engine's description of a container to the plugin's own representation. No side effects. */
import type { ContainerInfo, ContainerInspectInfo } from 'dockerode';
import type { InstanceExit, InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { parseTimestamp } from '../../../daemon/base/timestamps.ts';
import { describeExit, isOomExit } from '../status/exit-reasons.ts';
import { withoutMountOptions } from '../engine/errors.ts';
import type { Reason } from '../../../crdt/reason.ts';

export interface FoundRun {
  /** The run's start and exit times, as exact timestamps. */
  readonly startedAt: string;
  readonly endedAt: string | null;
  /** The exit code, or null if the container has restarted and the engine no longer has it. */
  readonly exitCode: number | null;
}

/** The cached state of a container between scans. */
export interface ContainerState {
  readonly id: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly address: string | null;
  /** The container whose network namespace this one shares, or null if there is none. */
  readonly joins: string | null;
  readonly isOnHostNetwork: boolean;
  readonly state: InstanceFact['state'];
  readonly isRunning: boolean;
  /** Why the container is not running, for causes other than its process exiting. */
  readonly reason: Reason | undefined;
  /** How the container's process exited, while it is not running. */
  readonly ended: InstanceExit | null;
  /** The container's last start and exit according to Docker. Null if the container never ran or has not been inspected. */
  readonly run: FoundRun | null;
  /** True if the engine is about to restart the container automatically. */
  readonly isLooping: boolean;
  readonly engineHealth: InstanceFact['health'];
  /**
   * The last output of Docker's own health check while it is failing. Null otherwise, or if the container has not been
   * inspected.
   */
  readonly engineAnswer: string | null;
  readonly sinceMs: number;
  readonly startedMs: number;
  readonly restarts: number;
  readonly image: string;
  /**
   * What Docker's container list showed for this container when it was last inspected. As long as the list shows the
   * same, no new inspection is needed.
   */
  readonly listed: string;
}

export function fromInspection(
  info: ContainerInspectInfo,
  network: string,
  listed: string,
): ContainerState {
  const { State: state } = info;
  const isRunning = state.Running && !state.Restarting && !state.Paused;
  const startedMs = timeOf(state.StartedAt);
  const endedMs = timeOf(state.FinishedAt);
  return {
    id: info.Id,
    name: info.Name.replace(/^\//, ''),
    labels: info.Config.Labels,
    ...networkStateOf(info, network),
    ...stateOf(info),
    run: runOf(state),
    isRunning,
    engineHealth: healthOf(state.Health?.Status),
    engineAnswer: healthCheckOutput(info),
    sinceMs: (isRunning ? startedMs : endedMs) || timeOf(info.Created),
    startedMs,
    restarts: info.RestartCount,
    image: info.Config.Image,
    listed,
  };
}

/**
 * Converts an entry of Docker's container list, which has no exact times or details beyond a status such as 'Exited
 * (137) 2 minutes ago'. The times in the result are when the daemon noticed each change.
 */
export function fromListEntry(
  info: ContainerInfo,
  known: { network: string; before: ContainerState | undefined; wallMs: number },
): ContainerState {
  const { State: word, Status: status } = info;
  const isRunning = word === 'running' && !status.includes('(Paused)');
  const before = known.before?.listed === word ? known.before : undefined;
  const sinceMs = before?.sinceMs ?? (word === 'created' ? info.Created * 1000 : known.wallMs);
  const engineHealth = healthOf(/\((?:health: )?(healthy|unhealthy|starting)\)/.exec(status)?.[1]);
  const isAnswered = !isRunning || engineHealth === 'healthy' || engineHealth === 'none';
  return {
    id: info.Id,
    name: (info.Names[0] ?? '').replace(/^\//, ''),
    labels: info.Labels,
    ...networkStateOf(info, known.network),
    ...stateListed(word, status, sinceMs),
    run: null,
    isRunning,
    engineHealth,
    engineAnswer: isAnswered ? null : (known.before?.engineAnswer ?? null),
    sinceMs,
    startedMs: isRunning ? sinceMs : 0,
    restarts: 0,
    image: info.Image,
    listed: word,
  };
}

/**
 * Finds a container's IP address on `network`, the Trellis bridge network. A container without external access is not
 * on that network, so its address on its project's network is used instead.
 */
function networkStateOf(
  info: ContainerInfo | ContainerInspectInfo,
  network: string,
): Pick<ContainerState, 'address' | 'joins' | 'isOnHostNetwork'> {
  const mode = info.HostConfig?.NetworkMode ?? '';
  const name = mode.startsWith(`${network}-`) ? mode : network;
  const endpoint = info.NetworkSettings.Networks[name];
  const { IPv4Address } = (endpoint?.IPAMConfig ?? {}) as { IPv4Address?: string };
  return {
    address: IPv4Address || endpoint?.IPAddress || null,
    joins: /^container:(.+)$/.exec(mode)?.[1] ?? null,
    isOnHostNetwork: mode === 'host',
  };
}

function runOf(state: ContainerInspectInfo['State']): FoundRun | null {
  const startedAt = timeOf(state.StartedAt) === 0 ? null : parseTimestamp(state.StartedAt);
  if (startedAt === null) return null;
  const endedAt = timeOf(state.FinishedAt) === 0 ? null : parseTimestamp(state.FinishedAt);
  const isOfThisRun = endedAt !== null && endedAt > startedAt;
  return { startedAt, endedAt, exitCode: isOfThisRun ? state.ExitCode : null };
}

type Situation = Pick<ContainerState, 'state' | 'reason' | 'ended' | 'isLooping'>;

/**
 * The reason shown for a container in Docker's 'dead' state. Docker also reports that state while it is removing a
 * container.
 */
export const deadReason: Reason = { code: 'DEAD', text: 'the engine could not remove it' };
const pausedReason: Reason = { code: 'paused', text: 'PAUSED' };

function without(state: ContainerState['state'], reason?: Reason): Situation {
  return { state, reason, ended: null, isLooping: false };
}

function stateListed(word: string, status: string, atMs: number): Situation {
  if (word === 'running') return without('running');
  if (word === 'created') return without('created');
  if (word === 'paused') return without('exited', pausedReason);
  if (word === 'dead') return without('failed', deadReason);
  const code = /\((\d+)\)/.exec(status)?.[1];
  const exitCode = code === undefined ? null : Number(code);
  const ended = describeExit({ atMs, exitCode, isOutOfMemory: false, said: '' });
  return { ...without('exited'), ended };
}

function stateOf({ State: state, HostConfig, Created }: ContainerInspectInfo): Situation {
  if (state.Running && !state.Restarting)
    return state.Paused ? without('exited', pausedReason) : without('running');
  if (state.Status === 'created' && state.Error === '') return without('created');
  if (state.Dead) return without('failed', deadReason);
  const isStarted = state.Status !== 'created';
  const ended = describeExit({
    atMs: timeOf(state.FinishedAt) || timeOf(Created),
    exitCode: isStarted ? state.ExitCode : null,
    isOutOfMemory: isOomExit(state),
    memoryBytes: HostConfig.Memory || undefined,
    said: withoutMountOptions(state.Error),
  });
  const isLooping = state.Restarting;
  const word = isStarted && !isLooping ? 'exited' : 'failed';
  // The engine could not start the container, for a reason outside the container.
  if (state.Error !== '' && ended.why === undefined)
    return {
      ...without(word, { code: 'ENGINE_REFUSED', text: withoutMountOptions(state.Error) }),
      isLooping,
    };
  return { ...without(word), ended, isLooping };
}

function healthOf(status: string | undefined): InstanceFact['health'] {
  return status === 'healthy' || status === 'unhealthy' || status === 'starting' ? status : 'none';
}

/** Returns the complete output of Docker's last command health check, or null if it passed or there is none. */
export function healthCheckOutput(info: ContainerInspectInfo): string | null {
  const { Health: health } = info.State;
  const last = health?.Log?.at(-1);
  if (last === undefined || last.ExitCode === 0 || health?.Status === 'healthy') return null;
  const said = last.Output.trim();
  // A negative exit code means that the check timed out or could not run, and the output is the engine's own message.
  if (last.ExitCode < 0) return said;
  return said === '' ? `exit code ${last.ExitCode}` : `exit code ${last.ExitCode}: ${said}`;
}

/** Shortens health check output to fit in a table, by taking its label and first meaningful line. */
export function summarizeOutput(answer: string): string {
  const [, label = '', said = ''] = /^([\w ]+: )?(.*)$/s.exec(answer) ?? [];
  const line = said.split('\n').find((one) => /[\p{L}\p{N}]/u.test(one)) ?? said;
  const text = `${label}${line.trim().replaceAll(/\s+/g, ' ')}`;
  return text.length <= summaryCharsMax ? text : `${text.slice(0, summaryCharsMax - 1)}…`;
}

const summaryCharsMax = 200;

/** Parses an engine timestamp. The engine uses the year 1 for "never", which becomes 0. */
export function timeOf(text: string): number {
  const ms = Date.parse(text);
  return Number.isFinite(ms) && ms > 0 ? ms : 0;
}

/**
 * Checks whether a new container is ready. Uses its health check if it has one, otherwise whether it listens on its TCP
 * ports, and without ports, whether it is running.
 */
import type { ContainerInspectInfo } from 'dockerode';
import type { DesiredInstance } from '../../api.ts';
import type { Engine } from '../engine/engine.ts';
import { describeExit, isOomExit } from '../status/exit-reasons.ts';
import { runProbe } from '../status/health.ts';
import { describeProblem, listenMsMax, portsToServe } from '../status/listeners.ts';
import { healthCheckOutput, summarizeOutput } from '../containers/container-state.ts';
import { lastOutput } from '../logs/sessions.ts';
import { listenersOf } from '../status/tcp-list.ts';
import { targetOf } from '../status/health-targets.ts';
import { inspectContainer } from '../engine/calls.ts';
import type { Timers } from '../../timers.ts';

export interface ReadinessCheck {
  /** Why the container is not ready, or null if it is. */
  readonly fault: string | null;
  readonly isRunning: boolean;
  /** True for a job that finished successfully, which counts as ready. */
  readonly isDone: boolean;
  /** True if the process exited without becoming ready and will not be restarted. */
  readonly isFinal?: boolean;
  /** How long the container may take to become ready, if that is known only from the container itself. */
  readonly allowedMs?: number;
  /** How often the engine has restarted the container automatically. */
  readonly restarts: number;
  /** True if the process has exited and the engine is not restarting it. */
  readonly isOver: boolean;
  /** The container's last start time, as reported by the engine. */
  readonly startedAt: string;
}

export interface Expected {
  readonly address: string;
  /**
   * The ports that the previous container listens on. The new one is not ready until it listens on them too. Empty if
   * unknown.
   */
  readonly ports: readonly number[];
}

const procDir = '/proc';

/**
 * Checks the readiness of a container, given by ID or name. Returns null if it no longer exists. Rejects if an engine
 * call fails.
 */
export async function checkReadiness(
  engine: Engine,
  instance: DesiredInstance,
  { container, expected }: { readonly container: string; readonly expected: Expected },
): Promise<ReadinessCheck | null> {
  const info = await inspectContainer(engine, container);
  if (info === null) return null;
  const { State: state, RestartCount: restarts } = info;
  const isRunning = state.Running && !state.Restarting;
  const mayEnd = instance.whenEnded !== undefined;
  const hasEndedWell = !isRunning && state.ExitCode === 0 && mayEnd;
  // A container that should listen on a port is not ready once it has exited, even with code 0.
  const isDone = hasEndedWell && awaitedPorts(instance, expected).length === 0;
  const found = isRunning
    ? await checkRunning(instance, info, expected, engine.timers)
    : { fault: isDone ? null : await describeContainerExit(engine, info) };
  return {
    isRunning,
    isDone,
    isFinal: !isRunning && !isDone && (hasEndedWell || instance.whenEnded === 'never'),
    allowedMs: allowedMsOf(instance, info),
    restarts,
    isOver: !isRunning && !state.Restarting && !isDone,
    startedAt: state.StartedAt,
    ...found,
  };
}

/** The engine's own health check, from the service or its image, has no limit until the engine calls it unhealthy. */
function allowedMsOf({ health }: DesiredInstance, { State }: ContainerInspectInfo): number {
  const { Status: status = 'none' } = State.Health ?? {};
  if (status === 'starting') return Number.POSITIVE_INFINITY;
  return status === 'none' && health === undefined ? listenMsMax : 0;
}

async function checkRunning(
  instance: DesiredInstance,
  info: ContainerInspectInfo,
  expected: Expected,
  timers: Timers,
): Promise<Pick<ReadinessCheck, 'fault' | 'allowedMs'>> {
  const { address } = expected;
  const { Id: id, State: state } = info;
  const target = targetOf(instance, { id, address, startedMs: Date.parse(state.StartedAt) });
  if (target !== null) return { fault: await runProbe(target, timers) };
  const { Status: health = 'none' } = state.Health ?? {};
  if (health !== 'none' && health !== 'healthy')
    return {
      fault: summarizeOutput(healthCheckOutput(info) ?? 'its health check has not completed yet'),
    };
  const declared = awaitedPorts(instance, expected);
  const before = declared.filter((port) => expected.ports.includes(port));
  // A health check runs inside the container, so it can pass although no load balancer reaches it.
  const ports = health === 'healthy' ? sitePorts(instance) : before.length > 0 ? before : declared;
  const open = ports.length === 0 ? null : await listenersOf(procDir, state.Pid, id);
  if (open === null) return { fault: null };
  const missing = ports.filter((port) => !open.some((one) => one.port === port && !one.isLocal));
  // A process does not have to listen on every port that it declares.
  const needsAll = health === 'none' && before.length > 0;
  if (missing.length < (needsAll ? 1 : ports.length)) return { fault: null };
  const isMistake = open.some(({ port, isLocal }) =>
    isLocal ? missing.includes(port) : health === 'healthy',
  );
  return { fault: describeProblem(missing, open), allowedMs: isMistake ? 0 : listenMsMax };
}

/** Leaves out a container that may forward connections without listening. */
function sitePorts({ siteRequests = {}, settings }: DesiredInstance): readonly number[] {
  const mayForward = settings?.privileged === true || settings?.capAdd !== undefined;
  return mayForward ? [] : Object.keys(siteRequests).map(Number);
}

/**
 * Returns the ports on which a new container must listen to count as ready. They include the ports that the previous
 * container listened on, even for a service that is allowed to exit.
 */
function awaitedPorts(instance: DesiredInstance, expected: Expected): readonly number[] {
  const before = instance.ports
    .filter(({ protocol, container }) => protocol === 'tcp' && expected.ports.includes(container))
    .map(({ container }) => container);
  return [...new Set([...portsToServe(instance), ...before])];
}

/** Returns the open ports of a running container, or an empty list if they cannot be determined. Never rejects. */
export async function portsOf(engine: Engine, id: string): Promise<readonly number[]> {
  try {
    const info = await inspectContainer(engine, id);
    const open = info && (await listenersOf(procDir, info.State.Pid, id));
    return open?.flatMap(({ port, isLocal }) => (isLocal ? [] : [port])) ?? [];
  } catch {
    // The old container may have just exited. The new one is then checked against its declared ports instead.
    return [];
  }
}

/** Describes a container's exit with its last line of output, such as 'exit code 1: cannot find config'. */
export async function describeContainerExit(
  engine: Engine,
  { Id, State, HostConfig }: ContainerInspectInfo,
): Promise<string> {
  const said = await lastOutput(engine, Id).catch(() => '');
  const end = describeExit({
    atMs: 0,
    exitCode: State.ExitCode,
    isOutOfMemory: isOomExit(State),
    memoryBytes: HostConfig.Memory || undefined,
    said,
  });
  const last = said.trim().split('\n').at(-1)?.trim() ?? '';
  return end.why !== undefined || last === '' ? end.text : summarizeOutput(`${end.text}: ${last}`);
}

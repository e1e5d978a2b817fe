/**
 * Finds out whether a new container serves: by its health check; without one, when somebody listens on its TCP ports; without ports,
 * when it runs.
 */
import type { ContainerInspectInfo } from 'dockerode';
import type { DesiredInstance } from '../api.ts';
import type { Engine } from './engine.ts';
import { endOf } from './ends.ts';
import { ask } from './health.ts';
import { inspected } from './inspected.ts';
import { portsToServe } from './listeners.ts';
import { engineAnswerOf, shortAnswer } from './seen.ts';
import { lastWords } from './sessions.ts';
import { listenersOf } from './tcp-list.ts';
import { targetOf } from './watched-health.ts';

export interface Look {
  /** Why it does not serve, for people; null: it does. */
  readonly fault: string | null;
  readonly isRunning: boolean;
  /** A job whose work is done has served. */
  readonly isDone: boolean;
  /** The program has ended without having served, and is not to be started again. Absent: it is no such end. */
  readonly isFinal?: boolean;
  /** How often the engine has started it again by itself. */
  readonly restarts: number;
  /** The program has ended, and the engine does not start it again. */
  readonly isOver: boolean;
  /** When it was started last, in the engine's words. */
  readonly startedAt: string;
}

export interface Expected {
  readonly address: string;
  /** Ports on which the container before it listens: the new one is not ready before it does, too. Empty: nobody knows. */
  readonly ports: readonly number[];
}

const procDir = '/proc';

/** `container`: identifier or name. Null: it is gone. Rejects as the engine does. */
export async function lookAt(
  engine: Engine,
  instance: DesiredInstance,
  { container, expected }: { readonly container: string; readonly expected: Expected },
): Promise<Look | null> {
  const info = await inspected(engine, container);
  if (info === null) return null;
  const { State: state, RestartCount: restarts } = info;
  const isRunning = state.Running && !state.Restarting;
  const mayEnd = instance.whenEnded !== undefined;
  const hasEndedWell = !isRunning && state.ExitCode === 0 && mayEnd;
  // A server that ends with 0 serves no more than one that fails.
  const isDone = hasEndedWell && awaitedPorts(instance, expected).length === 0;
  const fault = isRunning ? faultOf(instance, info, expected) : endText(engine, info);
  return {
    fault: isDone ? null : await fault,
    isRunning,
    isDone,
    isFinal: !isRunning && !isDone && (hasEndedWell || instance.whenEnded === 'never'),
    restarts,
    isOver: !isRunning && !state.Restarting && !isDone,
    startedAt: state.StartedAt,
  };
}

async function faultOf(
  instance: DesiredInstance,
  info: ContainerInspectInfo,
  expected: Expected,
): Promise<string | null> {
  const { address } = expected;
  const { Id: id, State: state } = info;
  const target = targetOf(instance, { id, address, startedMs: Date.parse(state.StartedAt) });
  if (target !== null) return await ask(target);
  const { Status: health = 'none' } = state.Health ?? {};
  if (health === 'healthy') return null;
  if (health !== 'none')
    return shortAnswer(engineAnswerOf(info) ?? 'its health check has not answered yet');
  const ports = awaitedPorts(instance, expected);
  const open = ports.length === 0 ? null : await openPorts(id, state.Pid);
  if (open === null) return null;
  // A program need not listen on all that it declares.
  const needed = ports.filter((port) => expected.ports.includes(port));
  const missing = needed.length === 0 ? ports : needed.filter((port) => !open.includes(port));
  const isOpen =
    needed.length === 0 ? ports.some((port) => open.includes(port)) : missing.length === 0;
  return isOpen ? null : `nothing listens on port ${missing[0]}`;
}

/** A program that may end is meant to listen, too, where the one before it did. */
function awaitedPorts(instance: DesiredInstance, expected: Expected): readonly number[] {
  const before = instance.ports
    .filter(({ protocol, container }) => protocol === 'tcp' && expected.ports.includes(container))
    .map(({ container }) => container);
  return [...new Set([...portsToServe(instance), ...before])];
}

/** On which a container listens for others; null: nobody can tell. */
async function openPorts(id: string, pid: number): Promise<readonly number[] | null> {
  const open = await listenersOf(procDir, pid, id);
  return open?.flatMap(({ port, isLocal }) => (isLocal ? [] : [port])) ?? null;
}

/** Of a container that serves now; empty also where nobody can tell. Never rejects. */
export async function portsOf(engine: Engine, id: string): Promise<readonly number[]> {
  try {
    const info = await inspected(engine, id);
    return info === null ? [] : ((await openPorts(id, info.State.Pid)) ?? []);
  } catch {
    // Where the old one has just ended, the new one is judged by what it declares.
    return [];
  }
}

/** 'exit code 1: cannot find config'. */
export async function endText(
  engine: Engine,
  { Id, State, HostConfig }: ContainerInspectInfo,
): Promise<string> {
  const said = await lastWords(engine, Id).catch(() => '');
  const end = endOf({
    atMs: 0,
    exitCode: State.ExitCode,
    isOutOfMemory: State.OOMKilled,
    memoryBytes: HostConfig.Memory || undefined,
    said,
  });
  const last = said.trim().split('\n').at(-1)?.trim() ?? '';
  return end.why !== undefined || last === '' ? end.text : shortAnswer(`${end.text}: ${last}`);
}

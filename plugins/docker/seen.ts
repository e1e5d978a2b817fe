/** One container as the engine describes it, in our words. Pure. */
import type { ContainerInfo, ContainerInspectInfo } from 'dockerode';
import type { InstanceEnd, InstanceFact } from '../../crdt/facts/instances-fact.ts';
import { exactMoment } from '../shared/moments.ts';
import { endOf } from './ends.ts';
import { withoutMountOptions } from './errors.ts';

export interface FoundRun {
  /** Exact moments. */
  readonly startedAt: string;
  readonly endedAt: string | null;
  /** Null: it runs again, and the engine has forgotten. */
  readonly exitCode: number | null;
}

/** Memory of a container between two looks. */
export interface Seen {
  readonly id: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly address: string | null;
  /** Container in whose network it is; null: another or none. */
  readonly joins: string | null;
  readonly isOnHostNetwork: boolean;
  readonly state: InstanceFact['state'];
  readonly isRunning: boolean;
  /** Why it does not run, if not because its program has ended. */
  readonly reason: string | undefined;
  /** How its program ended, while it does not run. */
  readonly ended: InstanceEnd | null;
  /** Last start and last end of the program, as the engine keeps them; null: it never ran, or only a list was read. */
  readonly run: FoundRun | null;
  /** The engine is about to start it again by itself. */
  readonly isLooping: boolean;
  readonly engineHealth: InstanceFact['health'];
  /** Last answer to the engine's own check, while that is not good; null also where only a list was read. */
  readonly engineAnswer: string | null;
  readonly sinceMs: number;
  readonly startedMs: number;
  readonly restarts: number;
  readonly image: string;
  /** Row of the engine's list when the container was inspected; the same again means nothing changed. */
  readonly listed: string;
}

/** A container as the engine describes it, in our words. */
export function toSeen(info: ContainerInspectInfo, network: string, listed: string): Seen {
  const { State: state } = info;
  const isRunning = state.Running && !state.Restarting && !state.Paused;
  const startedMs = timeOf(state.StartedAt);
  const endedMs = timeOf(state.FinishedAt);
  return {
    id: info.Id,
    name: info.Name.replace(/^\//, ''),
    labels: info.Config.Labels,
    ...placeOf(info, network),
    ...stateOf(info),
    run: runOf(state),
    isRunning,
    engineHealth: healthOf(state.Health?.Status),
    engineAnswer: engineAnswerOf(info),
    sinceMs: (isRunning ? startedMs : endedMs) || timeOf(info.Created),
    startedMs,
    restarts: info.RestartCount,
    image: info.Config.Image,
    listed,
  };
}

/**
 * The same from a list, which knows neither times nor what is behind words like 'Exited (137) 2 minutes ago'. Times are
 * when we saw it change.
 */
export function toSeenListed(
  info: ContainerInfo,
  known: { network: string; before: Seen | undefined; wallMs: number },
): Seen {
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
    ...placeOf(info, known.network),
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

interface Endpoint {
  readonly IPAMConfig?: { readonly IPv4Address?: string } | null;
  readonly IPAddress?: string;
}

/** `network`: the one that rules lead to. What has no way out is in others alone, whose names begin like that. */
function placeOf(
  info: Pick<ContainerInfo, 'NetworkSettings'> & {
    HostConfig?: { NetworkMode?: string | undefined };
  },
  network: string,
): Pick<Seen, 'address' | 'joins' | 'isOnHostNetwork'> {
  const mode = info.HostConfig?.NetworkMode ?? '';
  const networks = info.NetworkSettings.Networks as Readonly<Record<string, Endpoint>>;
  const name = mode.startsWith(`${network}-`) ? mode : network;
  const endpoint = networks[name];
  return {
    address: endpoint?.IPAMConfig?.IPv4Address || endpoint?.IPAddress || null,
    joins: /^container:(.+)$/.exec(mode)?.[1] ?? null,
    isOnHostNetwork: mode === 'host',
  };
}

function runOf(state: ContainerInspectInfo['State']): FoundRun | null {
  const startedAt = timeOf(state.StartedAt) === 0 ? null : exactMoment(state.StartedAt);
  if (startedAt === null) return null;
  const endedAt = timeOf(state.FinishedAt) === 0 ? null : exactMoment(state.FinishedAt);
  const isOfThisRun = endedAt !== null && endedAt > startedAt;
  return { startedAt, endedAt, exitCode: isOfThisRun ? state.ExitCode : null };
}

type Situation = Pick<Seen, 'state' | 'reason' | 'ended' | 'isLooping'>;

/** So an engine calls one that it is removing, too. */
export const deadReason = 'DEAD: the engine could not remove it';

function without(state: Seen['state'], reason?: string): Situation {
  return { state, reason, ended: null, isLooping: false };
}

function stateListed(word: string, status: string, atMs: number): Situation {
  if (word === 'running') return without('running');
  if (word === 'created') return without('created');
  if (word === 'paused') return without('exited', 'PAUSED');
  if (word === 'dead') return without('failed', deadReason);
  const code = /\((\d+)\)/.exec(status)?.[1];
  const exitCode = code === undefined ? null : Number(code);
  const ended = endOf({ atMs, exitCode, isOutOfMemory: false, said: '' });
  return { ...without('exited'), ended };
}

function stateOf({ State: state, HostConfig, Created }: ContainerInspectInfo): Situation {
  if (state.Running && !state.Restarting)
    return state.Paused ? without('exited', 'PAUSED') : without('running');
  if (state.Status === 'created' && state.Error === '') return without('created');
  if (state.Dead) return without('failed', deadReason);
  const isStarted = state.Status !== 'created';
  const ended = endOf({
    atMs: timeOf(state.FinishedAt) || timeOf(Created),
    exitCode: isStarted ? state.ExitCode : null,
    isOutOfMemory: state.OOMKilled,
    memoryBytes: HostConfig.Memory || undefined,
    said: withoutMountOptions(state.Error),
  });
  const isLooping = state.Restarting;
  const word = isStarted && !isLooping ? 'exited' : 'failed';
  // The engine could not start it, for a reason that lies outside of it.
  if (state.Error !== '' && ended.why === undefined)
    return { ...without(word, `ENGINE_REFUSED: ${withoutMountOptions(state.Error)}`), isLooping };
  return { ...without(word), ended, isLooping };
}

function healthOf(status: string | undefined): InstanceFact['health'] {
  return status === 'healthy' || status === 'unhealthy' || status === 'starting' ? status : 'none';
}

/** The last answer of a check that the engine makes by running a command, with all its lines; null: it was good, or there is none. */
export function engineAnswerOf({ State: { Health: health } }: ContainerInspectInfo): string | null {
  const last = health?.Log?.at(-1);
  if (last === undefined || last.ExitCode === 0 || health?.Status === 'healthy') return null;
  const said = last.Output.trim();
  // The engine's own words for a check that took too long, or that it could not run.
  if (last.ExitCode < 0) return said;
  return said === '' ? `exit code ${last.ExitCode}` : `exit code ${last.ExitCode}: ${said}`;
}

/** Of an answer what a table has room for: its first line that says something. */
export function shortAnswer(answer: string): string {
  const [, code = '', said = ''] = /^(exit code \d+: )?(.*)$/s.exec(answer) ?? [];
  const line = said.split('\n').find((one) => /[\p{L}\p{N}]/u.test(one)) ?? said;
  const text = `${code}${line.trim().replaceAll(/\s+/g, ' ')}`;
  return text.length <= answerCharsMax ? text : `${text.slice(0, answerCharsMax - 1)}…`;
}

const answerCharsMax = 200;

/** The engine writes year 1 for "never". */
function timeOf(text: string): number {
  const ms = Date.parse(text);
  return Number.isFinite(ms) && ms > 0 ? ms : 0;
}

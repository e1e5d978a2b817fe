/** The service and project actions that the web UI offers. */
import type { RunRow } from '../../answers/job.ts';
import type { Action, ActionLabels } from '../actions/action.ts';
import { capitalize } from '../parts/format.ts';
import { describeImmediateRollout } from './rollout-format.ts';

export function scaleTo(service: string, count: string, isPerHost: boolean): Action {
  const where = isPerHost ? ' per host' : '';
  return {
    title: `Scale ${service} to ${count}${where}`,
    call: 'service/scale',
    params: { service, count, ...(isPerHost ? { perHost: true } : {}) },
    word: `Scale to ${count}${where}`,
    done: `Scaling ${service} to ${count}${where}`,
  };
}

/** Rolls a service back. `to` is the display name of the previous version. */
export function rollback(service: string, to = 'the previous version'): Action {
  return {
    ...rollbackLabels(service, to),
    call: 'service/rollback',
    params: { service },
    ofChange: {
      service,
      words: ({ state, from }) =>
        state === 'back' ? keepLabels(service, from) : rollbackLabels(service, from),
    },
  };
}

function rollbackLabels(service: string, to: string): Required<Omit<ActionLabels, 'effects'>> {
  return {
    title: `Roll back ${service} to ${to}`,
    word: `Roll back to ${to}`,
    done: `Rolling back ${service} to ${to}`,
  };
}

/**
 * Builds the action that makes an automatic rollback permanent. Until the user runs it, the configuration still
 * specifies the version that failed.
 */
export function keepPrevious(service: string, previous: string): Action {
  return { ...rollback(service, previous), ...keepLabels(service, previous) };
}

function keepLabels(service: string, previous: string): ActionLabels {
  return {
    title: `Keep ${service} on ${previous}`,
    word: `Keep ${previous}`,
    done: `${service} will stay on ${previous}`,
  };
}

export function updateNow(service: string): Action {
  return {
    title: `Update ${service} outside its maintenance window`,
    call: 'service/update',
    params: { service, now: true },
    ofChange: { service, words: (change) => ({ effects: describeImmediateRollout(change) }) },
    word: 'Update now',
    done: `Updating ${service} without waiting for its maintenance window`,
  };
}

/** Runs a job immediately. `before` is the run that is currently in progress, if any. */
export function runNow(job: string, before?: Pick<RunRow, 'host'>): Action {
  return {
    title: `Run ${job} now`,
    call: 'job/run',
    params: { job },
    about: [
      'The job will run once on a host with its role, in addition to its scheduled runs.',
      ...(before === undefined
        ? []
        : [
            `The job is already running on ${before.host}. The new run will start when that one finishes.`,
          ]),
    ],
    hasNoPlan: true,
    word: `Run ${job}`,
    done: `Started ${job}`,
  };
}

const doing = { restart: 'Restarting', stop: 'Stopping', start: 'Starting' } as const;

export function serviceAction(command: keyof typeof doing, service: string): Action {
  const title = `${capitalize(command)} ${service}`;
  const done = `${doing[command]} ${service}${command === 'stop' ? '. Its placements are kept.' : ''}`;
  return { title, call: `service/${command}`, params: { service }, word: title, done };
}

/** Restarts, stops or starts all services of a project in one change. `name` is the project's display name. */
export function projectAction(
  command: keyof typeof doing,
  { source, name }: { readonly source: string; readonly name: string },
): Action {
  const title = `${capitalize(command)} project ${name}`;
  const done = `${doing[command]} project ${name}`;
  return { title, call: `project/${command}`, params: { project: source }, word: title, done };
}

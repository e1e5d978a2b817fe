/** The service and project actions that the web UI offers. */
import type { RunRow } from '../../operations/jobs/job-answers.ts';
import type { Deed, DeedWords } from '../deeds/deed.ts';
import { hurriedWords } from './progress-words.ts';

export function scaleTo(service: string, count: string, isPerHost: boolean): Deed {
  const where = isPerHost ? ' on each host' : '';
  return {
    title: `Scale ${service} to ${count}${where}`,
    call: 'service/scale',
    params: { service, count, ...(isPerHost ? { perHost: true } : {}) },
    word: `Scale to ${count}${where}`,
    done: `${service} is to have ${count}${where}`,
  };
}

export function restart(service: string): Deed {
  return {
    title: `Restart ${service}`,
    call: 'service/restart',
    params: { service },
    word: `Restart ${service}`,
    done: `${service} is being restarted`,
  };
}

/** Rolls a service back. `to` is the display name of the previous version. */
export function rollback(service: string, to = 'the former version'): Deed {
  return {
    ...backWords(service, to),
    call: 'service/rollback',
    params: { service },
    ofChange: {
      service,
      words: ({ state, from }) =>
        state === 'back' ? keepWords(service, from) : backWords(service, from),
    },
  };
}

function backWords(service: string, to: string): Required<Omit<DeedWords, 'effects'>> {
  return {
    title: `Take ${service} back to ${to}`,
    word: `Go back to ${to}`,
    done: `${service} goes back to ${to}`,
  };
}

/** Makes an automatic rollback permanent. Until then, the failed version remains the desired state. */
export function keepFormer(service: string, former: string): Deed {
  return { ...rollback(service, former), ...keepWords(service, former) };
}

function keepWords(service: string, former: string): DeedWords {
  return {
    title: `Keep ${service} on ${former}`,
    word: `Keep ${former}`,
    done: `${service} stays on ${former}`,
  };
}

export function changeNow(service: string): Deed {
  return {
    title: `Change ${service} outside its maintenance window`,
    call: 'service/update',
    params: { service, now: true },
    ofChange: { service, words: (change) => ({ effects: hurriedWords(change) }) },
    word: 'Do not wait',
    done: `${service} changes without waiting for its window`,
  };
}

/** Runs a job immediately. `before` is the run that is currently in progress, if any. */
export function runNow(job: string, before?: Pick<RunRow, 'host'>): Deed {
  return {
    title: `Run ${job} now`,
    call: 'job/run',
    params: { job },
    about: [
      'It runs once, beside its schedule, on one host of its role.',
      ...(before === undefined
        ? []
        : [`A run is under way on ${before.host}: this one waits until that has ended.`]),
    ],
    hasNoPlan: true,
    word: `Run ${job}`,
    done: `${job} has begun to run`,
  };
}

export function stop(service: string): Deed {
  return {
    title: `Stop ${service}`,
    call: 'service/stop',
    params: { service },
    word: `Stop ${service}`,
    done: `${service} is being stopped; its places are kept`,
  };
}

export function start(service: string): Deed {
  return {
    title: `Start ${service}`,
    call: 'service/start',
    params: { service },
    word: `Start ${service}`,
    done: `${service} is being started`,
  };
}

const projectDone = {
  restart: 'is being restarted',
  stop: 'is being stopped; its places are kept',
  start: 'is being started',
} as const;

/** Restarts, stops or starts all services of a project in one change. `name` is the project's display name. */
export function projectDeed(
  command: keyof typeof projectDone,
  { source, name }: { readonly source: string; readonly name: string },
): Deed {
  const verb = `${command[0]?.toUpperCase()}${command.slice(1)}`;
  return {
    title: `${verb} all of ${name}`,
    call: `project/${command}`,
    params: { project: source },
    word: `${verb} all of ${name}`,
    done: `All of ${name} ${projectDone[command]}`,
  };
}

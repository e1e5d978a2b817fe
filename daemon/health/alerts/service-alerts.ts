/**
 * Decides when the problem of a service becomes an alert. The alert then lasts until the service has recovered,
 * however its cause changes. Uses no timers and no I/O.
 */
import { serviceAlertKind, type Alert, type RaisedAlert, serviceAlert } from './alert.ts';
import type { ServiceProblem } from './service-problems.ts';
import type { Progress } from './service-progress.ts';

/** A service that fails is retried, and looks as if it were starting until the retry fails too. */
const retryMs = 30_000;

/** The time during which a service is continuously not in its desired state. */
interface Episode {
  readonly stages: Set<string>;
  deadlineMs: number;
  progressMs: number;
  isDue: boolean;
  failure: { readonly problem: ServiceProblem; readonly atMs: number } | null;
}

export class ServiceAlerts {
  #episodes = new Map<string, Episode>();

  /** Returns the alerts that are due. `raised` are those that any host has raised, by ID. */
  look(
    problems: readonly (ServiceProblem & Progress)[],
    raised: ReadonlyMap<string, RaisedAlert>,
    nowMs: number,
  ): readonly Alert[] {
    const before = this.#episodes;
    this.#episodes = new Map();
    return problems.flatMap((problem): Alert | [] => {
      const { service: subject, isTrying, isReady, isUpdating } = problem;
      const episode = advance(before.get(subject), problem, nowMs);
      this.#episodes.set(subject, episode);
      const { failure } = episode;
      const isRetry = isTrying === true && failure !== null && nowMs - failure.atMs < retryMs;
      const known = raised.get(`${serviceAlertKind}:${subject}`);
      if (isTrying === true && isUpdating) episode.progressMs = nowMs;
      episode.isDue ||= known !== undefined || nowMs - episode.progressMs >= problem.deadlineMs;
      if (isTrying === true && isReady && !isRetry) episode.isDue = false;
      if (!episode.isDue) return [];
      const shown = isRetry ? failure.problem : problem;
      return {
        ...serviceAlert(shown),
        objects: [],
        ...(shown.isRetried && { isRetried: true }),
        ...(known && { sinceWallMs: known.sinceWallMs }),
      };
    });
  }
}

function advance(
  before: Episode | undefined,
  problem: ServiceProblem & Progress,
  nowMs: number,
): Episode {
  const { deadlineMs } = problem;
  const episode = before ?? {
    stages: new Set(),
    deadlineMs,
    progressMs: nowMs,
    isDue: false,
    failure: null,
  };
  const { size } = episode.stages;
  for (const stage of problem.stages) episode.stages.add(stage);
  // The end of slow work is progress too, so the shorter deadline starts now.
  if (deadlineMs < episode.deadlineMs) episode.stages.add(`after ${episode.deadlineMs}`);
  if (episode.stages.size > size) episode.progressMs = nowMs;
  episode.deadlineMs = deadlineMs;
  if (problem.isRetried) episode.failure = { problem, atMs: nowMs };
  return episode;
}

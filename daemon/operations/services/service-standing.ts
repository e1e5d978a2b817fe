/** A service against what was seen of it: the one shape that rows, alerts and waiting commands share. */
import type { ChangeAnswer } from './change-answers.ts';
import type { ServiceRow } from './service-answers.ts';
import type { Judgement, SeenSlot } from './work-state.ts';

export interface ServiceStanding {
  readonly row: ServiceRow;
  readonly judged: Judgement;
  /** All of it runs as wanted for so long, also what has kept ending; 0 while something does not. */
  readonly steadyMs: number;
  /** Places of the service in the plan, with what is seen there. */
  readonly slots: readonly SeenSlot[];
  /** The last change of the service, while it is under way or went back. Absent: there is none. */
  readonly change?: ChangeAnswer;
}

/** The service runs well as it was, because operators want its change to wait. */
export function isWaitingAsMeant({
  row,
  change,
}: {
  readonly row: ServiceStanding['row'];
  readonly change?: ServiceStanding['change'];
}): boolean {
  return change?.isHeld === true && row.condition === 'outdated' && row.cause === change.cause;
}

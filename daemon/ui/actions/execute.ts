/** Executes an action exactly as it was previewed. The host rejects the request if the plan has changed in the meantime. */
import { ApiError, callApi, type Hooks } from '../data/api.ts';
import type { CallOptions } from '../client/api.ts';
import type { PlanAnswer } from '../../answers/edit.ts';
import {
  planIn,
  type Action,
  type ActionAnswer,
  type ActionLabels,
  type ActionCall,
} from './action.ts';

export type Outcome =
  | { readonly done: ActionAnswer }
  /** The action was not executed because the cluster has changed. `now` contains the updated plan. */
  | { readonly now: ActionAnswer };

interface Review {
  readonly dryRun?: true;
  readonly seenPlan?: string;
}

/** Calls the operation of any action. Its parameters were checked where the action was built. */
export function callAction(action: ActionCall, more: Review, hooks: Hooks = {}) {
  return callApi(
    action.call,
    { ...action.params, ...more } as never,
    hooks,
  ) as Promise<ActionAnswer>;
}

/** Executes an action. `seen` is the dry-run result that the user reviewed; if it is null, only a dry run is made. */
export async function executeAction(
  action: ActionCall & Pick<Action, 'hasNoPlan'>,
  seen: ActionAnswer | null,
  onProgress: NonNullable<CallOptions['onProgress']>,
): Promise<Outcome> {
  const act = (more: Review) => callAction(action, more, { onProgress });
  if (action.hasNoPlan === true) return { done: await act({}) };
  const preview = () => callAction(action, { dryRun: true });
  if (seen === null) return { now: await preview() };
  const plan = planIn(seen);
  if (plan === null) {
    // Some actions, such as moving a lease to another host, have no plan ID that the host could verify. For those,
    // repeat the dry run and check that its result has not changed.
    const now = await preview();
    if (JSON.stringify(now.plan) !== JSON.stringify(seen.plan)) return { now };
  }
  try {
    return { done: await applyReviewedPlan(plan, act) };
  } catch (error) {
    if (plan === null || !isStale(error)) throw error;
    return { now: await preview() };
  }
}

/** Returns the dialog's title and button text for an action, based on the current state of the service's latest rollout. */
export async function currentLabels({ ofChange }: Pick<Action, 'ofChange'>): Promise<ActionLabels> {
  if (ofChange === undefined) return {};
  const { change } = await callApi('service/show', { service: ofChange.service });
  return change === undefined ? {} : ofChange.words(change);
}

export async function applyReviewedPlan<Data>(
  plan: Pick<PlanAnswer, 'id'> | null,
  act: (more: Review) => Promise<Data>,
): Promise<Data> {
  if (plan === null) return await act({});
  try {
    return await act({ seenPlan: plan.id });
  } catch (error) {
    // The host may have been downgraded to a release without `seenPlan` while the page was open. It rejected the
    // request without making changes, so retrying is safe.
    const fields = error instanceof ApiError && error.code === 'USAGE' && error.details['fields'];
    if (Array.isArray(fields) && fields.includes('seenPlan')) return await act({});
    throw error;
  }
}

export function isStale(error: unknown): boolean {
  return error instanceof ApiError && error.code === 'STALE';
}

/** Makes a deed as it was shown, and only so: the host refuses it when another plan would come of it now. */
import { ApiError, call } from '../data/api.ts';
import type { CallOptions } from '../client/api.ts';
import type { PlanAnswer } from '../../operations/edit-answers.ts';
import type { ServiceDetails } from '../../operations/services/service-answers.ts';
import { planIn } from './deed.ts';
import type { Deed, DeedAnswer, DeedWords } from './deed.ts';

export type Outcome =
  | { readonly done: DeedAnswer }
  /** Nothing was done: the cluster has changed, and this is what it would do now. */
  | { readonly now: DeedAnswer };

/** `seen` null: nobody could look at it yet. */
export async function carryOut(
  { call: name, params, hasNoPlan }: Pick<Deed, 'call' | 'params' | 'hasNoPlan'>,
  seen: DeedAnswer | null,
  onProgress: NonNullable<CallOptions['onProgress']>,
): Promise<Outcome> {
  if (hasNoPlan === true) return { done: await call<DeedAnswer>(name, params, { onProgress }) };
  const look = (): Promise<DeedAnswer> => call<DeedAnswer>(name, { ...params, dryRun: true });
  if (seen === null) return { now: await look() };
  const plan = planIn(seen);
  if (plan === null) {
    // Leases change hands without a plan, and what was shown has no id that the host could compare.
    const now = await look();
    if (JSON.stringify(now.plan) !== JSON.stringify(seen.plan)) return { now };
  }
  try {
    const act = (more: object): Promise<DeedAnswer> =>
      call<DeedAnswer>(name, { ...params, ...more }, { onProgress });
    return { done: await doAsSeen(plan, act) };
  } catch (error) {
    if (plan === null || !isStale(error)) throw error;
    return { now: await look() };
  }
}

/** Words of the deed by the last change of its service, as the host knows that now. */
export async function wordsNow({ ofChange }: Pick<Deed, 'ofChange'>): Promise<DeedWords> {
  if (ofChange === undefined) return {};
  const { change } = await call<ServiceDetails>('service/show', { service: ofChange.service });
  return change === undefined ? {} : ofChange.words(change);
}

/** `act` gets the parameter that says which plan was shown. */
export async function doAsSeen<Data>(
  plan: Pick<PlanAnswer, 'id'> | null,
  act: (more: { readonly seenPlan?: string }) => Promise<Data>,
): Promise<Data> {
  if (plan === null) return await act({});
  try {
    return await act({ seenPlan: plan.id });
  } catch (error) {
    // A host that has gone back one release while the page was open: it has done nothing when it refuses what it does not know.
    const fields = error instanceof ApiError && error.code === 'USAGE' && error.details['fields'];
    if (Array.isArray(fields) && fields.includes('seenPlan')) return await act({});
    throw error;
  }
}

export function isStale(error: unknown): boolean {
  return error instanceof ApiError && error.code === 'STALE';
}

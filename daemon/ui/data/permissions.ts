/**
 * The permissions of the logged-in operator. They are used only to disable controls; the host authorizes every request
 * itself.
 */
import { effect, signal, computed } from '@preact/signals';
import { retryUntilSuccess } from './requests.ts';
import { callApi } from './api.ts';
import { session } from './session.ts';
import type { WhoAnswer } from '../../answers/cluster.ts';
import { selectedEnv, selectEnv } from './environment.ts';
import { route } from '../route.ts';
import { store } from './store.ts';

type Right = 'viewer' | 'operator' | 'admin';

const order: readonly Right[] = ['viewer', 'operator', 'admin'];

/** The operator's permissions and the host's environment, or null until they are known. */
export const identity = signal<Pick<WhoAnswer, 'rights' | 'env'> | null>(null);
export const identityProblem = signal<string | null>(null);

effect(() => {
  const operator = session.value?.operator;
  // A wall display (a read-only status screen) is not logged in as an operator, so there are no permissions to load.
  if (operator === '') identity.value = {};
  if (!operator) return undefined;
  const ending = new AbortController();
  void loadPermissions(ending.signal);
  return () => ending.abort();
});

async function loadPermissions(signal: AbortSignal): Promise<void> {
  const ask = () => callApi('operator/whoami', {}, { signal });
  const own = await retryUntilSuccess(ask, signal, (text) => (identityProblem.value = text));
  // An operator of one other environment starts there.
  const [only, ...others] = new Set(own?.rights?.map(({ env }) => env));
  if (selectedEnv === null && only && only !== own?.env && others.length === 0)
    selectEnv(only, location.pathname + location.search);
  else if (!signal.aborted) [identity.value, identityProblem.value] = [own, null];
}

/** The previous release does not report permissions, so that no control is disabled. */
function rightsHere(): NonNullable<WhoAnswer['rights']> {
  const { rights = [{ right: 'admin', env: null }], env } = identity.value ?? { rights: [] };
  return rights.filter((one) => one.env === null || one.env === (selectedEnv ?? env));
}

/** Whether the operator may see anything in the environment that is shown. */
export const hasAccess = computed(() => rightsHere().length > 0);

/** Whether the operator has a permission for the whole environment. */
export function hasPermission(right: Right): boolean {
  return rightsHere().some((one) => order.indexOf(one.right as Right) >= order.indexOf(right));
}

export function ownProjects(): readonly string[] {
  return rightsHere().flatMap(({ project }) => project ?? []);
}

function showsOwnProject(): boolean {
  const own = ownProjects();
  if (own.length === 0) return false;
  const [page, name = ''] = route.value.path;
  if (!hasPermission('viewer') || name === 'new') return true;
  if (page === 'services') return own.includes(store.services.row(name)?.source ?? '');
  return page === 'projects' && own.includes(name);
}

/** Returns the reason to disable a control that requires the given permission, or undefined if the operator has it. */
export function missingPermission(right: Right): string | undefined {
  if (hasPermission(right) || (right === 'operator' && showsOwnProject())) return undefined;
  return `Requires the ${right} permission; ask an admin to grant it`;
}

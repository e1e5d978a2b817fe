/**
 * The permissions of the logged-in operator. They are used only to disable controls; the host authorizes every request
 * itself.
 */
import { effect, signal } from '@preact/signals';
import type { OperatorRow } from '../../operations/operators/operator-answers.ts';
import { retryUntilSuccess } from './requests.ts';
import { call } from './api.ts';
import { session } from './session.ts';
import { cluster } from './store.ts';

type Right = 'viewer' | 'operator' | 'admin';

const order: readonly Right[] = ['viewer', 'operator', 'admin'];

/** The operator's permissions, or null if they are unknown, in which case no controls are disabled. */
const rights = signal<OperatorRow['rights'] | null>(null);

effect(() => {
  const operator = session.value?.operator;
  rights.value = null;
  // A wall display (a read-only status screen) is not logged in as an operator, so there are no permissions to load.
  if (operator === undefined || operator === '') return undefined;
  const ending = new AbortController();
  void loadPermissions(operator, ending.signal);
  return () => ending.abort();
});

async function loadPermissions(operator: string, signal: AbortSignal): Promise<void> {
  const rows = await retryUntilSuccess(() => call('operator/ls', {}, { signal }), signal);
  const own = rows?.find(({ name, state }) => name === operator && state === 'active');
  if (!signal.aborted) rights.value = own?.rights ?? null;
}

/** Returns the reason to disable a control that requires the given permission, or undefined if the operator has it. */
export function missingPermission(right: Right): string | undefined {
  const env = cluster()?.env;
  const own = rights.value;
  if (own === null) return undefined;
  const has = own.some(
    (one) =>
      (one.env === null || one.env === env) &&
      order.indexOf(one.right as Right) >= order.indexOf(right),
  );
  return has ? undefined : `Requires the ${right} permission; ask an admin to grant it`;
}

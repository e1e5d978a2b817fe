/** Assertions about which connections the firewall allows. */
import { expect } from 'vitest';
import type { Connection } from './agent-main.ts';
import type { Namespace } from './rig.ts';

/**
 * Asserts which connections succeed. Closed ones must be dropped, because a reset would show that the packet got
 * through.
 */
export async function expectConnections(
  from: Namespace,
  {
    open = [],
    closed = [],
  }: { readonly open?: readonly Connection[]; readonly closed?: readonly Connection[] },
): Promise<void> {
  expect(await from.outcomes(open, 'open')).toEqual(
    open.map((one) => ({ ...one, outcome: 'open' })),
  );
  expect(await from.outcomes(closed, 'silent')).toEqual(
    closed.map((one) => ({ ...one, outcome: 'silent' })),
  );
}

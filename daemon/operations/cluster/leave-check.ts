/** Checks for sole copies on a host that leaves the cluster: before it hands its leases over, and again afterward. */
import type { CopySources, SoleCopy } from '../data/copy-survey.ts';
import { isLastHost, refuseSoleCopies, soleCopies } from '../data/sole-copies.ts';
import type { NodeApi } from '../../node-api.ts';
import type { Clock } from '../../base/ports.ts';
import { Timers } from '../../../plugins/timers.ts';

/** How long the new holders have to report which data they took over. */
const settleMsMax = 10_000;
const pollMs = 250;

/** Throws SOLE_COPY if these copies keep this host from leaving. A removed host has nothing left to protect. */
export function refuseToLeave(node: NodeApi, copies: readonly SoleCopy[]): void {
  const self = node.hosts().find(({ id }) => id === node.self.host);
  if (self !== undefined && !isLastHost(node) && node.exclusion() === null)
    refuseSoleCopies(self, copies, 'trellis leave --force');
}

export async function ownSoleCopies(
  sources: CopySources,
  options: { readonly willHandOver: boolean },
): Promise<readonly SoleCopy[]> {
  const { node } = sources;
  const self = node.hosts().find(({ id }) => id === node.self.host);
  return self === undefined ? [] : await soleCopies(sources, self, options);
}

/** Returns the sole copies that remain after the handover. It waits briefly for those that are not in `expected`. */
export async function soleCopiesAfterHandover(
  sources: CopySources & { readonly clock: Clock },
  expected: readonly SoleCopy[],
  heldLeases: () => readonly string[],
): Promise<readonly SoleCopy[]> {
  const { clock } = sources;
  const dueMs = clock.monotonicMs() + settleMsMax;
  for (;;) {
    const keptLeases = heldLeases();
    const copies = await ownSoleCopies({ ...sources, keptLeases }, { willHandOver: false });
    const isExpected = copies.every(({ what }) => expected.some((one) => one.what === what));
    if (isExpected || clock.monotonicMs() >= dueMs) return copies;
    await new Timers(clock).pause(pollMs);
  }
}

/** The one check that comes before a host goes away: does it have data that no other online host has? See ADR 40. */
import type { HostView } from '../../../crdt/model.ts';
import type { DataLoss } from '../../../crdt/records.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { ClusterError } from '../../base/errors.ts';
import type { AuditEntry } from '../../member/audit/audit-line.ts';
import { surveyOf, type CopySources, type SoleCopy } from './copy-survey.ts';
import type { NodeApi } from '../../node-api.ts';
import type { Caller } from '../../trust/caller.ts';

/** The limits of a loss record, which every host stores permanently. */
const recordedCopiesMax = 10;
const recordedCharsMax = 300;

export async function soleCopies(
  sources: CopySources,
  host: HostView,
  { willHandOver }: { readonly willHandOver: boolean },
): Promise<readonly SoleCopy[]> {
  const survey = surveyOf(sources, host, willHandOver);
  const found = await Promise.all(
    operationHooks.map(async (hooks) => (await hooks.soleCopies?.(host, survey)) ?? []),
  );
  return found.flat();
}

/** The last host of a cluster has nowhere to put its data, so it may leave with it. */
export function isLastHost(node: NodeApi): boolean {
  return node.allHosts().filter(({ liveness }) => liveness !== 'left').length <= 1;
}

export function formatCopy({ what, details }: SoleCopy): string {
  return `${what} (${details})`;
}

/** Throws SOLE_COPY unless the list is empty. `force` is the command that goes ahead anyway. */
export function refuseSoleCopies(
  { name }: Pick<HostView, 'name'>,
  copies: readonly SoleCopy[],
  force: string,
): void {
  if (copies.length === 0) return;
  throw new ClusterError('SOLE_COPY', {
    host: name,
    reason: copies.map((copy) => `${formatCopy(copy)}: ${copy.todo}`).join('; also of '),
    force,
    copies: copies.map(({ what }) => what),
  });
}

export function lossWarnings(
  { name }: Pick<HostView, 'name'>,
  copies: readonly SoleCopy[],
): readonly string[] {
  return copies.map((copy) => `${name} takes with it the only copy of ${formatCopy(copy)}`);
}

/** Returns what the record that ends the membership says about abandoned data, or undefined if there is none. */
export function lossRecord(copies: readonly SoleCopy[], wallMs: number): DataLoss | undefined {
  if (copies.length === 0) return undefined;
  const named = copies.slice(0, recordedCopiesMax);
  return {
    atMs: Math.round(wallMs),
    count: copies.length,
    copies: named.map((copy) => formatCopy(copy).slice(0, recordedCharsMax)),
  };
}

export function lossAuditEntries(
  { via, session }: Caller,
  { name }: Pick<HostView, 'name'>,
  copies: readonly Pick<SoleCopy, 'what' | 'details'>[],
): readonly AuditEntry[] {
  return copies.map(({ what, details }) => ({
    group: 'host',
    command: 'abandon-data',
    via,
    operator: session?.operator ?? null,
    session: session?.id ?? null,
    params: { host: name, what, details },
    outcome: 'ok',
  }));
}

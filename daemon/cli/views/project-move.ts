/** Describes the result of `project move` in terms of the project, although the operation moves a lease. */
import type { ClusterError, ErrorCode } from '../../errors.ts';
import type { MoveAnswer } from '../../operations/leases/lease-answers.ts';
import type { Params } from '../client.ts';
import type { ViewContext } from '../view.ts';

export function projectMoved({ from, to, tookMs }: MoveAnswer, { params }: ViewContext): string {
  const project = String(params['name']);
  if (to === null) return `${project} was stopped; \`trellis project ls\` shows where it starts`;
  if (to === from) return `${project} is already on ${to}`;
  return `moved ${project} to ${to} in ${(tookMs / 1_000).toFixed(1)} s; its services are starting`;
}

export function describeMoveError(
  { code, details }: ClusterError,
  params: Params,
): string | undefined {
  const [project, reason, host] = [params['name'], details['reason'], details['host']].map(String);
  const messages: Partial<Record<ErrorCode, string>> = {
    LEASE_UNKNOWN: `no project named ${project}; list them with \`trellis project ls\``,
    LEASE_DENIED: `cannot move ${project} to ${host}: ${reason}; see \`trellis host ls\``,
    NO_CANDIDATE: `no other host can run ${project} right now: ${reason}; see \`trellis host ls\``,
    LEASE_BUSY: `cannot move ${project} right now: ${reason}; try again later`,
    LEASE_NOT_HELD: `cannot move ${project}, because it is not running on ${host}; see \`trellis status\``,
    HANDOVER_ABORTED: `${project} stays on its host: ${reason}; fix the problem and try again`,
  };
  return messages[code];
}

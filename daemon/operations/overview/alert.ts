/** `trellis alert` and `trellis findings`: list the problems of all hosts, singly or by cause, and acknowledge them. */
import { ClusterError } from '../../base/errors.ts';
import { findingsIn, fingerprintOf, textHash } from '../../health/findings/findings.ts';
import { isInformational } from '../../answers/finding-kinds.ts';
import type { Finding } from '../../answers/finding.ts';
import { alertRows } from '../../health/alerts/alert-rows.ts';
import { editDocument, settingPut } from '../edit-document.ts';
import { memberOf, sessionOf, nodeOf } from '../operation.ts';
import type { AlertRow, AlertAckAnswer } from '../../answers/overview.ts';
import type { Operation, OperationContext } from '../operation.ts';
import { situationOf } from '../../health/situation.ts';
import { monitoringCommands as commands } from '../../commands/core/monitoring.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { onlyMatch } from '../../base/only-match.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import type { NodeApi } from '../../node-api.ts';
import type { LeaseApi } from '../../exclusive/api.ts';

const messageCharsMax = 200;

export const alertOperations: readonly Operation[] = [
  handle(commands['alert ls'], (context, given) =>
    alertRows(memberOf(context, given), context.leases, context.clock.wallMs()),
  ),
  handle(commands['alert ack'], acknowledge),
  // Like `status`, this uses only local state.
  handle(commands.findings, (context, given) =>
    findingsOf(nodeOf(context, given), context.clock.wallMs(), context.leases),
  ),
];

interface Acknowledgeable {
  readonly id: string;
  readonly isSeen: boolean;
  /** When the most recent of the underlying problems began, or 0 if unknown. */
  readonly newestMs: number;
  /**
   * Two hashes that identify the finding's current content: one of its text, for older releases, and one that ignores
   * wording. Empty for an alert.
   */
  readonly hashes: readonly number[];
  /** The IDs of the alerts that the finding covers. */
  readonly alerts: readonly string[];
}

/** Stores an acknowledgement as a configuration change, so that all hosts show who acknowledged it. */
async function acknowledge(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['alert ack']>,
): Promise<AlertAckAnswer> {
  const session = sessionOf(context, 'alert ack');
  const node = memberOf(context, given);
  const situation = situationOf(node, context.clock.wallMs(), context.leases);
  const all = acknowledgeables(situation.alerts, findingsIn(situation));
  if (given.id === undefined && !given.all)
    throw new ClusterError('USAGE', {
      reason: 'specify an alert or finding, or use --all',
      command: 'alert ack',
    });
  const chosen =
    given.id === undefined
      ? [...all.values()].filter(
          ({ id, isSeen }) => !isSeen && (context.isAdmin === true || !id.startsWith('privilege:')),
        )
      : withAlerts(all, given.id);
  const at = Math.round(context.clock.wallMs());
  const puts = chosen
    .filter(({ isSeen }) => !isSeen)
    // Host clocks can differ, so never date the acknowledgement before the alert.
    .map(({ id, newestMs, hashes }) =>
      settingPut(['acks', id], [Math.max(at, newestMs), session.operator, ...hashes]),
    );
  const acknowledged = chosen.map(({ id }) => id);
  puts.push(...operationHooks.flatMap((hooks) => hooks.acknowledge?.(context, acknowledged) ?? []));
  if (puts.length === 0) return { hash: null, changed: 0, acknowledged };
  const message = `acknowledge ${acknowledged.join(', ')}`.slice(0, messageCharsMax);
  return { ...(await editDocument(context, { message, puts })), acknowledged };
}

/** Returns all alerts and findings that can be acknowledged, by ID. Informational findings are left out. */
function acknowledgeables(
  rows: readonly AlertRow[],
  findings: readonly Finding[],
): ReadonlyMap<string, Acknowledgeable> {
  const all = new Map(
    rows.map(({ id, since, acknowledged }): [string, Acknowledgeable] => [
      id,
      { id, isSeen: acknowledged !== null, newestMs: Date.parse(since), hashes: [], alerts: [] },
    ]),
  );
  for (const finding of findings.filter((one) => !isInformational(one))) {
    const { id, since, acknowledged, objects } = finding;
    const alerts = objects.flatMap(({ kind, name }) => (kind === 'alert' ? [name] : []));
    const known = [id, ...alerts].flatMap((one) => all.get(one) ?? []);
    all.set(id, {
      id,
      isSeen: acknowledged !== null && all.get(id)?.isSeen !== false,
      newestMs: Math.max(Date.parse(since ?? '') || 0, ...known.map(({ newestMs }) => newestMs)),
      hashes: [textHash(finding), fingerprintOf(finding)],
      alerts,
    });
  }
  return all;
}

/** Looks up an alert or finding by its ID or a unique prefix, and adds the alerts that it covers. */
function withAlerts(all: ReadonlyMap<string, Acknowledgeable>, name: string): Acknowledgeable[] {
  const found = [...all.values()].filter(({ id }) => id.startsWith(name));
  const wanted = { kind: 'alert', name, list: 'trellis findings' };
  const one = all.get(name) ?? onlyMatch(found, ({ id }) => id, wanted);
  const others = one.alerts.filter((id) => id !== one.id);
  return [one, ...others.flatMap((id) => all.get(id) ?? [])];
}

export function findingsOf(
  node: NodeApi,
  nowWallMs: number,
  leases: LeaseApi | null = null,
): readonly Finding[] {
  return findingsIn(situationOf(node, nowWallMs, leases));
}

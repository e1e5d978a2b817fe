/** Merges the alerts of all hosts into the rows of API responses. */
import { compareText } from '../../../crdt/codec.ts';
import { pointerOf } from '../../../crdt/document/leaves.ts';
import { onHost, resolvedAlertIds } from './find-alerts.ts';
import type { LeaseApi } from '../../exclusive/api.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { isoTime } from '../../base/format-time.ts';
import { watchedServices, type ServiceProblem } from './service-problems.ts';
import type { AlertRow } from '../../answers/overview.ts';
import {
  alertOf,
  alertsOfAll,
  objectsOf,
  serviceAlertKind,
  type AlertReport,
  serviceAlert,
} from './alert.ts';
import type { ObjectRef } from '../../base/problem.ts';
import type { Job } from '../../exclusive/periodic-tasks.ts';
import { selfHost } from '../../member/self.ts';

/**
 * Returns one row per active alert, oldest first. An alert that recurs needs a new acknowledgement. Service alerts are
 * evaluated at call time, so a failure that `apply` just reported is listed, and a fixed one is not.
 */
export function alertRows(node: NodeApi, leases: LeaseApi | null, nowWallMs: number): AlertRow[] {
  return alertsNow(node, leases, { nowWallMs, services: watchedServices(node, leases) }).rows;
}

/** Like `alertRows`, but uses service problems that the caller has already computed. */
export function alertsNow(
  node: NodeApi,
  leases: LeaseApi | null,
  { nowWallMs, services }: { nowWallMs: number; services: readonly ServiceProblem[] },
): {
  readonly rows: AlertRow[];
  /** The IDs of alerts that were computed for this call and that no host has raised yet. */
  readonly unraised: ReadonlySet<string>;
  /** What each alert is about, by its ID. */
  readonly objects: ReadonlyMap<string, readonly ObjectRef[]>;
} {
  const problems = new Map(services.map((one) => [`${serviceAlertKind}:${one.service}`, one]));
  const over = resolvedLocally(node, leases);
  const reports = alertsOfAll(node).filter(
    ({ host, alert }) =>
      (alert.kind !== serviceAlertKind || problems.has(alert.id)) &&
      (host.id === node.self.host || !over.has(alert.id)),
  );
  const reported = new Set(reports.map(({ alert }) => alert.id));
  const self = (): AlertReport['host'] => selfHost(node.at(node.homeEnv));
  const fresh = [
    ...[...problems.values()].filter(({ isLasting }) => isLasting).map(serviceAlert),
    ...node.pluginCalls.problems().map((problem) => alertOf(onHost(self().name, problem))),
  ]
    .filter(({ id }) => !reported.has(id))
    .map((alert): AlertReport => ({
      host: self(),
      alert: { ...alert, sinceWallMs: Math.round(nowWallMs) },
    }));
  const groups = Map.groupBy([...reports, ...fresh], ({ alert }) => alert.id);
  const rows = [...groups]
    .map(([id, group]) => {
      const now = problems.get(id);
      const row = rowOf(node, group);
      if (row.kind === 'all-failed') return { ...row, todo: remedyFor(row, node, services) };
      const isReported =
        now === undefined || (now.isTrying === true && group.some(({ alert }) => alert.isRetried));
      return isReported ? row : { ...row, text: now.text, todo: now.todo };
    })
    .toSorted((a, b) => compareText(a.since, b.since) || compareText(a.id, b.id));
  const objects = new Map([...reports, ...fresh].map(({ alert }) => [alert.id, objectsOf(alert)]));
  return { rows, objects, unraised: new Set(fresh.map(({ alert }) => alert.id)) };
}

/** A lease that no host can acquire has the remedy of the service that fails under it. */
function remedyFor(
  { subject, todo }: AlertRow,
  node: NodeApi,
  problems: readonly ServiceProblem[],
): string {
  const isUnder = ({ service }: ServiceProblem): boolean =>
    [`service ${service}`, `storage ${node.envView().services.get(service)?.follows}`].includes(
      subject,
    );
  return problems.find((one) => one.isTrying !== true && isUnder(one))?.todo ?? todo;
}

/** Returns the IDs of alerts that this host knows to be resolved, although other hosts may still report them. */
function resolvedLocally(node: NodeApi, leases: LeaseApi | null): ReadonlySet<string> {
  const names = new Map(node.hosts().map(({ id, name }) => [id, name]));
  const hosts = node.members().map((one) => ({ ...one, name: names.get(one.host) ?? '' }));
  const hasQuorum = leases?.status()?.hasQuorum === true;
  return new Set([...resolvedAlertIds({ hosts }), ...(hasQuorum ? [`no-quorum:${node.env}`] : [])]);
}

/** Merges the reports of one alert. There must be at least one. */
function rowOf(node: NodeApi, reports: readonly AlertReport[]): AlertRow {
  const [first] = reports.toSorted((a, b) => a.alert.sinceWallMs - b.alert.sinceWallMs);
  const { id, kind, severity, subject, text, todo, sinceWallMs } = first!.alert;
  const seen = acknowledgementOf(node, id);
  return {
    id,
    kind,
    severity,
    subject,
    text,
    todo,
    since: isoTime(sinceWallMs),
    reportedBy: reports.map(({ host }) => host.name).toSorted(compareText),
    acknowledged:
      seen === null || seen.atWallMs < sinceWallMs
        ? null
        : { at: isoTime(seen.atWallMs), operator: seen.operator },
  };
}

export interface Acknowledgement {
  readonly atWallMs: number;
  readonly operator: string | null;
  /**
   * The hash of the finding's text when it was acknowledged. Null if an alert and not a finding was acknowledged, or if
   * the first Trellis release stored the acknowledgement.
   */
  readonly words: number | null;
  /**
   * The hash of the finding's severity, objects and numbers when it was acknowledged. Null if an alert and not a
   * finding was acknowledged, or if an older release stored the acknowledgement.
   */
  readonly fingerprint: number | null;
}

/** Returns the latest acknowledgement of an alert or finding, which may refer to an earlier occurrence. */
export function acknowledgementOf(node: NodeApi, id: string): Acknowledgement | null {
  const leaf = node.reader(envDoc(node)).leaf('settings', pointerOf('acks', id));
  const [atWallMs, operator, words, fingerprint] = Array.isArray(leaf)
    ? (leaf as readonly unknown[])
    : [];
  if (typeof atWallMs !== 'number') return null;
  return {
    atWallMs,
    operator: typeof operator === 'string' ? operator : null,
    words: typeof words === 'number' ? words : null,
    fingerprint: typeof fingerprint === 'number' ? fingerprint : null,
  };
}

const everyMs = 3_600_000;
const namedMax = 5;

/** Emits an hourly reminder of unacknowledged alerts. One host does this for the whole environment. */
export function alertReminder(node: NodeApi, leases: LeaseApi, wallMs: () => number): Job {
  return {
    id: 'alert-reminder',
    everyMs,
    run: () => {
      const status = alertRows(node, leases, wallMs()).filter(
        ({ acknowledged, since }) =>
          acknowledged === null && wallMs() - Date.parse(since) >= everyMs,
      );
      if (status.length > 0) {
        const named = status.slice(0, namedMax).map(({ id }) => id);
        const more = status.length > namedMax ? ', …' : '';
        node.emit({
          kind: 'alert.reminder',
          severity: 'warn',
          text: `alerts unacknowledged for over an hour: ${named.join(', ')}${more}; see \`trellis alert ls\``,
          details: { count: status.length },
        });
      }
      return Promise.resolve();
    },
  };
}

/** Alerts of all hosts as answers show them. */
import { compareText } from '../../../crdt/codec.ts';
import { pointerOf } from '../../../crdt/document/pointer.ts';
import { alertsOfAll } from '../../alerts/watch.ts';
import { overIn } from '../../alerts/find-alerts.ts';
import type { LeaseApi } from '../../exclusive/api.ts';
import type { NodeApi } from '../../node-api.ts';
import { envDoc } from '../member-access.ts';
import { isoOf } from '../time-words.ts';
import { selfHost } from '../find-host.ts';
import { groupBy } from '../services/service-rows.ts';
import { serviceAlertKind, watchedServices } from '../services/service-troubles.ts';
import type { ServiceTrouble } from '../services/service-troubles.ts';
import type { AlertRow } from './overview-answers.ts';

/**
 * Of all hosts, one row for each alert, oldest first. An alert that comes back is a new one, whoever saw the last. Services
 * are judged now: whoever has just been told by `apply` that one fails finds it here, and what is mended is gone.
 */
export function alertRows(node: NodeApi, leases: LeaseApi | null, nowWallMs: number): AlertRow[] {
  return alertsNow(node, leases, { nowWallMs, services: watchedServices(node, leases) }).rows;
}

/** The same with the troubles of services as they are known already. */
export function alertsNow(
  node: NodeApi,
  leases: LeaseApi | null,
  { nowWallMs, services }: { nowWallMs: number; services: readonly ServiceTrouble[] },
): {
  readonly rows: AlertRow[];
  /** Ids of those that no host has raised yet: they are as old as this look. */
  readonly unraised: ReadonlySet<string>;
} {
  const troubles = new Map(services.map((one) => [`${serviceAlertKind}:${one.service}`, one]));
  const over = overHere(node, leases);
  const reports = alertsOfAll(node).filter(
    ({ host, alert }) =>
      (alert.kind !== serviceAlertKind || troubles.has(alert.id)) &&
      !isForced(alert, troubles.get(alert.id)) &&
      (host.id === node.self.host || !over.has(alert.id)),
  );
  const told = new Set(reports.map(({ alert }) => alert.id));
  const hushed = hushedBy(reports.map(({ alert }) => alert));
  const fresh = [...troubles]
    .filter(([id, { isLasting, service }]) => isLasting && !told.has(id) && !hushed(service))
    .map(([id, { service, text, todo }]): Report => ({
      host: selfHost(node),
      alert: {
        id,
        kind: serviceAlertKind,
        severity: 'alarm',
        subject: service,
        text,
        todo,
        sinceWallMs: Math.round(nowWallMs),
      },
    }));
  const reader = node.reader(envDoc(node));
  const rows = [...groupBy([...reports, ...fresh], ({ alert }) => alert.id)]
    .map(([id, group]) => {
      const now = troubles.get(id);
      const row = rowOf(id, group, reader);
      const isSaid = now === undefined || now.isTrying === true;
      return isSaid ? row : { ...row, text: now.text, todo: now.todo };
    })
    .toSorted((a, b) => compareText(a.since, b.since) || compareText(a.id, b.id));
  return { rows, unraised: new Set(fresh.map(({ alert }) => alert.id)) };
}

/** An alert outlasts the next start of its service. One that advises a forced takeover must not, since that has happened. */
function isForced({ todo }: Report['alert'], now: ServiceTrouble | undefined): boolean {
  return now?.isTrying === true && todo.includes('trellis lease force-active');
}

/** Ids of alerts that are over: others may still report them, since they were cut off or have not looked again. */
function overHere(node: NodeApi, leases: LeaseApi | null): ReadonlySet<string> {
  const names = new Map(node.hosts().map(({ id, name }) => [id, name]));
  const hosts = node.members().map((one) => ({ ...one, name: names.get(one.host) ?? '' }));
  const hasQuorum = leases?.status()?.hasQuorum === true;
  return new Set([...overIn({ hosts }), ...(hasQuorum ? [`no-quorum:${node.env}`] : [])]);
}

/** Of exclusive work that no host takes the alert of its lease tells. */
function hushedBy(alerts: readonly Report['alert'][]): (service: string) => boolean {
  const titles = new Set(alerts.flatMap((one) => (one.kind === 'all-failed' ? [one.subject] : [])));
  return (service) => titles.has(`service ${service}`);
}

type Report = ReturnType<typeof alertsOfAll>[number];

function rowOf(
  id: string,
  reports: readonly Report[],
  reader: ReturnType<NodeApi['reader']>,
): AlertRow {
  const [first] = reports.toSorted((a, b) => a.alert.sinceWallMs - b.alert.sinceWallMs);
  if (first === undefined) throw new Error('a group has a member');
  const { kind, severity, subject, text, todo, sinceWallMs } = first.alert;
  const seen = acknowledgementOf(reader, id);
  return {
    id,
    kind,
    severity,
    subject,
    text,
    todo,
    since: isoOf(sinceWallMs),
    reportedBy: reports.map(({ host }) => host.name).toSorted(compareText),
    acknowledged:
      seen === null || seen.atWallMs < sinceWallMs
        ? null
        : { at: isoOf(seen.atWallMs), operator: seen.operator },
  };
}

export interface Acknowledgement {
  readonly atWallMs: number;
  readonly operator: string | null;
  /** Of the words that were seen, see `hash32`; null: an earlier release, or `trellis alert ack` for an alert alone. */
  readonly words: number | null;
}

/** The newest of an alert or finding, whether it is about the present one or one of before. */
export function acknowledgementOf(
  reader: ReturnType<NodeApi['reader']>,
  id: string,
): Acknowledgement | null {
  const leaf = reader.leaf('settings', pointerOf('acks', id));
  const [atWallMs, operator, words] = Array.isArray(leaf) ? (leaf as readonly unknown[]) : [];
  if (typeof atWallMs !== 'number') return null;
  return {
    atWallMs,
    operator: typeof operator === 'string' ? operator : null,
    words: typeof words === 'number' ? words : null,
  };
}

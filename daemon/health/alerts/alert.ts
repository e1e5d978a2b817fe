/** An alert is a problem that has lasted long enough to need an operator. This file defines how alerts are published. */
import type { HostView } from '../../../crdt/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { objectRefs, problemId, type ObjectRef, type Problem } from '../problem.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';

/** A problem under the field names that hosts publish, where `kind` is its code. */
export interface Alert extends Omit<Problem, 'code' | 'severity' | 'objects'> {
  readonly id: string;
  readonly kind: string;
  readonly severity: 'warn' | 'alarm';
  readonly objects?: readonly ObjectRef[];
}

export interface RaisedAlert extends Alert {
  readonly sinceWallMs: number;
}

/** The active alerts of one host, as published to the other hosts. */
interface AlertsFact {
  readonly v: 1;
  readonly alerts: readonly RaisedAlert[];
}

export const alertsTopic = 'alerts';
export const serviceAlertKind = 'service-down';

/** The maximum number of active alerts per host. Beyond it, alerts about services are left out first. */
export const alertsMax = 64;

export function alertOf({ code, severity, ...problem }: Problem): Alert {
  const id = problemId({ code, subject: problem.subject });
  return { id, kind: code, severity: severity === 'alarm' ? 'alarm' : 'warn', ...problem };
}

export function alertsFact(raised: readonly RaisedAlert[]): AlertsFact {
  const alerts = raised.map((alert) => {
    const { id, kind, severity, subject, text, todo, holdsUp, sinceWallMs, objects = [] } = alert;
    const more = objects.length > 0 &&
      (objects[0]?.kind === 'site' || objectsInSubject(alert).length === 0) && { objects };
    const blocking = holdsUp === true && { holdsUp };
    const outage = alert.unreachable !== undefined && { unreachable: alert.unreachable };
    return {
      id,
      kind,
      severity,
      subject,
      text,
      todo,
      ...blocking,
      sinceWallMs,
      ...more,
      ...outage,
      ...(alert.isRetried && { isRetried: alert.isRetried }),
    };
  });
  return { v: 1, alerts };
}

export interface AlertReport {
  readonly host: HostView;
  readonly alert: RaisedAlert;
}

/** Returns the alerts published by all live hosts of the environment, skipping malformed entries. */
export function alertsOfAll(node: NodeApi): readonly AlertReport[] {
  const byNode = new Map(node.hosts().map((host) => [host.node, host]));
  return node.facts(alertsTopic).flatMap(({ owner, value, run = 0 }) => {
    // A restarted daemon does not know the alerts of its predecessor, so it would never clear them.
    if (run < (node.fact(hostTopic, owner)?.run ?? 0)) return [];
    const host = byNode.get(owner);
    const alerts = (value as Partial<AlertsFact> | null)?.alerts;
    if (host === undefined || isGone(host) || !Array.isArray(alerts)) return [];
    return alerts
      .filter(isAlert)
      .slice(0, alertsMax)
      .map((alert) => ({ host, alert }));
  });
}

/** Whether the host is dead or has left the cluster, so that its reports should be ignored. */
export function isGone({ liveness }: Pick<HostView, 'liveness'>): boolean {
  return liveness === 'dead' || liveness === 'left';
}

function isAlert(value: unknown): value is RaisedAlert {
  const alert = value as Partial<RaisedAlert> | null;
  return (
    [alert?.id, alert?.kind, alert?.subject, alert?.text, alert?.todo].every(
      (text) => typeof text === 'string',
    ) &&
    (alert?.severity === 'warn' || alert?.severity === 'alarm') &&
    Number.isSafeInteger(alert.sinceWallMs)
  );
}

/** Returns the objects of a published alert, skipping malformed ones. */
export function objectsOf(alert: Alert): readonly ObjectRef[] {
  if (!Array.isArray(alert.objects)) return objectsInSubject(alert);
  return (alert.objects as readonly (Partial<ObjectRef> | null)[]).flatMap((one) =>
    typeof one?.kind === 'string' && typeof one.name === 'string'
      ? { kind: one.kind, name: one.name }
      : [],
  );
}

const ofHosts =
  /^(daemon-down|gate-fault|voter-forgot|stale-guard-version|old-release|removed-host)$/;
const ofWorkloads = /^(zombie|unsafe-keep|flapping|all-failed|service-down)$/;

/**
 * Reads the objects of the alert kinds that older releases also publish, and that therefore have no `objects` field.
 * Their subjects have the forms 'h4', 'engine on h4', 'db on h4', 'service db on h4', 'storage shop' and 'shop'.
 */
function objectsInSubject({ kind, subject }: Alert): readonly ObjectRef[] {
  if (ofHosts.test(kind)) return objectRefs('host', [subject]);
  if (kind === 'no-copy') return objectRefs('storage', [subject]);
  const [, what = subject, host] = /^(.*) on (\S+)$/.exec(subject) ?? [];
  const places = objectRefs('host', host === undefined ? [] : [host]);
  if (kind === 'host-fault') return places;
  const [, object = 'service', name = what] = /^(service|storage) (.+)$/.exec(what) ?? [];
  return ofWorkloads.test(kind) ? [{ kind: object, name }, ...places] : [];
}

/** An alert is a problem that has lasted long enough to need an operator. This file defines how alerts are published. */
import type { HostView } from '../../../crdt/model.ts';
import type { NodeApi } from '../../node-api.ts';
import {
  objectRefs,
  problemId,
  problemOf,
  type ObjectRef,
  type Problem,
} from '../../base/problem.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import { z } from 'zod';
import { defineFact, type FactOf } from '../../../crdt/facts/topic.ts';
import { listOf, optional } from '../../../crdt/shapes.ts';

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

export const serviceAlertKind = 'service-down';
export const leaseAlertKind = 'all-failed';

/** The maximum number of active alerts per host. Beyond it, alerts about services are left out first. */
export const alertsMax = 64;

const alertShape = z.object({
  id: z.string(),
  kind: z.string(),
  severity: z.enum(['warn', 'alarm']),
  subject: z.string(),
  text: z.string(),
  todo: z.string(),
  holdsUp: optional(z.literal(true)),
  sinceWallMs: z.int(),
  objects: optional(
    z.custom(Array.isArray).pipe(listOf(z.object({ kind: z.string(), name: z.string() }))),
  ),
  unreachable: optional(z.string()),
  isRetried: optional(z.literal(true)),
});

export const alertsTopic = defineFact(
  'alerts',
  z.object({ v: z.literal(1).catch(1), alerts: listOf(alertShape, alertsMax) }),
);

export function alertOf({ code, severity, ...problem }: Problem): Alert {
  const id = problemId({ code, subject: problem.subject });
  return { id, kind: code, severity: severity === 'alarm' ? 'alarm' : 'warn', ...problem };
}

export function serviceAlert(problem: Record<'service' | 'text' | 'todo', string>): Alert {
  const { service: subject, text, todo } = problem;
  const { objects: _, ...alert } = alertOf(problemOf(serviceAlertKind, { subject, text, todo }));
  // Its objects follow from its subject.
  return alert;
}

export function alertsFact(raised: readonly RaisedAlert[]): FactOf<typeof alertsTopic> {
  const alerts = raised.map((alert) => {
    const { id, kind, severity, subject, text, todo, holdsUp, sinceWallMs, objects = [] } = alert;
    const more = objects.length > 0 &&
      (objects[0]?.kind === 'site' || objectsInSubject(alert).length === 0) && { objects };
    const blocking = holdsUp === true && { holdsUp };
    const outage = alert.unreachable !== undefined && { unreachable: alert.unreachable };
    const retry = alert.isRetried && { isRetried: alert.isRetried };
    const words = { id, kind, severity, subject, text, todo };
    return { ...words, ...blocking, sinceWallMs, ...more, ...outage, ...retry };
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
    return host === undefined || isGone(host) ? [] : value.alerts.map((alert) => ({ host, alert }));
  });
}

/** Whether the host is dead or has left the cluster, so that its reports should be ignored. */
export function isGone({ liveness }: Pick<HostView, 'liveness'>): boolean {
  return liveness === 'dead' || liveness === 'left';
}

/** Returns the objects of a published alert, skipping malformed ones. */
export function objectsOf(alert: Alert): readonly ObjectRef[] {
  return alert.objects ?? objectsInSubject(alert);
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
  const [, object = 'service', name = what] = /^(service|storage|site) (.+)$/.exec(what) ?? [];
  // The host in a site's alert only reports it.
  if (kind === 'plugin-error') return places;
  if (kind === 'host-fault') return object === 'site' ? objectRefs(object, [name]) : places;
  return ofWorkloads.test(kind) ? [{ kind: object, name }, ...places] : [];
}

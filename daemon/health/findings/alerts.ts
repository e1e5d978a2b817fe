/** Creates findings for alerts and alarm events that no other finding covers. */
import { listed } from '../../../crdt/listed.ts';
import type { EventRow, AlertRow } from '../../answers/overview.ts';
import { daemonDownAlertKind } from '../state/unreachable-since.ts';
import type { Situation } from '../situation.ts';
import { alertRefs, instanceName, findingRanks, type Draft } from './draft.ts';
import { objectKey, objectRefs, type ObjectRef } from '../../base/problem.ts';
import { kindOfProblem } from '../../base/problem-codes/table.ts';

function urgencyOf(code: string, severity: AlertRow['severity']): Pick<Draft, 'rank' | 'severity'> {
  const { urgency } = kindOfProblem(code);
  if (urgency === undefined) return {};
  switch (urgency) {
    case 'undone':
    case 'down':
      return { rank: findingRanks[urgency], severity: 'alarm' };
    case 'hosts':
      return { rank: findingRanks.hosts };
    case 'graded':
      return severity === 'alarm' ? { rank: findingRanks.hosts, severity } : {};
  }
}

/**
 * Creates a finding for each alert that no other finding mentions. `reported` contains the keys of all objects that the
 * other findings mention.
 */
export function alertFindings(seen: Situation, reported: ReadonlySet<string>): Draft[] {
  return seen.alerts
    .filter(({ id }) => !reported.has(objectKey({ kind: 'alert', name: id })))
    .map((alert) => {
      const { id, kind, text, todo } = alert;
      const objects = seen.alertObjects.get(id) ?? [];
      const subject = objects[0]?.name ?? alert.subject;
      const isSiteDown = kind === 'host-fault' && objects[0]?.kind === 'site';
      return {
        id,
        kind: 'alert',
        ...urgencyOf(isSiteDown ? 'service-down' : kind, alert.severity),
        subject,
        objects: [...objects, ...instancesOf(seen, objects), ...alertRefs([alert])],
        // The web UI shows the subject before the text, so remove it from the text.
        text: text.startsWith(`${subject}: `) ? text.slice(subject.length + 2) : text,
        todo,
        alerts: [alert],
      };
    });
}

function instancesOf({ extra }: Situation, objects: readonly ObjectRef[]): readonly ObjectRef[] {
  const keys = objects.map(objectKey);
  const own = extra.filter(
    ({ service, host }) => keys.includes(`service ${service}`) && keys.includes(`host ${host}`),
  );
  return objectRefs('instance', own.map(instanceName));
}

/**
 * Adds findings for the alarm events of the last minute. Events of one kind share a finding, because one problem can
 * trigger them on many hosts. Events about a lease are attached to the finding of its service.
 */
export function withEvents(seen: Situation, drafts: readonly Draft[]): Draft[] {
  const alarms = seen.alarms.filter(({ kind }) => !kind.startsWith('alert.'));
  const owned = Map.groupBy(alarms, (event) => ownerOf(event, seen, drafts));
  const kinds = Map.groupBy(owned.get(undefined) ?? [], ({ kind }) => kind);
  const extended = drafts.map((draft) => {
    const events = objectRefs('event', (owned.get(draft) ?? []).map(eventName));
    return { ...draft, objects: [...draft.objects, ...events] };
  });
  return [...extended, ...[...kinds].map(([kind, events]) => eventFinding(kind, events))];
}

function ownerOf(
  { kind, details }: EventRow,
  { world, exclusive }: Situation,
  drafts: readonly Draft[],
): Draft | undefined {
  // These events follow the loss of other hosts, so attach them to the finding about the unreachable host.
  if (kind === 'failover.brake' || kind === 'failover.isolated')
    return drafts.find(({ id }) => id.startsWith(`${daemonDownAlertKind}:`));
  const title = world.subjects.find(({ name }) => name === details?.['lease'])?.title;
  if (title === undefined) return undefined;
  const services = exclusive.flatMap((row) => (row.lease === title ? [row.service] : []));
  return drafts.find(({ objects }) =>
    objects.some((one) => one.kind === 'service' && services.includes(one.name)),
  );
}

function eventFinding(kind: string, events: readonly EventRow[]): Draft {
  return {
    id: `event:${kind}`,
    kind: 'event',
    subject: listed([...new Set(events.map(({ host }) => host))]),
    objects: objectRefs('event', events.map(eventName)),
    text: events.at(-1)?.text ?? '',
    todo: 'this past event is listed for a minute; `trellis events` shows what followed',
    since: events[0]?.at ?? null,
  };
}

function eventName({ host, seq }: EventRow): string {
  return `${host}/${seq}`;
}

/** Adds to a finding what users notice: which of its services are down. */
import { formatCauses } from '../../operations/services/service-states.ts';
import { serviceAlertKind } from '../alerts/alert.ts';
import { keyOf } from '../problem.ts';
import type { Situation } from '../situation.ts';
import { alertRefs, statement, type Draft } from './draft.ts';
import { sentenceOf } from './finding.ts';
import { inProgressKind } from './kinds.ts';

/** The kinds of findings that are about the cause itself, and describe it better than a service does. */
const aboutCause: ReadonlySet<string> = new Set(['storage', 'voters', 'alert', 'plan']);

export function withOutages({ services, alerts, world }: Situation, draft: Draft): Draft {
  const keys = new Set(draft.objects.map(keyOf));
  const own = services.filter(({ row }) => keys.has(`service ${row.name}`));
  const raised = alerts.filter(
    ({ kind, subject }) => kind === serviceAlertKind && keys.has(`service ${subject}`),
  );
  const objects = [
    ...draft.objects,
    ...alertRefs(raised.filter(({ id }) => !keys.has(`alert ${id}`))),
  ];
  // A job has no users that could notice an outage.
  const rows = own
    .map(({ row }) => row)
    .filter(
      ({ name, state }) => state === 'down' && world.view.services.get(name)?.run === undefined,
    );
  const [first] = rows;
  if (first === undefined) return { ...draft, objects };
  const down = rows.map(({ name }) => name);
  if (draft.kind === inProgressKind) return { ...draft, objects, down, outage: draft.text };
  const symptom = rows.every(({ condition }) => condition === 'unknown')
    ? statement(down, 'may be down', 'may be down')
    : statement(down, 'is down', 'are down');
  const lead = own.find(({ row, waitsFor }) => row.state === 'down' && waitsFor === undefined);
  const cause = !aboutCause.has(draft.kind)
    ? (lead?.row.cause ?? formatCauses(first))
    : draft.kind === 'storage'
      ? sentenceOf(draft)
      : draft.text;
  const sources = new Set(down.map((name) => world.view.services.get(name)?.source));
  const isShared = sources.size > 1 && lead?.judged.awaits === draft.subject;
  const hostFault = isShared
    ? `${draft.subject} is unreachable`
    : draft.kind === 'host' && lead?.judged.code === 'engine'
      ? `the container engine on ${draft.subject} is not responding`
      : null;
  const isAlarm = raised.some(({ subject }) => down.includes(subject));
  return {
    ...draft,
    ...(isAlarm && { severity: 'alarm' }),
    objects,
    down,
    outage: `${symptom}: ${hostFault ?? cause}`,
  };
}

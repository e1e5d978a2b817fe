/**
 * Computes the findings: problems that need an operator, grouped by root cause. They are shown by `trellis findings`
 * and under "Needs attention" in the web UI.
 *
 * Findings are derived from the data that `status` has already collected, so they are cheap to recompute on every
 * change. Every difference that `status` counts appears in a finding (see `differencesIn`). Operations in progress
 * share one finding, listed last. Findings contain timestamps rather than ages, so they do not change merely because
 * time passes.
 */
import { hash32 } from '../../../crdt/hash32.ts';
import type { ClusterError } from '../../base/errors.ts';
import { inProgressKind } from '../../answers/finding-kinds.ts';
import { moveFindings } from './moves.ts';
import type { Acknowledgement } from '../alerts/alert-rows.ts';
import type { Situation } from '../situation.ts';
import { alertFindings, withEvents } from './alerts.ts';
import { Causes, type UnhealthyService } from './causes.ts';
import {
  instanceName,
  line,
  findingRanks,
  statement,
  sinceOf,
  type Draft,
  alertRefs,
} from './draft.ts';
import { hostFindings } from './hosts.ts';
import {
  conflictFindings,
  placeFindings,
  planFindings,
  problemFindings,
  roleFindings,
  voterFindings,
  privilegeFindings,
  twoHostFindings,
  noticeFindings,
  suspendedFailoverFindings,
} from './environment.ts';
import {
  idleFindings,
  serviceFindings,
  boundFindings,
  lostFindings,
  awaitedDataFindings,
} from './services.ts';
import { type Finding, sentenceOf } from '../../answers/finding.ts';
import { objectKey, objectRefs } from '../../base/problem.ts';
import { compareText } from '../../../crdt/codec.ts';
import { withEnv } from '../../commands/env-hints.ts';
import { commands } from '../../commands/table.ts';
import { isBefore } from '../../../crdt/environments.ts';
import { formatCauses } from '../services/service-states.ts';
import { serviceAlertKind } from '../alerts/alert.ts';
import { isoTime } from '../../base/format-time.ts';

/** The maximum number of objects listed in one finding. */
const objectsMax = 200;
/** The maximum length of a finding's text, which may quote a long log line from a service. */
const textCharsMax = 500;

/** Returns all findings, most urgent first. */
export function findingsIn(seen: Situation): readonly Finding[] {
  const drafts = seen.removed === null ? draftsOf(seen) : [removedFinding(seen, seen.removed)];
  return drafts
    .map((draft) => withAcknowledgement(seen, draft))
    .toSorted(
      (a, b) =>
        a.rank - b.rank || compareText(b.since ?? '', a.since ?? '') || compareText(a.id, b.id),
    );
}

function draftsOf(seen: Situation): readonly Draft[] {
  const causes = new Causes(seen);
  const named = withEvents(seen, [
    ...lostFindings(seen, causes),
    ...awaitedDataFindings(seen, causes),
    ...voterFindings(seen, causes),
    ...serviceFindings(seen, causes),
    ...idleFindings(seen),
    ...boundFindings(seen),
    ...hostFindings(seen, causes),
    ...moveFindings(seen),
    ...roleFindings(seen),
    ...conflictFindings(seen),
    ...planFindings(seen, causes),
    ...problemFindings(seen),
    ...privilegeFindings(seen),
  ]).map((draft) => withOutages(seen, draft));
  const announced = new Set(named.flatMap(({ objects }) => objects.map(objectKey)));
  const alerts = alertFindings(seen, announced);
  for (const { objects } of alerts) for (const one of objects) announced.add(objectKey(one));
  const passing = inProgressFindings(seen, causes, announced);
  for (const { objects } of passing) for (const one of objects) announced.add(objectKey(one));
  return [
    ...named,
    ...alerts,
    ...passing.map((draft) => withOutages(seen, draft)),
    ...suspendedFailoverFindings(seen),
    ...placeFindings(seen, announced),
    ...noticeFindings(seen),
    ...twoHostFindings(seen),
  ];
}

function removedFinding({ self, env }: Situation, { details }: ClusterError): Draft {
  return {
    id: `removed:${env}`,
    kind: 'removed',
    severity: 'alarm',
    rank: findingRanks.undone,
    subject: self,
    objects: objectRefs('host', [self]),
    text: `this host was removed from the cluster: ${String(details['reason'])}`,
    todo: 'run `trellis leave` on it, then join with a new invitation',
  };
}

const heldNamedMax = 3;

function waitOf({ row }: UnhealthyService): readonly string[] {
  const root = row.causes?.at(-1);
  return root === undefined || root.code === 'unknown' ? [] : [root.text];
}

/** Creates a single informational finding for all operations in progress. */
function inProgressFindings(
  seen: Situation,
  causes: Causes,
  announced: ReadonlySet<string>,
): Draft[] {
  const services = causes.of('time').filter(({ name }) => !announced.has(`service ${name}`));
  const stopping = services.filter(({ row }) => row.condition === 'stopping');
  const held = services.filter(({ change }) => change?.isHeld === true);
  const starting = services.filter((one) => !stopping.includes(one) && !held.includes(one));
  const down = starting.filter(({ row }) => row.state === 'down');
  const extra = seen.extra.map(instanceName).filter((name) => !announced.has(`instance ${name}`));
  const hosts = seen.hosts.filter(
    ({ name, state }) => !['ready', 'drained'].includes(state) && !announced.has(`host ${name}`),
  );
  const copying = seen.background.filter((work) => !announced.has(objectKey(work)));
  const objects = [
    ...objectRefs('service', services),
    ...objectRefs('instance', extra),
    ...copying.map(({ kind, name }) => ({ kind, name })),
    ...objectRefs('host', hosts),
  ];
  if (objects.length === 0) return [];
  return [
    {
      id: `${inProgressKind}:${seen.env}`,
      kind: inProgressKind,
      rank: findingRanks.inProgress,
      subject: 'in progress',
      objects,
      text: line(
        statement(down, 'is not ready yet', 'are not ready yet'),
        statement(
          starting.filter((one) => !down.includes(one)),
          'is updating',
          'are updating',
        ),
        ...[...new Set(starting.flatMap(waitOf))].slice(0, heldNamedMax),
        statement(stopping, 'is stopping', 'are stopping'),
        ...held.slice(0, heldNamedMax).map(({ row }) => row.cause),
        held.length > heldNamedMax
          ? `${held.length - heldNamedMax} more rollouts are waiting`
          : null,
        statement(extra, 'is being removed', 'are being removed'),
        ...copying.map(({ summary }) => summary),
        ...[...Map.groupBy(hosts, ({ state }) => state)].map(([state, own]) =>
          statement(own, `is ${state}`, `are ${state}`),
        ),
      ),
      todo:
        down.length > 0
          ? `follow it with \`trellis ps ${down[0]?.name}\`; an alert is raised if it stops making progress`
          : held.length === 0
            ? 'no action is needed'
            : 'no action is needed unless you want a waiting rollout to start now',
    },
  ];
}

/**
 * Marks a finding as acknowledged if an operator has acknowledged it and the problem has not since recurred or become
 * worse. A finding without a start time stays acknowledged while its severity, affected objects and numbers are
 * unchanged.
 */
function withAcknowledgement(seen: Situation, draft: Draft): Finding {
  const {
    id,
    kind,
    subject,
    todo,
    rank = findingRanks.warnings,
    alerts = [],
    isMore = false,
  } = draft;
  const { down = [], outage = '' } = draft;
  const shown: Omit<Finding, 'acknowledged'> = {
    id,
    kind,
    severity: draft.severity === 'alarm' ? 'bad' : 'warn',
    rank,
    subject,
    objects: draft.objects.slice(0, objectsMax),
    text: shortened(draft.text),
    // A notification or the web UI may be read far from the host that wrote the advice.
    todo: isEarlier(seen) ? withEnv(todo, seen.env, commands) : todo,
    ...(down.length > 0 && { down: down.slice(0, objectsMax), outage: shortened(outage) }),
    since: draft.since === undefined ? sinceOf(seen, alerts) : draft.since,
  };
  const own = seen.acknowledgement(id);
  const raised = alerts.filter((alert) => !seen.unraised.has(alert.id));
  const newestMs = Math.max(
    ...[shown, ...raised].flatMap(({ since }) => (since === null ? [] : Date.parse(since))),
  );
  const isSeen =
    own !== null &&
    (Number.isFinite(newestMs) ? own.atWallMs >= newestMs : isSameFinding(own, shown));
  if (isSeen)
    return { ...shown, acknowledged: { at: isoTime(own.atWallMs), operator: own.operator } };
  const [last] = alerts
    .flatMap(({ acknowledged }) => acknowledged ?? [])
    .toSorted((a, b) => compareText(b.at, a.at));
  const isByAlerts = !isMore && alerts.every(({ acknowledged }) => acknowledged !== null);
  return { ...shown, acknowledged: isByAlerts ? (last ?? null) : null };
}

/** Whether operators also manage this environment from the hosts of a later one. */
function isEarlier({ env, world: { node } }: Situation): boolean {
  return node.environments().some((other) => other !== env && isBefore(node.chain(), env, other));
}

function shortened(whole: string): string {
  const text = whole.replaceAll(/\s+/g, ' ');
  return text.length > textCharsMax ? `${text.slice(0, textCharsMax - 1)}…` : text;
}

/** The hash of a finding's text, which older releases use to match an acknowledgement to the finding. */
export function textHash({ text }: Pick<Finding, 'text'>): number {
  return hash32(text);
}

/**
 * Hashes a finding's severity, affected objects and the numbers in its text. The wording is left out, so that an
 * acknowledgement still matches after a release rewords the text.
 */
export function fingerprintOf({ severity, objects, text }: Omit<Finding, 'acknowledged'>): number {
  const numbers = (text.match(/\d+/g) ?? []).toSorted();
  return hash32(JSON.stringify([severity, objects.map(objectKey).toSorted(), numbers]));
}

function isSameFinding(
  { words, fingerprint }: Acknowledgement,
  finding: Omit<Finding, 'acknowledged'>,
): boolean {
  if (fingerprint !== null) return fingerprint === fingerprintOf(finding);
  // Older releases stored only a hash of the finding's text, which may have been reworded since. If the hash differs,
  // still accept the acknowledgement for a warning, but not for a failure.
  return words === textHash(finding) || (words !== null && finding.severity === 'warn');
}

/** The kinds of findings that are about the cause itself, and describe it better than a service does. */
const aboutCause: ReadonlySet<string> = new Set(['storage', 'voters', 'alert', 'plan']);

/** Adds to a finding what users notice: which of its services are down. */
function withOutages({ services, alerts, world }: Situation, draft: Draft): Draft {
  const keys = new Set(draft.objects.map(objectKey));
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

/** `trellis alert …`: what needs a person, by the word of all hosts, and that somebody has seen it. */
import { z } from 'zod';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { pointerOf } from '../../../crdt/document/pointer.ts';
import { ClusterError } from '../../errors.ts';
import { findingsIn, wordsOf } from '../../live/findings.ts';
import { isInformational } from './finding-kinds.ts';
import type { Finding } from '../../live/topics.ts';
import { alertRows } from './alert-rows.ts';
import type { EditAnswer } from '../edit-answers.ts';
import { define, envParam, params } from '../define.ts';
import { editDocument } from '../edit-document.ts';
import { memberOf, sessionOf } from '../member-access.ts';
import type { AlertRow } from './overview-answers.ts';
import type { Operation, OperationContext } from '../operation.ts';
import { situationOf } from './situation.ts';

const idCharsMax = 200;

export const alertOperations: readonly Operation[] = [
  define({
    group: 'alert',
    command: 'ls',
    summary: 'alerts that are not over, and who has seen them',
    access: 'viewer',
    privilege: 'none',
    isMutation: false,
    params: params(envParam),
    run: (context, given): Promise<AlertRow[]> =>
      Promise.resolve(alertRows(memberOf(context, given), context.leases, context.clock.wallMs())),
  }),
  define({
    group: 'alert',
    command: 'ack',
    summary: 'say that an alert or finding has been seen',
    access: 'operator',
    privilege: 'none',
    isMutation: true,
    params: params({
      ...envParam,
      id: z.string().min(1).max(idCharsMax).optional(),
      all: z.boolean().default(false),
    }),
    run: acknowledge,
  }),
];

/** An alert or a finding, as an acknowledgement needs it. */
interface Seeable {
  readonly id: string;
  readonly isSeen: boolean;
  /** Of the newest that it tells of; 0: nobody knows. */
  readonly newestMs: number;
  /** See `Acknowledgement`; null: it is an alert alone. */
  readonly words: number | null;
  /** Ids of alerts that a finding tells of. */
  readonly alerts: readonly string[];
}

/** An operator's edit, so that everybody sees who has seen it. */
async function acknowledge(
  context: OperationContext,
  given: { env?: string | undefined; id?: string | undefined; all: boolean },
): Promise<EditAnswer & { acknowledged: string[] }> {
  const session = sessionOf(context, 'alert ack');
  const node = memberOf(context, given);
  const situation = situationOf(node, context.clock.wallMs(), context.leases);
  const all = seeables(situation.alerts, findingsIn(situation));
  if (given.id === undefined && !given.all)
    throw new ClusterError('USAGE', {
      reason: 'name an alert or a finding, or use --all',
      command: 'alert ack',
    });
  const chosen =
    given.id === undefined
      ? [...all.values()].filter(({ isSeen }) => !isSeen)
      : withAlerts(all, chosenOne(all, given.id));
  const at = Math.round(context.clock.wallMs());
  const puts = chosen
    .filter(({ isSeen }) => !isSeen)
    .map(({ id, newestMs, words }): LeafPut => ({
      object: 'settings',
      pointer: pointerOf('acks', id),
      // Clocks of hosts differ: never earlier than what it acknowledges.
      value: [Math.max(at, newestMs), session.operator, ...(words === null ? [] : [words])],
    }));
  const acknowledged = chosen.map(({ id }) => id);
  if (puts.length === 0) return { hash: null, changed: 0, acknowledged };
  const message = `acknowledge ${acknowledged.join(', ')}`.slice(0, idCharsMax);
  return { ...(await editDocument(context, { message, puts })), acknowledged };
}

/** By id. What goes on by itself needs nobody who has seen it. */
function seeables(
  rows: readonly AlertRow[],
  findings: readonly Finding[],
): ReadonlyMap<string, Seeable> {
  const all = new Map(
    rows.map(({ id, since, acknowledged }): [string, Seeable] => [
      id,
      { id, isSeen: acknowledged !== null, newestMs: Date.parse(since), words: null, alerts: [] },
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
      words: wordsOf(finding),
      alerts,
    });
  }
  return all;
}

function withAlerts(all: ReadonlyMap<string, Seeable>, one: Seeable): readonly Seeable[] {
  const others = one.alerts.filter((id) => id !== one.id);
  return [one, ...others.flatMap((id) => all.get(id) ?? [])];
}

/** By id, or by the beginning of an id. */
function chosenOne(all: ReadonlyMap<string, Seeable>, id: string): Seeable {
  const exact = all.get(id);
  if (exact !== undefined) return exact;
  const found = [...all.values()].filter((one) => one.id.startsWith(id));
  const [first] = found;
  if (first === undefined)
    throw new ClusterError('NOT_FOUND', { kind: 'alert', name: id, list: 'trellis findings' });
  if (found.length === 1) return first;
  const choices = found.map((one) => one.id);
  throw new ClusterError('AMBIGUOUS', { name: id, kind: 'alert', choices });
}

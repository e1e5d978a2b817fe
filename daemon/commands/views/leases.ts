/** Formats the output of the `lease` and `env` commands. */
import type {
  CandidateRow,
  LeaseDetails,
  LeaseRow,
  MoveAnswer,
  QuorumAnswer,
  YieldAnswer,
  ParkAnswer,
} from '../../answers/lease.ts';
import type { EnvDetails, EnvRow } from '../../answers/env.ts';
import { formatElapsed, pairs, formatState, formatTable, when, listView } from '../layout.ts';
import { count } from '../../../crdt/listed.ts';
import type { Style, ViewContext } from '../terminal.ts';

export function leaseTable(rows: readonly LeaseRow[], context: ViewContext): string {
  const notes = rows
    .flatMap(({ ineligible = [] }) => ineligible)
    .flatMap(({ host, reasons }) =>
      reasons.map(({ code, text }) =>
        code === 'yielded' ? text : `${host} cannot take over: ${text}`,
      ),
    );
  return [leaseList(rows, context).trimEnd(), ...new Set(notes)].join('\n');
}

const leaseList = listView<LeaseRow>('no leases', (row, style) => ({
  LEASE: row.title,
  HOLDER: row.holder ?? style.bad('none'),
  EPOCH: row.epoch === 0 ? '' : String(row.epoch),
  STATE: formatState(row.state, style),
  'TIME LEFT': formatTimeLeft(row.expiresInMs),
  CANDIDATES: row.candidates
    .filter((name) => row.ineligible?.some(({ host }) => host === name) !== true)
    .join(','),
  '': [...row.trouble, ...(row.frozen ? ['frozen by an operator'] : [])].join('; '),
}));

export function leaseReport(data: LeaseDetails, context: ViewContext): string {
  return [
    pairs(headRows(data, context.style), context.style).trimEnd(),
    candidateTable(data.candidates, context).trimEnd(),
    quorumText(data.quorum, context.style),
    ...(data.history.length === 0 ? [] : [historyTable(data.history, context).trimEnd()]),
  ].join('\n\n');
}

export function moveSummary(data: MoveAnswer): string {
  const took = `${(data.tookMs / 1_000).toFixed(1)} s`;
  if (data.to === null)
    return `${data.title} was released${data.from === null ? '' : ` by ${data.from}`} (${took})`;
  if (data.to === data.from) return `${data.to} already holds ${data.title}, epoch ${data.epoch}`;
  return `${data.title} is now held by ${data.to}, epoch ${data.epoch} (${took})`;
}

export function parkSummary(data: ParkAnswer): string {
  const what =
    data.leases.length === 0 ? `all leases held by ${data.host}` : data.leases.join(', ');
  return data.parked
    ? `parked ${what}: failover is disabled until you run \`trellis lease unpark\` on ${data.host}, and the voters do not change until then`
    : `unparked ${what}`;
}

export function yieldSummary({ host, leases, until, undone }: YieldAnswer): string {
  if (undone !== undefined)
    return undone ? `${host} can take over services again` : `no changes: ${host} has not yielded`;
  const released = `${host} released ${leases.join(', ') || 'no leases'}`;
  if (until === undefined) return released;
  return `${released}\nthe yield lasts until ${when(until)}; end it with \`trellis lease yield --undo --host ${host}\``;
}

export const envTable = listView<EnvRow>('', (row, style) => ({
  ENVIRONMENT: row.isOwn ? style.bold(row.name) : row.name,
  HOSTS: `${row.live}/${row.hosts}`,
  VOTERS: row.voters.join(','),
  '': [
    ...(row.position === undefined ? [] : [`stage ${row.position}`]),
    ...(row.hasQuorum === false && row.voters.length > 0 ? [style.bad('no quorum')] : []),
    ...(row.frozen === true ? ['frozen'] : []),
  ].join(', '),
}));

export function envReport(data: EnvDetails, { style }: ViewContext): string {
  const wanted = data.votersWanted;
  const rows: [string, string][] = [
    ['environment', data.name],
    ['hosts', `${data.live} of ${data.hosts} online`],
    ['voter setting', typeof wanted === 'string' ? wanted : wanted.join(', ')],
    ['window', data.window ?? ''],
    ...Object.entries(data.settings ?? {}),
    ['planning', data.autoApply === 'off' ? 'manual' : 'automatic for safe changes'],
    [
      'feature level',
      data.level < data.levelMax
        ? `${data.level}; all hosts support level ${data.levelMax}: run \`trellis env set level ${data.levelMax}\` to enable it`
        : String(data.level),
    ],
    [
      'planner',
      data.planner === null ? 'none' : `${data.planner.host}, epoch ${data.planner.epoch}`,
    ],
    ['frozen', data.frozen === true ? 'yes' : ''],
  ];
  const choices = data.choices.map((line) => `  - ${line}`);
  return [
    pairs(rows, style).trimEnd(),
    '',
    quorumText(data.quorum, style),
    ...(choices.length === 0
      ? []
      : ['', 'With only two hosts, each option has a drawback:', ...choices]),
    ...(data.remedy === undefined
      ? []
      : ['', 'If the unreachable voters are permanently down, run:', `  ${data.remedy}`]),
  ].join('\n');
}

function headRows(data: LeaseDetails, style: Style): [string, string][] {
  const { timing } = data;
  const losses = data.survives < 0 ? 'none' : count(data.survives, 'host failure');
  return [
    ['lease', `${data.title} (${data.name})`],
    ['holder', holderText(data, style)],
    ['services', data.services.join(', ')],
    [
      'moving',
      data.moving === null
        ? ''
        : `to ${data.moving.to ?? 'the best candidate'}: ${data.moving.step}`,
    ],
    ['time left', formatTimeLeft(data.expiresInMs)],
    ['profile', timing === null ? '' : profileText(data, timing)],
    ['on loss', data.onLoss ?? ''],
    ['frozen', data.frozen ? 'yes (automatic failover is disabled)' : ''],
    ['gate', data.gate === null ? '' : gateText(data.gate, style)],
    ['tolerates', losses],
    ['problems', data.trouble.map((line) => style.bad(line)).join('; ')],
    ['reported by', data.seenFrom],
  ];
}

function holderText(data: LeaseDetails, style: Style): string {
  if (data.holder === null) return style.bad('none');
  const since = data.since === null ? '' : ` since ${when(data.since)}`;
  return `${data.holder}, ${formatState(data.state, style)}, epoch ${data.epoch}${since}`;
}

function profileText(data: LeaseDetails, timing: NonNullable<LeaseDetails['timing']>): string {
  return (
    `${data.profile ?? ''}: renewed every ${timing.renewMs} ms, expires after ${timing.authorityMs} ms ` +
    `(workload is frozen ${timing.freezeBeforeMs} ms and killed ${timing.killBeforeMs} ms before expiry)`
  );
}

function gateText(gate: NonNullable<LeaseDetails['gate']>, style: Style): string {
  return gate.fault === null ? gate.state : style.bad(`${gate.state}: ${gate.fault}`);
}

function formatTimeLeft(ms: number | null): string {
  return ms === null ? '' : `${(ms / 1_000).toFixed(1)} s`;
}

const candidateTable = listView<CandidateRow>('no candidates', (row, style) => ({
  '': row.place === null ? '' : String(row.place),
  CANDIDATE: row.host,
  STATUS: row.isHolder ? style.good('holder') : row.mayTake ? 'eligible' : style.warn('ineligible'),
  REASON: row.reasons.map(({ text }) => text).join('; '),
}));

const historyTable = listView<LeaseDetails['history'][number]>('', (entry) => ({
  TIME: when(entry.at),
  EPOCH: String(entry.epoch),
  HOST: entry.host,
  EVENT: entry.what,
  REASON: entry.why,
}));

function quorumText(quorum: QuorumAnswer, style: Style): string {
  const rows = quorum.voters.map((voter) => [
    voter.host,
    voter.isSilent
      ? style.warn('not voting')
      : voter.isReachable
        ? style.good('reachable')
        : style.bad('unreachable'),
    voter.lastHeardMs === null ? '' : formatElapsed(voter.lastHeardMs),
  ]);
  const chain =
    quorum.n === null ? [] : [`voter set ${quorum.n}, generation ${quorum.generation ?? 0}`];
  const more =
    quorum.survives < 0
      ? style.bad('no quorum: leases cannot move to another host')
      : `quorum tolerates ${count(quorum.survives, 'more host failure')}`;
  return [
    ...(rows.length === 0
      ? []
      : [formatTable(['VOTER', 'STATUS', 'LAST SEEN'], rows, style).trimEnd()]),
    // While another failure is tolerated, `ifOneMoreGoes` already says so.
    ...(quorum.survives > 0 ? chain : [[...chain, more].join('; ')]),
    quorum.ifOneMoreGoes,
    ...(quorum.note === '' ? [] : [style.warn(quorum.note)]),
  ].join('\n');
}

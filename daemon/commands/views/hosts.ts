/** Formats the output of the `host` and `role` commands. */
import type {
  DrainAnswer,
  HostDetails,
  HostRemovedAnswer,
  SoleCopiesAnswer,
  HostRow,
  LeftWork,
  RoleRow,
} from '../../answers/host.ts';
import { formatElapsed, pairs, size, formatState, listView } from '../layout.ts';
import { editedText, instanceTable } from './parts.ts';
import type { InventoryFact } from '../../../crdt/facts/inventory-fact.ts';
import type { Style, ViewContext } from '../terminal.ts';

export const hostTable = listView<HostRow>('', (row, style) => ({
  NAME: row.isSelf ? style.bold(row.name) : row.name,
  STATE: hostState(row, style),
  ROLES: row.roles.join(','),
  ADDRESS: row.addresses[0] ?? '',
  VERSION: row.version ?? '',
  'LAST SEEN': row.isSelf ? 'this host' : formatElapsed(row.lastSeenMs),
  META: metaText(row.meta),
}));

export function hostDetails(host: HostDetails, { style }: ViewContext): string {
  const inventory = (host.inventory ?? {}) as Partial<InventoryFact>;
  const text = pairs(
    [
      ['name', host.name],
      ['state', hostState(host, style)],
      ...(host.notes ?? []).map(({ label, text, todo }) => [label, `${text}; ${todo}`] as const),
      ['frozen', host.frozen ? 'yes (does not acquire leases automatically)' : ''],
      ['id', host.id],
      ['key', host.node],
      ['environment', host.env],
      ['roles', host.roles.join(', ')],
      ['meta', metaText(host.meta)],
      ['reported meta', metaText(host.ownMeta)],
      ['addresses', host.addresses.join(', ')],
      ['version', host.version ?? ''],
      ['engine', host.engine ?? ''],
      ['last seen', host.isSelf ? 'this host' : formatElapsed(host.lastSeenMs)],
      ['system', systemText(inventory)],
      ['cpu', [inventory.cpu?.count, inventory.cpu?.model].filter(Boolean).join(' x ')],
      [
        'memory',
        inventory.memory?.totalBytes === undefined ? '' : size(inventory.memory.totalBytes),
      ],
      ...Object.entries(host.details ?? {}),
    ],
    style,
  );
  return host.instances.length === 0 ? text : `${text}\n${instanceTable(host.instances, style)}`;
}

export const roleTable = listView<RoleRow>('no roles', (row, style) => ({
  ROLE: row.exists ? row.name : `${row.name} (not created)`,
  HOSTS: hostCount(row, style),
  MINIMUM: row.minHosts === 0 ? '' : String(row.minHosts),
  DEDICATED: row.dedicated ? 'yes' : '',
  SERVICES: row.services.join(','),
}));

export function roleDetails(row: RoleRow, { style }: ViewContext): string {
  return pairs(
    [
      ['role', row.name],
      ['hosts', `${row.hosts.join(', ')} (${row.live} online)`],
      ['minimum', String(row.minHosts)],
      ['dedicated', row.dedicated ? 'yes' : 'no'],
      ['services', row.services.join(', ')],
      ...Object.entries(row.details ?? {}),
    ],
    style,
  );
}

export function hostDrained(data: DrainAnswer, { style, params }: ViewContext): string {
  const { host, wait } = params;
  const next =
    data.left !== undefined
      ? formatRemaining(data.left, String(host), style)
      : wait === true
        ? `all movable instances have left ${String(host)}`
        : 'the host is draining: `trellis host ls` shows `drained` when it is done, or use --wait to wait for it';
  return `${editedText(data, style)}\n${next}`;
}

export function hostRemoved(data: HostRemovedAnswer, { style, params }: ViewContext): string {
  const summary = `${data.removed ?? String(params['host'])} was removed from the cluster`;
  // If the removed host had no settings, the configuration did not change, so only the warnings are printed.
  const warnings = (data.warnings ?? []).map((text) => style.warn(`warning: ${text}`));
  return [summary, ...(data.hash === null ? warnings : [editedText(data, style)])].join('\n');
}

export function soleCopyList({ host, copies, warnings }: SoleCopiesAnswer): string {
  if (copies.length + warnings.length === 0)
    return `${host} has no data that the other online hosts lack`;
  const lines = copies.map(({ what, details, todo }) => `  ${what} (${details}): ${todo}`);
  const heading = copies.length === 0 ? [] : [`${host} has the only copy of:`];
  return [...heading, ...lines, ...warnings].join('\n');
}

function formatRemaining(left: readonly LeftWork[], host: string, style: Style): string {
  if (left.length === 0) return `no instances are left on ${host}`;
  const lines = left.map(({ instance, reason }) => `  ${instance} ${reason}`);
  const isMoving = left.some(({ stays }) => !stays);
  const todos = [...new Set(left.flatMap(({ todo }) => todo ?? []))];
  const next =
    isMoving && todos.length === 0
      ? ['the drain continues in the background: `trellis host ls` shows `drained` when it is done']
      : todos;
  return [style.warn(`still on ${host}:`), ...lines, ...next].join('\n');
}

function hostState(row: HostRow, style: Style): string {
  const engine = row.engineFault === 'hung' ? style.bad(' (container engine not responding)') : '';
  const notes = (row.notes ?? []).map(({ label }) => style.warn(` (${label})`)).join('');
  const spare = row.spare && notes === '' ? style.dim(' (spare)') : '';
  const witness = row.isWitness ? style.dim(' (witness)') : '';
  return `${formatState(row.state, style)}${spare}${witness}${notes}${engine}`;
}

function hostCount(row: RoleRow, style: Style): string {
  const text = `${row.live}/${row.hosts.length}`;
  return row.live < row.minHosts ? style.bad(text) : text;
}

function metaText(meta: HostRow['meta']): string {
  return Object.entries(meta)
    .map(([key, value]) => `${key}=${value}`)
    .join(' ');
}

function systemText(inventory: Partial<InventoryFact>): string {
  const { release } = inventory.kernel ?? {};
  const kernel = release === undefined ? '' : `kernel ${release}`;
  return [inventory.os?.name ?? '', kernel].filter(Boolean).join(', ');
}

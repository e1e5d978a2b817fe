/** Formats the output of the `check` commands. */
import { firstOf } from '../../../crdt/listed.ts';
import type { CheckDiff, CheckList, CheckRunAnswer } from '../answers.ts';
import { formatChange, groupHosts, kindOf, marks, shorten } from '../format.ts';
import {
  formatElapsed,
  recordTable,
  formatState,
  formatTable,
  type ToConfirm,
  type ViewContext,
} from '../../../daemon/sdk/commands.ts';
import type { Run } from '../../../daemon/sdk/cli.ts';
import type { CallParams } from '../../../daemon/sdk/operations.ts';

export function checkTable({ checks }: CheckList, { style }: ViewContext): string {
  const rows = checks.flatMap((check) => {
    const start = [check.name, check.form + (check.isRequired ? ', required' : '')];
    if (check.hosts.length === 0) return [[...start, formatState(check.state, style), '(none)']];
    return groupHosts(check.hosts).map((group) => [
      ...start,
      formatState(group.state, style),
      firstOf(group.names),
      group.ranAt === null
        ? 'never'
        : `${formatElapsed(Math.max(0, Date.now() - Date.parse(group.ranAt)))} ago`,
      group.reason,
    ]);
  });
  return formatTable(['NAME', 'TYPE', 'STATUS', 'HOSTS', 'LAST RUN', ''], rows, style);
}

export function runResults({ hosts, matches }: CheckRunAnswer, { style }: ViewContext): string {
  if (matches !== undefined) return matches ? 'the line matches' : 'the line does not match';
  const lines = hosts.flatMap(({ host, output = '' }) =>
    (output.match(/.+/g) ?? []).map((line) => `${host} | ${line}\n`),
  );
  const rows = hosts.map((row) => ({
    HOST: row.host,
    STATUS: formatState(row.state, style),
    '': row.reason,
  }));
  return lines.join('') + recordTable(rows, style);
}

export function diffTables(diff: CheckDiff, { style, params }: ViewContext): string {
  const { id, hosts, unchecked = [] } = diff;
  const unknown = unchecked.map(
    (host) => `${host} has no current result; see \`trellis check ls\``,
  );
  if (hosts.length === 0) return unknown.join('\n') || 'the last run found no changes';
  const tables = hosts.map(({ host, changes, note }) => {
    const rows = changes.map((one) =>
      [`${marks[kindOf(one)]} ${one.item}`, one.accepted, one.current].map(shorten),
    );
    return formatTable([host, 'ACCEPTED', 'CURRENT'], rows, style) + (note && `${host}: ${note}\n`);
  });
  const flags = Object.entries({ env: params['env'], host: params['onHost'], id }).flatMap(
    ([flag, value]) => (typeof value === 'string' ? `--${flag} ${value}` : []),
  );
  return [
    ...tables,
    ...unknown,
    `to accept these changes, run \`trellis check accept ${String(params['name'])} ${flags.join(' ')}\``,
  ].join('\n');
}

export async function previewAccept({ client, params }: Run): Promise<ToConfirm> {
  if (params['id'] !== undefined) return { lines: [] };
  const { id, hosts } = await client.call('check/diff', params as CallParams<'check/diff'>);
  const lines = hosts.flatMap(({ host, changes, note }) =>
    [...changes.map(formatChange), note].flatMap((text) => (text === '' ? [] : `${host}: ${text}`)),
  );
  return { lines, params: { id } };
}

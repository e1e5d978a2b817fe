/** Formats the output of the `secret` commands. */
import { count, listed } from '../../../crdt/listed.ts';
import { listView, recordTable, when } from '../../../daemon/commands/layout.ts';
import type { SecretChange, SecretRow, VaultAnswer } from '../operations/answers.ts';
import { formerHostNote, secretType, vaultStates } from '../wording.ts';
import { editedText, planLines } from '../../../daemon/commands/views/parts.ts';
import type { ViewContext } from '../../../daemon/commands/terminal.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';

const namedMax = 10;

const secretTable = listView<SecretRow>(
  'no secrets; create one with `trellis secret put NAME`',
  (row, style) => ({
    NAME: row.name,
    VERSION: row.version?.slice(0, 8) ?? style.bad('no value'),
    TYPE: secretType(row),
    SET: row.setBy === null ? '' : `${when(row.setBy.at)} by ${row.setBy.operator}`,
    'USED BY': row.usedBy.join(', '),
    '':
      row.waitingHosts.length > 0
        ? style.warn(`not yet on ${row.waitingHosts.join(', ')}`)
        : row.description.replaceAll(/\s+/g, ' '),
  }),
);

export function secretList(rows: readonly SecretRow[], context: ViewContext): string {
  const { prefix } = context.params;
  return rows.length === 0 && typeof prefix === 'string'
    ? `no secret has a name that starts with ${prefix}`
    : secretTable(rows, context);
}

export function removalText(
  { hash, warnings = [], seenBy }: EditAnswer,
  { style, params }: ViewContext,
): string {
  const names = [...new Set(params['names'] as readonly string[])];
  const removed = `removed ${names.length === 1 ? 'secret' : 'secrets'} ${listed(names, namedMax)}`;
  return [
    ...warnings.map((text) => style.warn(`warning: ${text}`)),
    `${removed}; to undo this within a day, run \`trellis history undo ${hash?.slice(0, 12)}\``,
    ...(seenBy === undefined ? [] : [`received by ${seenBy.join(', ')}`]),
  ].join('\n');
}

export function changeText(data: SecretChange, { style }: ViewContext): string {
  const { planned = null, dryRun, secrets, storedOn, notStoredOn } = data;
  const changed = secrets.filter(({ isChanged }) => isChanged);
  if (changed.length === 0) {
    if (secrets.length === 1) return `secret ${secrets[0]?.name} already has this value`;
    const warnings = (data.warnings ?? []).map((text) => style.warn(`warning: ${text}`));
    return ['no value has changed', ...warnings].join('\n');
  }
  const lines = planned === null ? [] : planLines(planned, style);
  if (dryRun === true) return [...lines, 'dry run: nothing was changed'].join('\n');
  const later = `; ${notStoredOn.join(', ')} will fetch ${changed.length === 1 ? 'it' : 'them'} later`;
  const stored = `stored ${count(changed.length, 'value')} in the vault on ${storedOn.join(', ')}`;
  return [
    ...lines,
    ...(storedOn.length === 0
      ? []
      : [notStoredOn.length === 0 ? stored : style.warn(stored + later)]),
    editedText(data, style, lines.length === 0 ? [] : (planned?.warnings ?? [])),
  ].join('\n');
}

export function vaultText({ state, hosts }: VaultAnswer, { style }: ViewContext): string {
  const rows = hosts.map((host) => ({
    HOST: host.name,
    STATE: host.state === 'open' ? style.good('open') : style.warn(host.state),
    VERSIONS: String(host.stored),
    '': host.isFormer ? formerHostNote : host.reason,
  }));
  return `${vaultStates[state]}\n\n${recordTable(rows, style)}`.trimEnd();
}

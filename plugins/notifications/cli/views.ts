/** Formats the output of the `channel` commands. */
import { formatDuration } from '../../../crdt/durations.ts';
import { recordTable } from '../../../daemon/cli/layout.ts';
import { edited, type ViewContext } from '../../../daemon/sdk/commands.ts';
import type { ChannelAdded, ChannelRow, ChannelTest } from '../answers.ts';

export function channelTable(rows: readonly ChannelRow[], { style }: ViewContext): string {
  if (rows.length === 0) return 'no channels; add one with `trellis channel add`';
  const records = rows.map((row) => ({
    NAME: row.name,
    TYPE: row.type,
    SEVERITY: row.type === 'heartbeat' ? '-' : row.severity,
    AFTER: row.type === 'heartbeat' ? '-' : formatDuration(row.afterMs),
    SENDERS: row.senders.join(', ') || '-',
    STATUS: row.state === 'failing' ? style.bad(row.state) : row.state,
    'LAST DELIVERY': row.deliveredAt?.replace(/T(.{8}).*/, ' $1 UTC') ?? '-',
  }));
  const errors = rows.flatMap(({ name, error }) =>
    error === null ? [] : style.bad(`${name}: ${error}`),
  );
  return [recordTable(records, style), ...errors].join('\n');
}

export function testText(
  { deliveredBy, errors }: ChannelTest,
  { style, params }: ViewContext,
): string {
  const name = String(params['name']);
  const result =
    deliveredBy === null
      ? style.bad(
          `the test message was not delivered; fix the receiver or the URL (\`trellis secret put\`), and run \`trellis channel test ${name}\``,
        )
      : `${deliveredBy} delivered a test message to ${name}`;
  return [...errors.map((one) => style.warn(one)), result].join('\n');
}

export function addedText(data: ChannelAdded, context: ViewContext): string {
  const test = data.test === undefined ? [] : [testText(data.test, context)];
  const stored =
    data.storedIn === undefined ? [] : [`stored the URL in the secret ${data.storedIn}`];
  const isOnlyUrl = stored.length > 0 && data.hash === null && !data.warnings?.length;
  return [...stored, ...(isOnlyUrl ? [] : [edited(data, context).trimEnd()]), ...test].join('\n');
}

/** Commands for notification channels. None of them shows a URL. */
import type { ChannelAdded, ChannelRow, ChannelTest } from './answers.ts';
import { channelTypes } from './schema/channel-types.ts';
import { formatDuration } from '../../crdt/durations.ts';
import {
  booleanFlag,
  dryRunFlag,
  editFlags,
  hostFlag,
  mutation,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  waitTimeLimitMs,
  recordTable,
  command,
  section,
  typed,
  editView,
  type ViewContext,
} from '../../daemon/sdk/commands.ts';
import type { EditAnswer } from '../../daemon/sdk/basics.ts';

const name = { name: 'NAME', param: 'name', complete: 'channel', isName: true } as const;
const duration = { kind: 'duration', value: 'TIME', max: 7 * 86_400_000 } as const;

export default section('desired state', {
  'channel ls': command({
    summary: 'List notification channels, with their last delivery and error',
    ...readOnlyAccess,
    examples: ['trellis channel ls'],
    answer: typed<readonly ChannelRow[]>(),
    view: channelTable,
  }),
  'channel add': command({
    summary: 'Add or replace a notification channel, and send a test message',
    about:
      "The URL is read from a prompt or from standard input, and stored in the secret channel-NAME. Leave it empty to keep the stored URL, or to send mail through the cluster's relay.",
    ...mutation('admin'),
    timeLimitMs: waitTimeLimitMs,
    positionals: [name],
    flags: [
      stringFlag('type', 'TYPE', `One of ${channelTypes.join(', ')}`, {
        choices: channelTypes,
        isRequired: true,
      }),
      stringsFlag('to', 'ADDRESS', 'Recipient of mail (repeatable)', { countMax: 20, max: 254 }),
      stringFlag('from', 'ADDRESS', 'Sender of mail (default: the first recipient)', { max: 254 }),
      stringFlag(
        'severity',
        'LEVEL',
        'Send all problems (warn, the default) or only failures (bad)',
        { choices: ['warn', 'bad'] },
      ),
      {
        name: 'after',
        param: 'afterMs',
        ...duration,
        min: 0,
        summary: 'How long a problem must last (default: 30s)',
      },
      {
        name: 'repeat',
        param: 'repeatMs',
        ...duration,
        min: 600_000,
        summary: 'Send unacknowledged problems again at this interval, at least 10m',
      },
      stringFlag('role', 'ROLE', 'Send only from hosts of this role', {
        complete: 'role',
        isName: true,
      }),
      booleanFlag('no-test', 'Do not send a test message'),
      // The audit log redacts parameters that have `secret` in their name.
      { name: 'secret-url', kind: 'string', summary: 'The URL', only: 'api' },
      dryRunFlag,
    ],
    examples: [
      'trellis channel add phone --type ntfy',
      'trellis channel add team --type mail --to ops@example.com --severity bad --after 30m',
    ],
    audited: ['to', 'from'],
    answer: typed<ChannelAdded>(),
    view: addedText,
    handler: () => import('./cli/add.ts'),
  }),
  'channel test': command({
    summary: 'Send a test message to a channel',
    ...mutation('operator'),
    timeLimitMs: 180_000,
    positionals: [name],
    flags: [hostFlag('Test only this sender (default: each in turn, until one succeeds)')],
    examples: ['trellis channel test phone'],
    answer: typed<ChannelTest>(),
    view: testText,
    isFailure: ({ deliveredBy }) => deliveredBy === null,
  }),
  'channel rm': command({
    summary: 'Remove a notification channel',
    about: 'Its secret is kept, so that `trellis history undo` can restore the channel.',
    ...mutation('admin'),
    timeLimitMs: waitTimeLimitMs,
    positionals: [name],
    flags: editFlags,
    examples: ['trellis channel rm phone'],
    answer: typed<EditAnswer>(),
    view: editView,
  }),
});

function channelTable(rows: readonly ChannelRow[], { style }: ViewContext): string {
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

function testText({ deliveredBy, errors }: ChannelTest, { style, params }: ViewContext): string {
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
  return [...stored, ...(isOnlyUrl ? [] : [editView(data, context).trimEnd()]), ...test].join('\n');
}

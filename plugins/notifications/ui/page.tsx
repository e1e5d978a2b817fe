/** The Notifications view: the channels with their last delivery, and a form that adds one. */
import { useSignal } from '@preact/signals';
import { formatDuration } from '../../../crdt/durations.ts';
import type { ChannelRow, ChannelTest } from '../answers.ts';
import { channelTypes, urlExamples, type ChannelType } from '../schema/channel-types.ts';
import {
  AdminButton,
  OperatorButton,
  AdminAction,
  Field,
  Switch,
  RequestForm,
  SelectField,
  actionNotice,
  callApi,
  usePolled,
  useRequest,
  Age,
  Badge,
  Reason,
  DataTable,
  Empty,
  PageHead,
  Row,
  type Action,
  type Params,
} from '../../../daemon/sdk/ui.ts';

const columns = ['Name', 'Type', 'Status', 'Last delivery', 'Details', 'Actions'];
const badges = {
  ok: { tone: 'ok', label: 'OK' },
  unused: { tone: 'idle', label: 'Not used yet' },
  failing: { tone: 'bad', label: 'Failing' },
} as const;

export default function Notifications() {
  const all = usePolled('channel/ls', {}, 5_000);
  const rows = all.data ?? [];
  return (
    <>
      <PageHead title="Notifications" of={all}>
        <AdminButton opens={<AddDialog />} label="Add channel…" />
      </PageHead>
      {all.data?.length === 0 && (
        <Empty title="No channels yet">
          Add a channel to get a message when a problem appears, and when it is resolved.
        </Empty>
      )}
      {rows.length > 0 && (
        <DataTable label="Channels" columns={columns}>
          {rows.map((row) => (
            <ChannelLine key={row.name} row={row} />
          ))}
        </DataTable>
      )}
    </>
  );
}

function showTest(name: string, { deliveredBy, errors }: ChannelTest): void {
  actionNotice.value =
    deliveredBy === null
      ? { text: `The test message to ${name} failed: ${errors[0]}`, hash: null, isProblem: true }
      : { text: `Delivered a test message to ${name}`, hash: null };
}

function detailsOf({ type, severity, afterMs, to }: ChannelRow): string {
  if (type === 'heartbeat') return 'Called every minute';
  const recipients = to.length === 0 ? '' : `, to ${to.join(', ')}`;
  return `${severity === 'bad' ? 'Failures' : 'All problems'} after ${formatDuration(afterMs)}${recipients}`;
}

function ChannelLine({ row }: { readonly row: ChannelRow }) {
  const { name } = row;
  const { problem, isBusy, attempt } = useRequest();
  const test = async (): Promise<void> => showTest(name, await callApi('channel/test', { name }));
  const removal: Action = {
    title: `Remove ${name}`,
    call: 'channel/rm',
    params: { name },
    word: 'Remove',
    done: `Removed ${name}`,
  };
  const error = problem.value ?? row.error;
  return (
    <Row
      cells={[
        name,
        row.type,
        <Badge {...badges[row.state]} />,
        row.deliveredAt === null ? 'Never' : <Age of={row.deliveredAt} />,
        error === null ? detailsOf(row) : <Reason text={error} />,
        <>
          <OperatorButton onClick={() => void attempt(test)}>
            {isBusy.value ? 'Sending…' : 'Send test'}
          </OperatorButton>{' '}
          <AdminAction {...removal} label="Remove…" />
        </>,
      ]}
    />
  );
}

function AddDialog() {
  const [name, url, to] = [useSignal(''), useSignal(''), useSignal('')];
  const type = useSignal<ChannelType>('ntfy');
  const isBadOnly = useSignal(false);
  const add = async (): Promise<void> => {
    const params: Params<'channel/add'> = {
      name: name.value.trim(),
      type: type.value,
      secretUrl: url.value,
      severity: isBadOnly.value ? 'bad' : 'warn',
      to: type.value === 'mail' ? to.value.split(/[\s,;]+/).filter(Boolean) : [],
    };
    const { test, hash } = await callApi('channel/add', params);
    if (test === undefined)
      actionNotice.value = { text: `Saved ${params.name}; its plan is not applied yet`, hash };
    else showTest(params.name, test);
  };
  return (
    <RequestForm title="Add channel" word="Add and send a test" busyWord="Sending…" onSubmit={add}>
      <Field label="Name" text={name} placeholder="phone" />
      <SelectField label="Type" value={type} choices={channelTypes} />
      <Field label="URL" text={url} isPassword hint={`Such as ${urlExamples[type.value]}`} />
      {type.value === 'mail' && (
        <Field label="Recipients" text={to} placeholder="ops@example.com" />
      )}
      <Switch word="Send only failures, and no warnings" isOn={isBadOnly} />
    </RequestForm>
  );
}

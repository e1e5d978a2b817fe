/** The Checks view: the latest results with failures first, their changes, and the state of each host's system. */
import { useSignal } from '@preact/signals';
import { firstOf } from '../../../crdt/listed.ts';
import type { HostCheckRow } from '../answers.ts';
import { groupHosts, kindOf, shorten } from '../format.ts';
import {
  callApi,
  useAnswer,
  useLifetime,
  usePolled,
  useRequest,
  Age,
  Badge,
  Problem,
  Card,
  DataTable,
  PageHead,
  Row,
  Table,
  withNote,
  statusLabel,
  AdminButton,
  OperatorButton,
  closeDialog,
  openDialog,
  FormDialog,
} from '../../../daemon/sdk/ui.ts';

const checkColumns = ['Check', 'Status', 'Details', 'Last run', 'Actions'];

const tones = {
  failing: 'bad',
  retrying: 'warn',
  unknown: 'unknown',
  pending: 'idle',
  ok: 'ok',
  skipped: 'idle',
  disabled: 'idle',
} as const;

export default function Checks() {
  const revision = useSignal(0);
  const list = usePolled('check/ls', {}, 5_000, `${revision.value} ${openDialog.value === null}`);
  return (
    <>
      <PageHead title="Checks" of={list}>
        <span class="muted">
          Add your own in the <code>checks</code> section of a file.
        </span>
      </PageHead>
      <DataTable label="Checks" columns={checkColumns} isCard>
        {list.data?.checks.map((row) => (
          <CheckLine key={row.name} row={row} onRan={() => revision.value++} />
        ))}
      </DataTable>
      <Card id="systems" title="Systems">
        <Table label="Systems" rows={list.data?.systems} by="host">
          {({ host, details }) => ({
            Host: <b>{host}</b>,
            'Hardware hash': details['hardware'] ?? 'Unknown',
            Installed: details['installed'] ?? 'Unknown',
            Updates: details['updates'] ?? 'Unknown',
          })}
        </Table>
      </Card>
    </>
  );
}

function CheckLine({ row, onRan }: { readonly row: HostCheckRow; readonly onRan: () => void }) {
  const { name, form, state, isRequired, hosts } = row;
  const { problem, isBusy, attempt } = useRequest();
  const output = useSignal('');
  const run = async (): Promise<void> => {
    const answer = await callApi('check/run', { name });
    output.value = answer.hosts
      .map((one) => `${one.host}: ${one.reason || one.state}\n${one.output ?? ''}`.trim())
      .join('\n');
    onRan();
  };
  const review = (): void => {
    output.value = '';
    openDialog.value = <Changes name={name} />;
  };
  const groups = groupHosts(hosts);
  return (
    <Row
      expanded={
        problem.value === null ? (
          output.value && <pre>{output.value}</pre>
        ) : (
          <Problem text={problem.value} />
        )
      }
      cells={[
        withNote(<b>{name}</b>, isRequired ? `${form}, required` : form),
        <Badge tone={tones[state]} label={state === 'ok' ? 'Passing' : statusLabel(state)} />,
        groups.map((group) => (
          <div key={group.host}>
            {firstOf(group.names)}: {group.reason || group.state}
          </div>
        )),
        groups[0]?.ranAt ? <Age of={groups[0].ranAt} /> : 'Never',
        hosts.length > 0 && (
          <div class="buttons">
            {hosts.some(({ hasChanges }) => hasChanges) && (
              <AdminButton label="Review changes" onClick={review} />
            )}
            <OperatorButton disabled={isBusy.value} onClick={() => void attempt(run)}>
              {isBusy.value ? 'Running…' : 'Run now'}
            </OperatorButton>
          </div>
        ),
      ]}
    />
  );
}

function Changes({ name }: { readonly name: string }) {
  const { answer, problem } = useAnswer('check/diff', { name });
  const request = useRequest();
  const lifetime = useLifetime();
  const accept = async (): Promise<void> => {
    await callApi('check/accept', { name, id: answer.value!.id });
    if (!lifetime.aborted) closeDialog();
  };
  return (
    <FormDialog
      title={`Changes found by ${name}`}
      word="Accept changes"
      disabled={answer.value === null || request.isBusy.value}
      onSubmit={() => request.attempt(accept)}
      isWide
    >
      {answer.value?.hosts.map(({ host, changes, note }) => (
        <section key={host}>
          <h3>{host}</h3>
          <Table label={`Changes on ${host}`} rows={changes} by="item">
            {(one) => ({
              Item: <code>{shorten(one.item)}</code>,
              Change: statusLabel(kindOf(one)),
              Accepted: shorten(one.accepted),
              Current: shorten(one.current),
            })}
          </Table>
          {note !== '' && <p class="warning">{note}</p>}
        </section>
      ))}
      <Problem text={problem.value ?? request.problem.value} />
    </FormDialog>
  );
}

/** The Checks view: the latest results with failures first, their changes, and the state of each host's system. */
import { useSignal } from '@preact/signals';
import { firstOf } from '../../../crdt/listed.ts';
import { call, useAnswer, usePolled, useRequest } from '../../../daemon/sdk/ui-data.ts';
import {
  Age,
  Badge,
  Card,
  DataTable,
  ListTable,
  PageHead,
  Problem,
  Row,
  statusLabel,
} from '../../../daemon/sdk/ui-parts.ts';
import {
  AdminButton,
  Button,
  Dialog,
  OperatorButton,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import type { HostCheckRow } from '../answers.ts';
import { groupHosts, kindOf, shorten } from '../format.ts';

const checkColumns = ['Check', 'Status', 'Details', 'Last run', 'Actions'];
const systemColumns = ['Host', 'Hardware hash', 'Installed', 'Updates'];
const changeColumns = ['Item', 'Change', 'Accepted', 'Current'];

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
  const reviewed = useSignal<string | null>(null);
  const list = usePolled('check/ls', {}, 5_000, `${revision.value} ${reviewed.value}`);
  return (
    <>
      <PageHead title="Checks" of={list}>
        <span class="muted">
          Add your own in the <code>checks</code> section of a file.
        </span>
      </PageHead>
      <DataTable label="Checks" columns={checkColumns} isCard>
        {list.data?.checks.map((row) => (
          <CheckLine
            key={row.name}
            row={row}
            onRan={() => revision.value++}
            onReview={() => (reviewed.value = row.name)}
          />
        ))}
      </DataTable>
      <Card id="systems" title="Systems">
        <ListTable label="Systems" columns={systemColumns} rows={list.data?.systems} by="host">
          {({ host, details }) => [
            <b>{host}</b>,
            ...['hardware', 'installed', 'updates'].map((key) => details[key] ?? 'Unknown'),
          ]}
        </ListTable>
      </Card>
      {reviewed.value !== null && (
        <Changes name={reviewed.value} onClose={() => (reviewed.value = null)} />
      )}
    </>
  );
}

function CheckLine({
  row,
  onRan,
  onReview,
}: {
  readonly row: HostCheckRow;
  readonly onRan: () => void;
  readonly onReview: () => void;
}) {
  const { name, form, state, isRequired, hosts } = row;
  const { problem, isBusy, attempt } = useRequest();
  const output = useSignal('');
  const run = async (): Promise<void> => {
    const answer = await call('check/run', { name });
    output.value = answer.hosts
      .map((one) => `${one.host}: ${one.reason || one.state}\n${one.output ?? ''}`.trim())
      .join('\n');
    onRan();
  };
  const review = (): void => {
    output.value = '';
    onReview();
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
        <>
          <b>{name}</b>
          <small>{isRequired ? `${form}, required` : form}</small>
        </>,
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

function Changes({ name, onClose }: Closable & { readonly name: string }) {
  const { answer, problem } = useAnswer('check/diff', { name });
  const request = useRequest();
  const accept = (id: string): void =>
    void request.attempt(() => call('check/accept', { name, id }).then(onClose));
  return (
    <Dialog title={`Changes found by ${name}`} isWide onClose={onClose}>
      {answer.value?.hosts.map(({ host, changes, note }) => (
        <section key={host}>
          <h3>{host}</h3>
          <ListTable label={`Changes on ${host}`} columns={changeColumns} rows={changes} by="item">
            {(one) => [
              <code>{shorten(one.item)}</code>,
              statusLabel(kindOf(one)),
              shorten(one.accepted),
              shorten(one.current),
            ]}
          </ListTable>
          {note !== '' && <p class="warning">{note}</p>}
        </section>
      ))}
      <Problem text={problem.value ?? request.problem.value} />
      <div class="buttons">
        <Button
          class="main"
          disabled={answer.value === null || request.isBusy.value}
          onClick={() => accept(answer.value!.id)}
        >
          Accept changes
        </Button>
      </div>
    </Dialog>
  );
}

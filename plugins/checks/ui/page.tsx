/** The Checks view: the latest results with failures first, their changes, and the state of each host's system. */
import { useSignal } from '@preact/signals';
import { firstOf } from '../../../crdt/listed.ts';
import { usePolled, useAnswer, useRequest } from '../../../daemon/ui/data/requests.ts';
import { call } from '../../../daemon/ui/data/api.ts';
import { missingPermission } from '../../../daemon/ui/data/permissions.ts';
import { Age } from '../../../daemon/ui/parts/age.tsx';
import { Badge } from '../../../daemon/ui/parts/status.tsx';
import { DataTable, Row } from '../../../daemon/ui/parts/data-table.tsx';
import { Dialog } from '../../../daemon/ui/parts/dialog.tsx';
import { Problem } from '../../../daemon/ui/parts/messages.tsx';
import { statusLabel } from '../../../daemon/ui/parts/tone.ts';
import type { HostCheckRow } from '../answers.ts';
import { groupHosts, kindOf, shorten } from '../format.ts';
import { AdminButton } from '../../../daemon/ui/parts/buttons.tsx';
import { PageHead } from '../../../daemon/ui/parts/page.tsx';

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
      <section class="card">
        <DataTable label="Checks" columns={checkColumns}>
          {list.data?.checks.map((row) => (
            <CheckLine
              key={row.name}
              row={row}
              onRan={() => revision.value++}
              onReview={() => (reviewed.value = row.name)}
            />
          ))}
        </DataTable>
      </section>
      <section class="card" aria-labelledby="systems">
        <h2 id="systems">Systems</h2>
        <DataTable label="Systems" columns={systemColumns}>
          {list.data?.systems.map(({ host, details }) => (
            <Row
              key={host}
              cells={[
                <b>{host}</b>,
                ...['hardware', 'installed', 'updates'].map((key) => details[key] ?? 'Unknown'),
              ]}
            />
          ))}
        </DataTable>
      </section>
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
  const noOperator = missingPermission('operator');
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
            <button
              type="button"
              disabled={isBusy.value || noOperator !== undefined}
              title={noOperator}
              onClick={() => void attempt(run)}
            >
              {isBusy.value ? 'Running…' : 'Run now'}
            </button>
          </div>
        ),
      ]}
    />
  );
}

function Changes({ name, onClose }: { readonly name: string; readonly onClose: () => void }) {
  const { answer, problem } = useAnswer('check/diff', { name });
  const request = useRequest();
  const accept = (id: string): void =>
    void request.attempt(() => call('check/accept', { name, id }).then(onClose));
  return (
    <Dialog title={`Changes found by ${name}`} isWide onClose={onClose}>
      {answer.value?.hosts.map(({ host, changes, note }) => (
        <section key={host}>
          <h3>{host}</h3>
          <DataTable label={`Changes on ${host}`} columns={changeColumns}>
            {changes.map((one) => (
              <Row
                key={one.item}
                cells={[
                  <code>{shorten(one.item)}</code>,
                  statusLabel(kindOf(one)),
                  shorten(one.accepted),
                  shorten(one.current),
                ]}
              />
            ))}
          </DataTable>
          {note !== '' && <p class="warning">{note}</p>}
        </section>
      ))}
      <Problem text={problem.value ?? request.problem.value} />
      <div class="buttons">
        <button
          type="button"
          class="main"
          disabled={answer.value === null || request.isBusy.value}
          onClick={() => accept(answer.value!.id)}
        >
          Accept changes
        </button>
      </div>
    </Dialog>
  );
}

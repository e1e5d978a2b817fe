/**
 * Manages wall displays, which are read-only status screens. Each one has a URL that shows the cluster status without a
 * login until the display is removed.
 */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { DisplayAnswer, DisplayRow } from '../../operations/cluster/cluster-answers.ts';
import { ApiError, call } from '../data/api.ts';
import { missingPermission } from '../data/permissions.ts';
import { Clock } from '../parts/age.tsx';
import { CopyButton } from '../parts/copy-button.tsx';
import { DataTable, Row } from '../parts/data-table.tsx';
import { useLinkTarget } from '../parts/link-target.ts';
import { Problem } from '../parts/problem.tsx';
import { OperatorButton } from '../parts/operator-button.tsx';

const columns = ['Display', 'Added', 'Added by', 'Actions'];

export function Displays() {
  const rows = useSignal<readonly DisplayRow[]>([]);
  const made = useSignal<DisplayAnswer | null>(null);
  const name = useSignal('');
  const problem = useSignal<string | null>(null);
  const act = async (work: () => Promise<unknown>): Promise<void> => {
    try {
      await work();
      rows.value = await call<readonly DisplayRow[]>('display/ls');
      problem.value = null;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      problem.value = error.message;
    }
  };
  useEffect(() => void act(() => Promise.resolve()), []);
  const add = async (): Promise<void> => {
    made.value = await call<DisplayAnswer>('display/add', { name: name.value.trim() });
    name.value = '';
  };
  const remove = (row: DisplayRow): void => void act(() => call('display/rm', { name: row.name }));
  const not = missingPermission('operator');
  return (
    <section
      class="card form"
      aria-labelledby="displays"
      ref={useLinkTarget('displays')}
      tabIndex={-1}
    >
      <h2 id="displays">Wall displays</h2>
      <p class="muted">
        Each display gets a read-only link that shows the cluster status without a login.
      </p>
      <Problem text={problem.value} />
      {rows.value.length > 0 && <DisplayTable rows={rows.value} onRemove={remove} />}
      {made.value !== null && <DisplayLink {...made.value} />}
      <form
        class="buttons"
        onSubmit={(event) => {
          event.preventDefault();
          void act(add);
        }}
      >
        <input
          aria-label="Name of the new display"
          placeholder="hall"
          required
          value={name}
          onInput={(event) => (name.value = event.currentTarget.value)}
        />
        <button type="submit" disabled={not !== undefined} title={not}>
          Add display
        </button>
      </form>
    </section>
  );
}

interface DisplayTableProps {
  readonly rows: readonly DisplayRow[];
  readonly onRemove: (row: DisplayRow) => void;
}

function DisplayTable({ rows, onRemove }: DisplayTableProps) {
  return (
    <DataTable label="Wall displays" columns={columns}>
      {rows.map((row) => (
        <Row
          key={row.name}
          cells={[
            <b>{row.name}</b>,
            <Clock of={row.since} />,
            row.operator,
            <OperatorButton aria-label={`Remove ${row.name}`} onClick={() => onRemove(row)}>
              Remove
            </OperatorButton>,
          ]}
        />
      ))}
    </DataTable>
  );
}

function DisplayLink({ name, url }: DisplayAnswer) {
  return (
    <div role="status">
      <p>Open this link in the browser of the display {name}. It will not be shown again.</p>
      <pre class="line" tabIndex={0}>
        {url}
      </pre>
      <CopyButton text={url} />
    </div>
  );
}

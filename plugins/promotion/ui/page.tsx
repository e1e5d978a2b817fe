/** The Promotion view: what the previous environment has that this one lacks, and the state of every change. */
import { useSignal } from '@preact/signals';
import {
  Button,
  Dialog,
  notice,
  OperatorButton,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import { useAnswer, usePolled } from '../../../daemon/sdk/ui-data.ts';
import {
  Badge,
  Clock,
  DataTable,
  PageHead,
  Problem,
  Row,
  Warning,
} from '../../../daemon/sdk/ui-parts.ts';
import type { ChangeList, ListedChange } from '../answers.ts';
import { FieldTable } from './fields.tsx';
import { PromoteDialog, type Request } from './promote-dialog.tsx';
import { count } from '../../../crdt/listed.ts';

const pollIntervalMs = 3_000;

const badges = {
  pending: { tone: 'idle', label: 'Pending' },
  saved: { tone: 'warn', label: 'Saved' },
  deploying: { tone: 'warn', label: 'Deploying' },
  deployed: { tone: 'ok', label: 'Deployed' },
  failed: { tone: 'bad', label: 'Failed' },
  reverted: { tone: 'idle', label: 'Reverted' },
} as const;

export default function Promotion() {
  const polled = usePolled('change/ls', {}, pollIntervalMs, notice.value?.text);
  const request = useSignal<Request | null>(null);
  const list = polled.data;
  const open = (one: Request): void => void (request.value = one);
  return (
    <>
      <PageHead title="Promotion" of={polled}>
        {list?.previous != null && (
          <OperatorButton onClick={() => open({ verb: 'Promote', params: {} })}>
            Promote from {list.previous}
          </OperatorButton>
        )}
      </PageHead>
      {list !== null && <Waiting list={list} />}
      {list !== null && list.changes.length > 0 && <Changes list={list} open={open} />}
      {list !== null && request.value !== null && (
        <PromoteDialog
          env={list.env}
          request={request.value}
          onClose={() => (request.value = null)}
        />
      )}
    </>
  );
}

function Waiting({ list }: { readonly list: ChangeList }) {
  const { env, previous, revision } = list;
  const { answer, problem } = useAnswer(
    'cluster/promote',
    previous === null ? null : { dryRun: true },
    revision,
  );
  if (previous === null)
    return (
      <p class="muted">
        No environment comes before {env}. To add one, run{' '}
        <code>trellis env create NAME --before {env}</code>.
      </p>
    );
  return (
    <section class="card">
      <h2>Waiting in {previous}</h2>
      <Problem text={problem.value} />
      {answer.value?.changes.length === 0 && <p class="muted">Nothing to promote</p>}
      {answer.value !== null && <FieldTable {...answer.value} />}
      {answer.value?.questions.map(({ subject, text }) => (
        <Warning key={subject}>{text}</Warning>
      ))}
    </section>
  );
}

/** Returns what can be done with a change in this environment. */
function requestFor(
  { env, previous }: ChangeList,
  { id, name, type, origin, states }: ListedChange,
): Request | null {
  const has = (where: string | null): boolean =>
    !['pending', 'reverted'].includes(states[where ?? ''] ?? 'pending');
  if (type === 'waiting') return null;
  if (type === 'published' && has(env))
    return origin === env ? null : { verb: 'Revert', params: { names: [id ?? name] } };
  const isOffered = type === 'draft' ? origin === env : has(previous) || origin === previous;
  return isOffered ? { verb: 'Promote', params: { what: [id ?? name] } } : null;
}

function Changes({
  list,
  open,
}: {
  readonly list: ChangeList;
  readonly open: (request: Request) => void;
}) {
  const shown = useSignal<ListedChange | null>(null);
  const columns = ['Change', 'Authors', 'Published', ...list.environments, 'Actions'];
  const cellsOf = (change: ListedChange) => {
    const { name, type, origin, authors, at, fieldCount, includes, states } = change;
    const request = requestFor(list, change);
    const parts = [count(fieldCount, 'field'), ...includes].join(', ');
    return [
      <>
        {name}
        <small>
          {parts}, from {origin}
        </small>
      </>,
      authors.join(', '),
      at === null ? `No${type === 'waiting' ? '' : ` (${type})`}` : <Clock of={at} />,
      ...list.environments.map(
        (env) => states[env] && <Badge key={env} {...badges[states[env]]} />,
      ),
      <>
        {(type !== 'waiting' || origin === list.env) && (
          <Button onClick={() => (shown.value = change)}>Fields</Button>
        )}{' '}
        {request !== null && (
          <OperatorButton onClick={() => open(request)}>{request.verb}</OperatorButton>
        )}
      </>,
    ];
  };
  return (
    <section class="card">
      <h2>Changes</h2>
      <DataTable label="Changes" columns={columns}>
        {list.changes.map((change) => (
          <Row key={change.id ?? `${change.origin} ${change.name}`} cells={cellsOf(change)} />
        ))}
      </DataTable>
      {shown.value !== null && (
        <Details change={shown.value} onClose={() => (shown.value = null)} />
      )}
    </section>
  );
}

function Details({
  change: { id, name, type },
  onClose,
}: Closable & { readonly change: ListedChange }) {
  const { answer, problem } = useAnswer(
    'change/show',
    type === 'waiting' ? {} : { name: id ?? name },
  );
  return (
    <Dialog title={name} isWide onClose={onClose}>
      <Problem text={problem.value} />
      {answer.value !== null && <FieldTable {...answer.value} />}
    </Dialog>
  );
}

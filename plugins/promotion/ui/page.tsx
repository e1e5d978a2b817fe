/** The Promotion view: what the previous environment has that this one lacks, and the state of every change. */
import type { ChangeList, ListedChange } from '../answers.ts';
import { PromoteDialog, type Request } from './promote-dialog.tsx';
import { count } from '../../../crdt/listed.ts';
import { Button, OperatorButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Dialog } from '../../../daemon/ui/parts/dialog.tsx';
import { useAnswer, usePolled } from '../../../daemon/ui/data/requests.ts';
import { cluster } from '../../../daemon/ui/data/store.ts';
import { selectedEnv, selectEnv } from '../../../daemon/ui/data/environment.ts';
import { at } from '../../../daemon/ui/route.ts';
import { Badge, Problem, Warnings } from '../../../daemon/ui/parts/status.tsx';
import { Card, DataTable, PageHead, Row, withNote } from '../../../daemon/ui/parts/page.tsx';
import { Clock } from '../../../daemon/ui/parts/age.tsx';
import { Diff } from '../../../daemon/ui/parts/diff.tsx';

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
  const polled = usePolled('change/ls', {}, pollIntervalMs);
  const list = polled.data;
  return (
    <>
      <PageHead title="Promotion" of={polled}>
        {list?.previous != null && (
          <OperatorButton opens={<PromoteDialog env={list.env} verb="Promote" params={{}} />}>
            Promote from {list.previous}
          </OperatorButton>
        )}
      </PageHead>
      {list !== null && <NextEnvironment {...list} />}
      {list !== null && <Waiting list={list} />}
      {list !== null && list.changes.length > 0 && <Changes list={list} />}
    </>
  );
}

/** A promotion runs in its target, so this leads there. */
function NextEnvironment({ env, environments }: ChangeList) {
  const next = environments[environments.indexOf(env) + 1];
  const position = cluster()?.environments?.indexOf(next ?? '') ?? -1;
  if (next === undefined)
    return (
      selectedEnv && (
        <p class="muted">An operator of the next environment can promote these change sets.</p>
      )
    );
  if (position < 0)
    return (
      <p>
        To promote to {next}, open this page on a host of {next}.
      </p>
    );
  return (
    <p>
      <Button
        class="main"
        onClick={() => selectEnv(position === 0 ? null : next, at(['promotion']))}
      >
        Review the promotion to {next}
      </Button>
    </p>
  );
}

function Waiting({ list }: { readonly list: ChangeList }) {
  const { env, previous, revision } = list;
  const { answer, problem } = useAnswer(
    'cluster/promote',
    previous === null ? null : { dryRun: true },
    revision,
  );
  if (previous === null && (cluster()?.environments?.length ?? 0) > 1) return null;
  if (previous === null)
    return (
      <p class="muted">
        No environment comes before {env}. To add one, run{' '}
        <code>trellis env create NAME --before {env}</code>.
      </p>
    );
  return (
    <Card title={`Waiting in ${previous}`}>
      <Problem text={problem.value} />
      {answer.value?.changes.length === 0 && <p class="muted">Nothing to promote</p>}
      <Diff of={answer.value?.diff} />
      <Warnings texts={answer.value?.questions.map(({ text }) => text)} />
    </Card>
  );
}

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

function Changes({ list }: { readonly list: ChangeList }) {
  const columns = ['Change set', 'Authors', 'Published', ...list.environments, 'Actions'];
  const cellsOf = (change: ListedChange) => {
    const { name, type, origin, authors, at, fieldCount, includes, states } = change;
    const request = requestFor(list, change);
    const parts = [count(fieldCount, 'field'), ...includes].join(', ');
    return [
      withNote(name, `${parts}, from ${origin}`),
      authors.join(', '),
      at === null ? `No${type === 'waiting' ? '' : ` (${type})`}` : <Clock of={at} />,
      ...list.environments.map(
        (env) => states[env] && <Badge key={env} {...badges[states[env]]} />,
      ),
      <>
        {(type !== 'waiting' || origin === list.env) && (
          <Button opens={<Details change={change} />}>Difference</Button>
        )}{' '}
        {request !== null && (
          <OperatorButton opens={<PromoteDialog env={list.env} {...request} />}>
            {request.verb}
          </OperatorButton>
        )}
      </>,
    ];
  };
  return (
    <Card title="Change sets">
      <DataTable label="Change sets" columns={columns}>
        {list.changes.map((change) => (
          <Row key={change.id ?? `${change.origin} ${change.name}`} cells={cellsOf(change)} />
        ))}
      </DataTable>
    </Card>
  );
}

function Details({ change: { id, name, type } }: { readonly change: ListedChange }) {
  const { answer, problem } = useAnswer(
    'change/show',
    type === 'waiting' ? {} : { name: id ?? name },
  );
  return (
    <Dialog title={name} isWide>
      <Problem text={problem.value} />
      <Diff of={answer.value?.diff} />
    </Dialog>
  );
}

/** The Tasks view: recent tasks with their output, and a form to run one. */
import { useSignal } from '@preact/signals';
import {
  Button,
  confirmAction,
  current,
  ExpandButton,
  Field,
  FormDialog,
  optional,
  wordsOf,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import {
  call,
  missingPermission,
  store,
  useAbortable,
  usePolled,
  useRequest,
  type Params,
} from '../../../daemon/sdk/ui-data.ts';
import {
  Age,
  Badge,
  DataTable,
  Empty,
  PageHead,
  Problem,
  Row,
  statusLabel,
} from '../../../daemon/sdk/ui-parts.ts';
import type { HostTask, TaskOutput } from '../answers.ts';
import { formatNote, formatState, hasSucceeded } from '../format.ts';

const columns = ['Task', 'Host', 'Status', 'Details', 'Started', 'Actions'];

export default function Tasks() {
  if (missingPermission('admin') === undefined) return <TaskTable />;
  return (
    <section class="card empty">
      <h1>Tasks</h1>
      <p>Only admins can see and run tasks.</p>
    </section>
  );
}

function TaskTable() {
  const list = usePolled('task/ls', { max: 200 }, 5_000, current.value?.title);
  const isAdding = useSignal(false);
  /** Hosts that did not start the last task have no record of it. */
  const skipped = useSignal<readonly HostTask[]>([]);
  const run = (params: Params<'task/run'>): void => {
    isAdding.value = false;
    confirmAction({
      title: 'Run task',
      call: 'task/run',
      params,
      word: 'Run as root',
      done: 'The list shows the result on each host',
      onDone: (answer) => (skipped.value = answer.tasks.filter((task) => task.startedAt === null)),
    });
  };
  const tasks = [...skipped.value, ...(list.data?.tasks ?? [])];
  return (
    <>
      <PageHead title="Tasks" of={list}>
        <Button onClick={() => (isAdding.value = true)}>Run task</Button>
      </PageHead>
      {list.data?.warnings.map((text) => (
        <p key={text} class="warning">
          {text}
        </p>
      ))}
      {list.data !== null && tasks.length === 0 && (
        <Empty title="No tasks yet">
          A task runs a command as root on the hosts that you select.
        </Empty>
      )}
      {tasks.length > 0 && (
        <DataTable label="Tasks" columns={columns} isCard>
          {tasks.map((task) => (
            <TaskRow
              key={`${task.id} ${task.host} ${task.startedAt}`}
              task={task}
              onRepeat={() => run({ again: task.id, hosts: [task.host] })}
            />
          ))}
        </DataTable>
      )}
      {isAdding.value && <RunDialog onRun={run} onClose={() => (isAdding.value = false)} />}
    </>
  );
}

function TaskRow({ task, onRepeat }: { readonly task: HostTask; readonly onRepeat: () => void }) {
  const { id, host, state, startedAt } = task;
  const isOpen = useSignal(false);
  const isRunning = state === 'running';
  const stop = (): void =>
    confirmAction({
      title: `Stop task ${id} on ${host}`,
      call: 'task/stop',
      params: { id, hosts: [host] },
      hasNoPlan: true,
      about: ['The command gets SIGTERM, and SIGKILL after 5 seconds.'],
      word: 'Stop task',
      done: `Asked ${host} to stop task ${id}`,
    });
  return (
    <Row
      expanded={isOpen.value && <Output id={id} host={host} />}
      cells={[
        <code>{id}</code>,
        host,
        <Badge
          tone={isRunning ? 'busy' : hasSucceeded(task) ? 'ok' : 'bad'}
          label={statusLabel(formatState(task))}
        />,
        <>
          <code>{task.command}</code>
          <small>{formatNote(task) || `Started by ${task.by}`}</small>
        </>,
        startedAt !== null && <Age of={startedAt} />,
        startedAt !== null && (
          <div class="buttons">
            <ExpandButton isOpen={isOpen}>Output</ExpandButton>
            <Button onClick={isRunning ? stop : onRepeat}>
              {isRunning ? 'Stop' : 'Run again'}
            </Button>
          </div>
        ),
      ]}
    />
  );
}

function Output({ id, host }: Pick<HostTask, 'id' | 'host'>) {
  const text = useSignal('');
  const { problem, isBusy, attempt } = useRequest();
  const onData = ({ lines }: TaskOutput): void => void (text.value += [...lines, ''].join('\n'));
  useAbortable(
    (signal) =>
      attempt(
        () => call('task/log', { id, hosts: [host], follow: true }, { signal, onData }),
        signal,
      ),
    [id, host],
  );
  return (
    <>
      <Problem text={problem.value} />
      <pre>{text.value || (isBusy.value ? 'Waiting for output…' : 'No output')}</pre>
    </>
  );
}

function RunDialog({
  onRun,
  onClose,
}: Closable & { readonly onRun: (params: Params<'task/run'>) => void }) {
  const [script, names, role] = [useSignal(''), useSignal(''), useSignal('')];
  const hosts = wordsOf(names);
  const params = { cmd: ['sh', '-c', script.value], hosts, role: optional(role) };
  const isComplete = script.value.trim() !== '' && (hosts.length > 0 || params.role !== undefined);
  const all = store.hosts.all();
  return (
    <FormDialog
      title="Run task"
      isWide
      onClose={onClose}
      disabled={!isComplete}
      onSubmit={() => onRun(params)}
    >
      <Field label="Command" text={script} rows={4} isCode hint="Runs in sh for up to 10 minutes" />
      <Field
        label="Hosts"
        text={names}
        choices={all.map(({ name }) => name)}
        hint="Names, or * for all"
      />
      <Field label="Role" text={role} choices={[...new Set(all.flatMap(({ roles }) => roles))]} />
    </FormDialog>
  );
}

/** The Tasks view: recent tasks with their output, and a form to run one. */
import { useSignal, type Signal } from '@preact/signals';
import type { HostTask, TaskOutput } from '../answers.ts';
import { formatNote, formatState, hasSucceeded } from '../format.ts';
import { Button, ExpandButton } from '../../../daemon/ui/parts/buttons.tsx';
import { confirmAction, current } from '../../../daemon/ui/actions/action.ts';
import { Field, FormDialog, optionalText, splitItems } from '../../../daemon/ui/parts/forms.tsx';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { namesOf, currentRoles } from '../../../daemon/ui/data/store.ts';
import { useAbortable, usePolled, useRequest } from '../../../daemon/ui/data/requests.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';
import { Age } from '../../../daemon/ui/parts/age.tsx';
import { Badge, Problem, Warnings } from '../../../daemon/ui/parts/status.tsx';
import { Empty, PageHead, Table, withNote } from '../../../daemon/ui/parts/page.tsx';
import { statusLabel } from '../../../daemon/ui/parts/tone.ts';

export default function Tasks() {
  const list = usePolled('task/ls', { max: 200 }, 5_000, current.value?.title);
  /** Hosts that did not start the last task have no record of it. */
  const skipped = useSignal<readonly HostTask[]>([]);
  const run = (params: Params<'task/run'>): void => {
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
        <Button opens={<RunDialog onRun={run} />}>Run task</Button>
      </PageHead>
      <Warnings texts={list.data?.warnings} />
      {list.data !== null && tasks.length === 0 && (
        <Empty title="No tasks yet">
          A task runs a command as root on the hosts that you select.
        </Empty>
      )}
      <Table label="Tasks" rows={tasks} by={['id', 'host', 'startedAt']} isCard>
        {(task, isOpen) =>
          taskCells(task, isOpen, () => run({ again: task.id, hosts: [task.host] }))
        }
      </Table>
    </>
  );
}

function taskCells(task: HostTask, isOpen: Signal<boolean>, onRepeat: () => void) {
  const { id, host, state, startedAt } = task;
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
  const tone = isRunning ? 'busy' : hasSucceeded(task) ? 'ok' : 'bad';
  return {
    Task: <code>{id}</code>,
    Host: host,
    Status: <Badge tone={tone} label={statusLabel(formatState(task))} />,
    Details: withNote(<code>{task.command}</code>, formatNote(task) || `Started by ${task.by}`),
    Started: startedAt !== null && <Age of={startedAt} />,
    Actions: startedAt !== null && (
      <div class="buttons">
        <ExpandButton isOpen={isOpen}>Output</ExpandButton>
        <Button onClick={isRunning ? stop : onRepeat}>{isRunning ? 'Stop' : 'Run again'}</Button>
      </div>
    ),
    expanded: <Output id={id} host={host} />,
  };
}

function Output({ id, host }: Pick<HostTask, 'id' | 'host'>) {
  const text = useSignal('');
  const { problem, isBusy, attempt } = useRequest();
  const onData = ({ lines }: TaskOutput): void => void (text.value += [...lines, ''].join('\n'));
  const params = { id, hosts: [host], follow: true };
  useAbortable(
    (signal) => attempt(() => callApi('task/log', params, { signal, onData }), signal),
    [],
  );
  return (
    <>
      <Problem text={problem.value} />
      <pre>{text.value || (isBusy.value ? 'Waiting for output…' : 'No output')}</pre>
    </>
  );
}

function RunDialog({ onRun }: { readonly onRun: (params: Params<'task/run'>) => void }) {
  const [script, names, role] = [useSignal(''), useSignal(''), useSignal('')];
  const hosts = splitItems(names);
  const params = { cmd: ['sh', '-c', script.value], hosts, role: optionalText(role) };
  const isComplete = script.value.trim() !== '' && (hosts.length > 0 || params.role !== undefined);
  return (
    <FormDialog title="Run task" isWide disabled={!isComplete} onSubmit={() => onRun(params)}>
      <Field label="Command" text={script} rows={4} isCode hint="Runs in sh for up to 10 minutes" />
      <Field label="Hosts" text={names} choices={namesOf('hosts')} hint="Names, or * for all" />
      <Field label="Role" text={role} choices={currentRoles()} />
    </FormDialog>
  );
}

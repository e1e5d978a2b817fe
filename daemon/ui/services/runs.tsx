/** Shows a job's next scheduled run, its run history and a button that runs it now. */
import { useSignal } from '@preact/signals';
import type { JobHistory, RunRow } from '../../operations/jobs/job-answers.ts';
import { formatSkipped } from '../../operations/jobs/skipped-runs.ts';
import { usePolled } from '../data/requests.ts';
import { duration } from '../parts/format.ts';
import { Clock } from '../parts/age.tsx';
import { Badge, Problem } from '../parts/status.tsx';
import { ListTable, Card } from '../parts/page.tsx';
import { statusLabel } from '../parts/tone.ts';
import { runDetails, scheduleOf, toneOfRun } from './run-format.ts';
import { runNow } from './service-actions.ts';
import { ActionButton } from '../parts/buttons.tsx';

/** How often to reload the run history, which the live stream does not include. */
const refreshMs = 5_000;
const columns = ['Started', 'Status', 'Host', 'Duration', 'Trigger', 'Details'];

export function Runs({ job }: { readonly job: string }) {
  const asked = useSignal(0);
  const polled = usePolled('job/history', { job }, refreshMs, String(asked.value));
  const { data: history, problem } = polled;
  const running = history?.runs.find(({ state }) => state === 'running');
  const action = { ...runNow(job, running), onDone: () => void asked.value++ };
  return (
    <Card id="runs" title="Job runs" class="about">
      <Problem text={problem} />
      {history === null && problem === null && <p class="muted">Loading…</p>}
      {history !== null && (
        <>
          <p>
            <Next job={history} /> <span class="muted">· Schedule: {scheduleOf(history)}</span>
          </p>
          <History runs={history.runs} />
        </>
      )}
      <div class="buttons">
        <ActionButton of={action} disabled={history?.enabled === false}>
          Run now
        </ActionButton>
      </div>
    </Card>
  );
}

function Next({ job: { enabled, next } }: { readonly job: JobHistory }) {
  if (!enabled) return <>The job is stopped and will not run until you start it.</>;
  if (next === null) return <>No more runs are scheduled.</>;
  return (
    <>
      Next run: <Clock of={next} /> (your local time)
    </>
  );
}

function History({ runs }: Pick<JobHistory, 'runs'>) {
  if (runs.length === 0) return <p class="muted">The job has not run yet.</p>;
  return (
    <ListTable label="Job runs" columns={columns} rows={runs} by="number">
      {runCells}
    </ListTable>
  );
}

function runCells(run: RunRow) {
  const { started, host, durationMs, isAsked, skipped } = run;
  return [
    <Clock of={started} />,
    <Badge tone={toneOfRun(run)} label={statusLabel(run.state)} />,
    host,
    duration(durationMs),
    isAsked ? 'Manual' : 'Automatic',
    <>
      {runDetails(run) || null}
      {skipped !== undefined && <small>{formatSkipped(skipped)}</small>}
      {run.output?.map((line, index) => (
        <p key={index} class="output">
          {line}
        </p>
      ))}
    </>,
  ];
}

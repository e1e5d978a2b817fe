/** Shows a job's next scheduled run, its run history and a button that runs it now. */
import type { JobHistory, RunRow } from '../../answers/job.ts';
import { formatSkipped } from '../../answers/skipped-runs.ts';
import { usePolled } from '../data/requests.ts';
import { duration } from '../parts/format.ts';
import { Clock } from '../parts/age.tsx';
import { Badge, Paragraphs, Problem } from '../parts/status.tsx';
import { Card, Table } from '../parts/page.tsx';
import { statusLabel } from '../parts/tone.ts';
import { runDetails, scheduleOf, toneOfRun } from './run-format.ts';
import { runNow } from './service-actions.ts';
import { ActionButton } from '../parts/buttons.tsx';

/** How often to reload the run history, which the live stream does not include. */
const refreshMs = 5_000;

export function Runs({ job }: { readonly job: string }) {
  const { data: history, problem } = usePolled('job/history', { job }, refreshMs);
  const running = history?.runs.find(({ state }) => state === 'running');
  return (
    <Card id="runs" title="Job runs" class="about">
      <Problem text={problem} />
      {history === null && problem === null && <p class="muted">Loading…</p>}
      {history !== null && (
        <>
          <p>
            <Next job={history} /> <span class="muted">· Schedule: {scheduleOf(history)}</span>
          </p>
          <Table label="Job runs" rows={history.runs} by="number" empty="The job has not run yet.">
            {runCells}
          </Table>
        </>
      )}
      <div class="buttons">
        <ActionButton of={runNow(job, running)} disabled={history?.enabled === false}>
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

function runCells(run: RunRow) {
  const { started, host, durationMs, isAsked, skipped } = run;
  return {
    Started: <Clock of={started} />,
    Status: <Badge tone={toneOfRun(run)} label={statusLabel(run.state)} />,
    Host: host,
    Duration: duration(durationMs),
    Trigger: isAsked ? 'Manual' : 'Automatic',
    Details: (
      <>
        {runDetails(run) || null}
        {skipped !== undefined && <small>{formatSkipped(skipped)}</small>}
        <Paragraphs texts={run.output} class="output" />
      </>
    ),
  };
}

/** Implements `trellis job run`. With `--follow`, it streams the job's output and exits with the job's exit code. */
import { setTimeout as pause } from 'node:timers/promises';
import type { RunRow } from '../../answers/job.ts';
import type { OutputText } from '../../answers/wire.ts';
import { printAnswer, callOperation } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import { resultText } from '../../commands/views/jobs.ts';

/** Delay between attempts to open the log stream while the job's container is being created. */
const retryMs = 250;

export async function run(run: Run): Promise<number> {
  const { client, params, terminal, options } = run;
  const { follow, ...asked } = params;
  const startedRun = await callOperation<'job/run'>(run, asked);
  const job = String(params['job']);
  if (follow !== true) {
    const text = `started ${job} on ${startedRun.host}; run \`trellis logs ${job}\` to see its output`;
    if (options.isJson) printAnswer(run, startedRun);
    else terminal.out(`${text}\n`);
    return 0;
  }
  const isOver = client.call('job/wait', { ...asked, job, number: startedRun.number });
  const ended = await followRun(run, startedRun, isOver);
  if (options.isJson) printAnswer(run, ended);
  else terminal.note(`${job} on ${ended.host}: ${resultText(ended, terminal.style)}`);
  return ended.exitCode ?? (ended.state === 'done' ? 0 : 1);
}

/** Streams a job's output until the run finishes, and returns the result of the run. */
async function followRun(run: Run, startedRun: RunRow, isOver: Promise<RunRow>): Promise<RunRow> {
  const { client, params, terminal, options } = run;
  const which = {
    env: params.env,
    service: String(params['job']),
    host: startedRun.host,
    text: true,
  };
  let after = startedRun.started;
  const printLine = (data: unknown): void => {
    const { text, at } = data as Partial<OutputText>;
    if (text === undefined || at === undefined) return;
    after = at;
    if (!options.isJson) terminal.out(`${text}\n`);
  };
  const over = new AbortController();
  const listen = async (): Promise<void> => {
    const output = await client.open('service/logs', { ...which, follow: true, after });
    const close = (): void => output.close();
    if (over.signal.aborted) return close();
    over.signal.addEventListener('abort', close);
    try {
      for await (const line of output.lines) if (line.type === 'data') printLine(line.data);
    } finally {
      over.signal.removeEventListener('abort', close);
      close();
    }
  };
  // The log stream also closes or fails when the previous run's container is removed, so keep reconnecting until this
  // run has finished.
  const keepListening = async (): Promise<void> => {
    while (!over.signal.aborted) {
      await Promise.allSettled([listen()]);
      if (!over.signal.aborted) await pause(retryMs);
    }
  };
  const [ended] = await Promise.all([isOver.finally(() => over.abort()), keepListening()]);
  // Fetch the remaining output, since a short job can finish before the stream opens. If the host no longer has the
  // output, still report the job's result.
  await client
    .call('service/logs', { ...which, after }, { onData: printLine })
    .catch(() =>
      terminal.note(`the last lines may be missing: could not fetch them from ${startedRun.host}`),
    );
  return ended;
}

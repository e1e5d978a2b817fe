/** Charts of the usage and availability of a host or service, over 15 minutes to 30 days. */
import { useSignal } from '@preact/signals';
import {
  availabilityPeriods,
  availabilityText,
  formatSpan,
  usageRows,
  type Usage,
} from '../../answers/usage.ts';
import { recentUsage } from '../../health/load/recent-usage.ts';
import type { UsageHistory } from '../../answers/load.ts';
import { nowMs } from '../data/clock.ts';
import { useAnswer, usePolled } from '../data/requests.ts';
import { cluster } from '../data/store.ts';
import { Chart, timeOf, type ChartMark } from './chart.tsx';
import { size } from './format.ts';
import { Paragraphs, Problem } from './status.tsx';
import { Select } from './forms.tsx';
import { Card } from './page.tsx';

const hourMs = 3_600_000;
const hours = {
  '15 minutes': 0.25,
  '1 hour': 1,
  '6 hours': 6,
  '24 hours': 24,
  '7 days': 168,
  '30 days': 720,
};

type Subject = { readonly host: string } | { readonly service: string };

export default function UsageGraphs(subject: Subject) {
  const period = useSignal(hourMs);
  const sinceMs = period.value;
  const isShort = sinceMs <= hourMs;
  const call = 'host' in subject ? 'host/load' : 'service/load';
  // The newest five-minute record is unfinished, so a short period needs one more.
  const params = { ...subject, sinceMs: isShort ? sinceMs + 300_000 : sinceMs };
  const polled = usePolled(call, params, isShort ? 30_000 : 300_000);
  const history = polled.data?.history;
  // An offline host sends no samples. Its records are then shown alone.
  const { answer, problem } = useAnswer(call, isShort ? subject : null, polled.refresh);
  const samples = problem.value === null ? answer.value : null;
  const total: Usage = samples !== null && 'total' in samples ? samples.total : {};
  const rangeMs: [number, number] = [nowMs.peek() - sinceMs, nowMs.peek()];
  const marks = useMarks(subject, history).filter(({ atMs }) => atMs >= rangeMs[0]);
  const usage = history && samples ? recentUsage(history, samples, rangeMs) : history;
  const rows = usage === undefined ? [] : usageRows(usage, size);
  const select = (
    <Select
      label="Period"
      value={String(sinceMs)}
      choices={Object.entries(hours).map(([label, one]) => [String(one * hourMs), label] as const)}
      onChange={(ms) => (period.value = Number(ms))}
    />
  );
  return (
    <Card id="usage" title="Usage and availability" class="usage" beside={select}>
      <Problem text={polled.problem} />
      {history && <Availability history={history} />}
      {history && rows.length === 0 && <p class="muted">No usage is recorded for this period.</p>}
      <div class="graphs">
        {rows.map((row) => (
          <Chart key={row.name} row={row} total={total[row.name]} rangeMs={rangeMs} marks={marks} />
        ))}
      </div>
      {[...Map.groupBy(marks, ({ kind }) => kind)].map(([kind, own]) => (
        <details key={kind}>
          <summary>
            <i data-mark={kind} /> {kind}s ({own.length})
          </summary>
          <Paragraphs texts={own.map(({ atMs, text }) => `${timeOf(atMs)}: ${text}`)} />
        </details>
      ))}
      {history && history.unread.length > 0 && (
        <p class="muted">The records of {history.unread.join(', ')} could not be read.</p>
      )}
    </Card>
  );
}

/** Returns the failovers, and the last 200 deployments of a service, newest first. */
function useMarks(subject: Subject, history: UsageHistory | undefined): readonly ChartMark[] {
  const params = 'service' in subject ? { object: `service ${subject.service}`, max: 200 } : null;
  const edits = useAnswer('history/ls', params, cluster()?.newestEdit).answer.value ?? [];
  const failovers = history?.failovers?.toReversed() ?? [];
  const mark = (kind: ChartMark['kind'], at: string, text: string): ChartMark => ({
    kind,
    atMs: Date.parse(at),
    text,
  });
  return [
    ...edits.map(({ at, message, operator }) => mark('Deployment', at, `${message} (${operator})`)),
    ...failovers.map(({ at, service, host }) => mark('Failover', at, `${service} to ${host}`)),
  ];
}

function Availability({ history }: { readonly history: UsageHistory }) {
  const bars = availabilityPeriods(history, 96);
  return (
    <figure>
      <figcaption>Availability: {availabilityText(history)}</figcaption>
      <svg
        viewBox={`0 0 ${bars.length} 2`}
        preserveAspectRatio="none"
        height="24"
        aria-hidden="true"
      >
        {bars.map(({ startMs, state, up, down }, x) => (
          <rect
            key={x}
            x={x}
            y={state === 'down' ? 0 : 0.6}
            width={1 - bars.length / 480}
            height="2"
            data-state={state}
          >
            <title>{`${timeOf(startMs)}: up for ${formatSpan(up)}, down for ${formatSpan(down)}`}</title>
          </rect>
        ))}
      </svg>
      <small class="muted">From {timeOf(Date.parse(history.start))} until now</small>
    </figure>
  );
}

/** Graphs of the usage and availability of a host or service, over up to 30 days. */
import { useSignal } from '@preact/signals';
import { availabilityPeriods, availabilityText, formatSpan, usageRows } from '../../load/usage.ts';
import type { LoadSeries, UsageHistory } from '../../operations/hosts/load-answers.ts';
import { useAnswer } from '../data/requests.ts';
import { size } from './format.ts';
import { Problem } from './status.tsx';
import { Select } from './forms.tsx';
import { Card } from './page.tsx';

const dayMs = 86_400_000;
const periods = { '24 hours': dayMs, '7 days': 7 * dayMs, '30 days': 30 * dayMs };

function timeOf(ms: number): string {
  return new Date(ms).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short' });
}

export default function UsageGraphs(
  subject: { readonly host: string } | { readonly service: string },
) {
  const sinceMs = useSignal(dayMs);
  const call = 'host' in subject ? 'host/load' : 'service/load';
  const { answer, problem } = useAnswer(call, {
    ...subject,
    sinceMs: sinceMs.value,
  });
  const history = answer.value?.history;
  const period = (
    <Select
      label="Period"
      value={String(sinceMs.value)}
      choices={Object.entries(periods).map(([label, ms]) => [String(ms), label] as const)}
      onChange={(ms) => (sinceMs.value = Number(ms))}
    />
  );
  return (
    <Card id="usage" title="Usage and availability" class="usage" beside={period}>
      <Problem text={problem.value} />
      {history !== undefined && <Graphs history={history} />}
    </Card>
  );
}

function Graphs({ history }: { readonly history: UsageHistory }) {
  const bars = availabilityPeriods(history, 96);
  const rows = usageRows(history, size);
  return (
    <>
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
              width="0.8"
              height="2"
              data-state={state}
            >
              <title>{`${timeOf(startMs)}: up for ${formatSpan(up)}, down for ${formatSpan(down)}`}</title>
            </rect>
          ))}
        </svg>
        <small class="muted">From {timeOf(Date.parse(history.start))} until now</small>
      </figure>
      {rows.length === 0 && (
        <p class="muted">
          No usage is recorded for this period. Hosts write a record every five minutes.
        </p>
      )}
      <div class="graphs">
        {rows.map((row) => (
          <Graph key={row.label} row={row} history={history} />
        ))}
      </div>
      {history.unread.length > 0 && (
        <p class="muted">The records of {history.unread.join(', ')} could not be read.</p>
      )}
    </>
  );
}

function Graph({
  row,
  history,
}: {
  readonly row: ReturnType<typeof usageRows>[number];
  readonly history: UsageHistory;
}) {
  const { label, mean, peak, highest, average, format } = row;
  const pointed = useSignal(-1);
  const value = mean[pointed.value] ?? null;
  const path = (series: LoadSeries): string =>
    series
      .map((one, x) =>
        one === null ? '' : `M${x} 100v${(-1 - (99 * one) / (highest || 1)).toFixed(1)}h1V100z`,
      )
      .join('');
  return (
    <figure>
      <figcaption>{label}</figcaption>
      <svg
        viewBox={`0 0 ${mean.length} 100`}
        preserveAspectRatio="none"
        height="64"
        aria-hidden="true"
        onPointerMove={({ offsetX, currentTarget }) =>
          (pointed.value = Math.floor((offsetX / currentTarget.clientWidth) * mean.length))
        }
        onPointerLeave={() => (pointed.value = -1)}
      >
        <path d={path(peak)} opacity="0.3" />
        <path d={path(mean)} opacity="0.7" />
      </svg>
      <small class="muted">
        {value === null
          ? `Mean ${format(average)}, peak ${format(highest)}`
          : `${format(value)} at ${timeOf(Date.parse(history.start) + pointed.value * history.stepMs)}`}
      </small>
    </figure>
  );
}

/** The chart of one resource, drawn by uPlot, with a summary as text. */
import { useSignal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { lastOf, type usageRows } from '../../answers/usage.ts';

const height = 150;
/** The format of the time axis, by the smallest distance between its labels. */
const timeLabels = [
  [86_400_000, '{MMM} {D}'],
  [1, '{HH}:{mm}'],
];

export interface ChartMark {
  readonly kind: 'Deployment' | 'Failover';
  readonly atMs: number;
  readonly text: string;
}

interface ChartProps {
  readonly row: ReturnType<typeof usageRows>[number];
  /** The host's capacity for this resource. */
  readonly total: number | undefined;
  readonly rangeMs: [number, number];
  readonly marks: readonly ChartMark[];
}

export function timeOf(ms: number): string {
  return new Date(ms).toLocaleString([], {
    dateStyle: 'medium',
    timeStyle: 'short',
    hourCycle: 'h23',
  });
}

export function Chart(props: ChartProps) {
  const { label, times, mean, peak, highest, average, format } = props.row;
  const parent = useRef<HTMLDivElement>(null);
  const pointed = useSignal(-1);
  useLayoutEffect(() => {
    const place = parent.current!;
    const options = optionsFor(props, place.clientWidth, (index) => (pointed.value = index));
    const plot = new UPlot(options, [times, [...peak], [...mean]], place);
    const resizing = new ResizeObserver(() => plot.setSize({ width: place.clientWidth, height }));
    const theming = new MutationObserver(() => plot.redraw());
    resizing.observe(place);
    theming.observe(document.documentElement, { attributeFilter: ['data-theme'] });
    return () => {
      resizing.disconnect();
      theming.disconnect();
      plot.destroy();
      pointed.value = -1;
    };
  }, [props.row]);
  const value = mean[pointed.value] ?? null;
  const capacity = props.total ? ` of ${format(props.total)}` : '';
  return (
    <figure>
      <figcaption>{label}</figcaption>
      <div ref={parent} class="chart" aria-hidden="true" />
      <small class="muted">
        {value === null
          ? `Latest ${format(lastOf(mean) ?? 0)}${capacity}, mean ${format(average)}, peak ${format(highest)}`
          : `${format(value)} at ${timeOf(times[pointed.value]!)}`}
      </small>
    </figure>
  );
}

function color(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
}

function optionsFor(
  props: ChartProps,
  width: number,
  onPoint: (index: number) => void,
): UPlot.Options {
  const { name, highest, format } = props.row;
  const grid = { stroke: () => color('line'), width: 1 };
  const axis = { stroke: () => color('muted'), grid, ticks: { show: false } };
  // Powers of two are round numbers of bytes.
  const incrs = Array.from({ length: 50 }, (_, power) => 2 ** power);
  const [steps, topMin] = name === 'cores' ? [{}, 0.04] : [{ incrs }, 4];
  // By default, uPlot ignores the pointer while it is over a mark.
  const bind: UPlot.Cursor.Bind = { mousemove: (_plot, _target, handler) => handler };
  return {
    width,
    height,
    ms: 1,
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { show: false }, bind },
    scales: { x: { range: props.rangeMs }, y: { range: [0, Math.max(topMin, 1.1 * highest)] } },
    axes: [
      { ...axis, size: 28, space: 56, values: timeLabels },
      { ...axis, ...steps, size: 76, space: 22, values: (_, ticks) => ticks.map(format) },
    ],
    series: [
      {},
      { fill: () => `${color('accent')}30`, width: 0, points: { show: false } },
      { stroke: () => color('accent'), width: 1.5, points: { show: true, size: 2 } },
    ],
    hooks: {
      setCursor: [({ cursor }) => onPoint(cursor.idx ?? -1)],
      ready: [({ over }) => over.append(...props.marks.map((mark) => markLine(mark, props)))],
    },
  };
}

function markLine({ kind, atMs, text }: ChartMark, { rangeMs: [from, to] }: ChartProps): Element {
  const line = document.createElement('i');
  line.dataset['mark'] = kind;
  line.title = `${kind} at ${timeOf(atMs)}: ${text}`;
  line.style.left = `${Math.min(100, (100 * (atMs - from)) / (to - from))}%`;
  return line;
}

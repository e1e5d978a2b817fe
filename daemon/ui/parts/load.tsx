/** Shows resource usage over the last hour as sparklines, each with its current value. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { ApiError, call } from '../data/api.ts';
import { isPageActive } from '../data/visibility.ts';

const refreshMs = 30_000;
const [width, height] = [120, 24];

export interface LoadLine {
  /** The name of the resource, such as 'CPU'. */
  readonly word: string;
  /** The formatted current value, such as '91%'. */
  readonly now: string;
  /** The samples as fractions of the maximum, oldest first. Null means that no sample was taken. */
  readonly shares: readonly (number | null)[];
}

interface LoadProps {
  /** The API operation, as '<group>/<command>'. `params` is a JSON string so that it can be compared between renders. */
  readonly ask: string;
  readonly params: string;
  readonly linesOf: (answer: unknown) => readonly LoadLine[];
}

export function Load({ ask, params, linesOf }: LoadProps) {
  const lines = useSignal<readonly LoadLine[]>([]);
  const isSeen = isPageActive.value;
  useEffect(() => {
    if (!isSeen) return;
    let ending = new AbortController();
    const refresh = async (): Promise<void> => {
      // Cancel the previous request, so that requests to an unresponsive host do not pile up.
      ending.abort();
      ending = new AbortController();
      const { signal } = ending;
      try {
        lines.value = linesOf(await call(ask, JSON.parse(params) as object, { signal }));
      } catch (error) {
        // Ignore API errors. The view works without usage data, and older hosts do not provide it.
        if (!signal.aborted && !(error instanceof ApiError)) throw error;
      }
    };
    void refresh();
    const timer = setInterval(() => void refresh(), refreshMs);
    return () => {
      clearInterval(timer);
      ending.abort();
    };
  }, [ask, params, isSeen]);
  if (lines.value.length === 0) return null;
  return (
    <dl class="load">
      {lines.value.map((line) => (
        <div key={line.word}>
          <dt>{line.word}</dt>
          <dd>
            <Sparkline shares={line.shares} /> {line.now}
          </dd>
        </div>
      ))}
    </dl>
  );
}

function Sparkline({ shares }: Pick<LoadLine, 'shares'>) {
  const step = width / Math.max(1, shares.length - 1);
  const point = (share: number, i: number): string =>
    `${(i * step).toFixed(1)} ${(height - 1 - Math.min(1, share) * (height - 2)).toFixed(1)}`;
  const path = shares
    .map((share, i) => {
      if (share === null) return '';
      return `${i === 0 || shares[i - 1] === null ? 'M' : 'L'}${point(share, i)}`;
    })
    .join('');
  return (
    <svg viewBox={`0 0 ${width} ${height}`} width={width} height={height} aria-hidden="true">
      <path d={`M0 ${height - 0.5}H${width}`} />
      <path d={path} class="value" />
    </svg>
  );
}

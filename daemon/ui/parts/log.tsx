/**
 * The log viewer for a service or instance. It follows new output until the user scrolls up, loads older lines on
 * demand, and warns when the stream is interrupted.
 */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import { ActivityPanel } from '../activity/activity-panel.tsx';
import { LogBar } from '../log/bar.tsx';
import type { LogViewState } from '../log/view-state.ts';
import { LogLines } from '../log/lines.tsx';
import type { LogRow } from '../log/rows.ts';
import type { LogChoice } from '../log/source.ts';
import { LogState } from '../log/state.tsx';
import { useFeed } from '../log/use-feed.ts';

interface LogProps {
  readonly choice: LogChoice;
  /** The names of all instances of the service. */
  readonly instances: readonly string[];
  /** The exact timestamp of the line that the URL links to, or null. */
  readonly at: string | null;
  readonly onChoose: (choice: LogChoice) => void;
  /** Additional buttons for the toolbar. */
  readonly children?: ComponentChildren;
}

export function Log({ choice, instances, at, onChoose, children }: LogProps) {
  const feed = useFeed(choice, instances.length, at);
  const find = useSignal('');
  const current = useSignal<LogRow | null>(null);
  const active = useSignal<LogRow | null>(null);
  const then = useSignal<string | null>(null);
  const isMany = choice.instance === null && instances.length > 1;
  const look: LogViewState = {
    service: choice.service,
    instance: choice.instance,
    isMany,
    active,
    at,
    find: find.value,
    current,
    onThen: useMemo(() => (moment) => (then.value = moment), []),
  };
  return (
    <div class="log-view">
      <LogBar
        choice={choice}
        instances={instances}
        feed={feed}
        find={find}
        current={current}
        onChoose={onChoose}
      >
        {children}
      </LogBar>
      <LogState feed={feed} />
      <div class={then.value === null ? 'log-parts' : 'log-parts two'}>
        <LogLines feed={feed} look={look} />
        {then.value !== null && (
          <ActivityPanel at={then.value} onClose={() => (then.value = null)} />
        )}
      </div>
    </div>
  );
}

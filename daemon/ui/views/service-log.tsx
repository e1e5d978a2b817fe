/**
 * The log of a service, with a button that opens a shell. It follows new output until the user scrolls up, and loads
 * older lines on demand. The selected instance, container run and line are stored in the URL.
 */
import squareTerminal from 'icon:square-terminal';
import { useSignal } from '@preact/signals';
import { ActivityPanel } from '../activity/activity-panel.tsx';
import { store } from '../data/store.ts';
import { LogBar } from '../log/bar.tsx';
import type { LogViewState } from '../log/block.tsx';
import { LogLines, LogState } from '../log/lines.tsx';
import type { LogChoice } from '../log/source.ts';
import { useFeed } from '../log/use-feed.ts';
import { Icon } from '../parts/icon.tsx';
import { OperatorButton } from '../parts/buttons.tsx';
import { Shell } from '../parts/shell.tsx';
import { route, setQuery, validTime } from '../route.ts';
import { useLinkTarget } from '../parts/links.tsx';

/** The URL parameters of a log view, set to null. Used to reset them when another log is opened. */
export const logNames = { instance: null, try: null, at: null } as const;

export function ServiceLog({ service }: { readonly service: string }) {
  const { query } = route.value;
  const attempt = /^\d{1,3}$/.test(query.get('try') ?? '') ? Number(query.get('try')) : null;
  const instance = query.get('instance') || null;
  const choice: LogChoice = { service, instance, attempt };
  const instances = (store.services.row(service)?.marks ?? []).map(({ slot }) => slot);
  const at = validTime(query.get('at'));
  const activityAt = useSignal<string | null>(null);
  const isShellOpen = useSignal(false);
  const look: LogViewState = {
    ...choice,
    instances,
    at,
    activityAt,
    feed: useFeed(choice, instances.length, at),
    isMany: instance === null && instances.length > 1,
    find: useSignal(''),
    current: useSignal(null),
    active: useSignal(null),
  };
  const moment = activityAt.value;
  return (
    <>
      <div class="log-view">
        <LogBar look={look} onChoose={choose}>
          <OperatorButton disabled={isShellOpen.value} onClick={() => (isShellOpen.value = true)}>
            <Icon shapes={squareTerminal} />
            Shell
          </OperatorButton>
        </LogBar>
        <LogState feed={look.feed} />
        <div class={moment === null ? 'log-parts' : 'log-parts two'}>
          <LogLines look={look} />
          {moment !== null && (
            <ActivityPanel key={moment} at={moment} onClose={() => (activityAt.value = null)} />
          )}
        </div>
      </div>
      {isShellOpen.value && (
        <Shell
          service={service}
          instances={instances}
          instance={instance}
          onClose={() => (isShellOpen.value = false)}
        />
      )}
    </>
  );
}

function choose({ instance, attempt }: LogChoice): void {
  setQuery({ ...logNames, instance, try: attempt === null ? null : String(attempt) });
}

export function LogSection({ service }: { readonly service: string }) {
  return (
    <section id="log" class="card" {...useLinkTarget('log')} aria-label="Logs">
      <ServiceLog service={service} />
    </section>
  );
}

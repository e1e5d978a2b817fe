/**
 * The log of a service, with a button that opens a shell. The selected instance, container run and line are stored in
 * the URL.
 */
import squareTerminal from 'icon:square-terminal';
import { useSignal } from '@preact/signals';
import { store } from '../data/store.ts';
import type { LogChoice } from '../log/source.ts';
import { Icon } from '../parts/icon.tsx';
import { Log } from '../parts/log.tsx';
import { OperatorButton } from '../parts/operator-button.tsx';
import { Shell } from '../parts/shell.tsx';
import { route, setQuery } from '../route.ts';

/** The URL parameters of a log view, set to null. Used to reset them when another log is opened. */
export const logNames = { instance: null, try: null, at: null } as const;

interface ServiceLogProps {
  readonly service: string;
  /** The initially selected instance. An instance in the URL takes precedence. */
  readonly instance?: string;
}

export function ServiceLog({ service, instance }: ServiceLogProps) {
  const { query } = route.value;
  const attempt = /^\d{1,3}$/.test(query.get('try') ?? '') ? Number(query.get('try')) : null;
  const choice: LogChoice = {
    service,
    instance: query.get('instance') || (instance ?? null),
    attempt,
  };
  const instances = (store.services.row(service)?.marks ?? []).map(({ slot }) => slot);
  const at = query.get('at');
  const choose = (next: LogChoice): void =>
    setQuery({
      ...logNames,
      instance: next.instance,
      try: next.attempt === null ? null : String(next.attempt),
    });
  const isShellOpen = useSignal(false);
  return (
    <>
      <Log
        choice={choice}
        instances={instances}
        at={at === null || Number.isNaN(Date.parse(at)) ? null : at}
        onChoose={choose}
      >
        <OperatorButton disabled={isShellOpen.value} onClick={() => (isShellOpen.value = true)}>
          <Icon shapes={squareTerminal} />
          Shell
        </OperatorButton>
      </Log>
      {isShellOpen.value && (
        <Shell
          service={service}
          instances={instances}
          instance={choice.instance}
          onClose={() => (isShellOpen.value = false)}
        />
      )}
    </>
  );
}

/** The log of a deployment, which grows until the deployment ends. */
import download from 'icon:download';
import { useSignal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import type { DeploymentRow } from '../../answers/deployment.ts';
import { save } from '../data/bytes.ts';
import { missingPermission } from '../data/permissions.ts';
import { stripAnsi } from '../log/ansi.ts';
import type { LogViewState } from '../log/block.tsx';
import { deploymentSource } from '../log/deployment-source.ts';
import { LogFeed } from '../log/feed.ts';
import { FindBar } from '../log/find-bar.tsx';
import { isWrapped, LogLines } from '../log/lines.tsx';
import { inBrowser } from '../log/use-feed.ts';
import { Button } from '../parts/buttons.tsx';
import { Switch } from '../parts/forms.tsx';
import { Icon } from '../parts/icon.tsx';
import { Problem } from '../parts/status.tsx';

interface LogProps {
  readonly row: DeploymentRow;
  /** Shows a few lines, without the toolbar. */
  readonly isCompact?: true;
}

export function DeploymentLog(props: LogProps) {
  const { number, at } = props.row;
  if (missingPermission('operator') !== undefined)
    return <p class="muted">Reading the log requires the operator permission.</p>;
  // A confirmed deployment keeps its number, and begins a new log.
  return <Log key={`${number} ${at}`} {...props} />;
}

function Log({ row: { project, number, state }, isCompact }: LogProps) {
  const source = useMemo(() => deploymentSource(project, number), []);
  const feed = useMemo(() => new LogFeed({ ...inBrowser, source }, null), []);
  useEffect(() => {
    void feed.start();
    return () => feed.stop();
  }, []);
  useEffect(() => void feed.retry(), [state]);
  const look: LogViewState = {
    feed,
    service: `deployment ${number}`,
    instance: null,
    attempt: null,
    instances: [],
    isMany: false,
    isPlain: true,
    at: null,
    activityAt: useSignal(null),
    find: useSignal(''),
    current: useSignal(null),
    active: useSignal(null),
  };
  const saveLog = (): void =>
    save(
      `${project}-${number}.log`,
      new Blob(source.rows.map(({ text }) => `${stripAnsi(text)}\n`)),
    );
  return (
    <div class={isCompact ? 'log-view compact' : 'log-view'}>
      {!isCompact && (
        <div class="log-bar">
          <FindBar {...look} />
          <Switch word="Wrap" isOn={isWrapped} />
          <Button onClick={saveLog}>
            <Icon shapes={download} />
            Download
          </Button>
        </div>
      )}
      <Problem text={feed.problem.value} />
      <LogLines look={look} />
    </div>
  );
}

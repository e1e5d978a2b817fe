/** One deployment: its state, its progress, why it has failed or is held, and its buttons. */
import type { ComponentChildren } from 'preact';
import { isInProgress, type DeploymentRow, withoutOutput } from '../../answers/deployment.ts';
import { cluster } from '../data/store.ts';
import { usePolled, type Loaded } from '../data/requests.ts';
import { sentence } from '../parts/format.ts';
import { Paragraph, Problem, StatusIcon, Warnings } from '../parts/status.tsx';
import { DeploymentBadge, DeploymentFacts, deploymentUrl, titleOf } from './deployment-parts.tsx';

export function useDeployments(
  project: string,
  isKnown: boolean,
): Loaded<readonly DeploymentRow[]> {
  return usePolled(
    'project/deployments',
    isKnown ? { project } : null,
    2_000,
    cluster()?.newestEdit ?? '',
  );
}

interface CardProps {
  readonly label: string;
  readonly row: DeploymentRow;
  readonly rows: readonly DeploymentRow[];
  readonly buttons: ComponentChildren;
  readonly children?: ComponentChildren;
}

export function DeploymentCard({ label, row, rows, buttons, children }: CardProps) {
  const current = rows.find(({ isCurrent }) => isCurrent);
  const isWaiting = ['failed', 'rolled-back', 'held'].includes(row.state) && row === rows[0];
  return (
    <section class="card deployment" aria-label={label}>
      <div class="over-list">
        <div class="subject">
          <h2 class="eyebrow">{label}</h2>
          <p class="headline">
            <b>{titleOf(row)}</b> <DeploymentBadge state={row.state} />
          </p>
          <DeploymentFacts {...row} />
        </div>
        <div class="buttons">{buttons}</div>
      </div>
      {isInProgress(row) && <Steps {...row} />}
      {row.error !== null && <Problem text={withoutOutput(row.error)} />}
      {row.state === 'held' && (
        <Paragraph text="This deployment waits for you, because it changes data:" />
      )}
      {(row.state === 'held' || isInProgress(row)) && (
        <Warnings texts={row.dataChanges.map(sentence)} hasCode />
      )}
      {isWaiting && current !== undefined && current !== row && (
        <p class="muted">
          The project stays on{' '}
          <a href={deploymentUrl(row.project, current.number)}>deployment {current.number}</a>:{' '}
          {titleOf(current)}
        </p>
      )}
      {children}
    </section>
  );
}

function Steps({ state, trigger }: DeploymentRow) {
  const steps =
    trigger === 'git' ? ['Fetch', 'Build', 'Roll out', 'Ready'] : ['Prepare', 'Roll out', 'Ready'];
  const now =
    state === 'rolling-out' ? steps.length - 2 : state === 'building' ? steps.length - 3 : 0;
  return (
    <ol class="stages" aria-label="Progress">
      {steps.map((step, i) => (
        <li key={step} class={i < now ? 'done' : ''} aria-current={i === now ? 'step' : undefined}>
          {i <= now && (
            <StatusIcon tone={i < now ? 'ok' : 'busy'} word={i < now ? 'Done' : 'In progress'} />
          )}
          {step}
        </li>
      ))}
    </ol>
  );
}

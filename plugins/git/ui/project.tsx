/** Shows a project's repository below its deployment, with what keeps it from deploying and the button that deploys. */
import gitBranch from 'icon:git-branch';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionButton } from '../../../daemon/ui/parts/buttons.tsx';
import { duration, sentence } from '../../../daemon/ui/parts/format.ts';
import { Icon } from '../../../daemon/ui/parts/icon.tsx';
import { MessageText, Problem, Warning } from '../../../daemon/ui/parts/status.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { cancelAction, deployAction, otherActions, webhookAction } from './actions.ts';
import { GitMenu } from './page.tsx';

export default function Repository({ project }: ProjectProps) {
  const { data, problem } = usePolled('git/ls', {}, 2_000);
  const row = data?.find((one) => one.project === project);
  if (row === undefined) return <Problem text={problem} />;
  const { state, isHeld, url, branch, deployKey } = row;
  const deploy = deployAction(row);
  // The deployment itself says why it has failed or is held.
  const obstacle = state !== 'failed' && state !== 'deploying' && !isHeld && row.problem;
  return (
    <>
      {obstacle && (
        <Warning>
          <MessageText text={sentence(obstacle.text)} />
        </Warning>
      )}
      {state === 'stalled' && deployKey && (
        <pre class="line" tabIndex={0}>
          {deployKey}
        </pre>
      )}
      {state === 'waiting' && (
        <p class="muted" role="status">
          Waiting for the repository…
        </p>
      )}
      <div class="origin">
        <Icon shapes={gitBranch} />
        <span class="clipped">
          <b>{branch}</b> <span class="muted">{url.replace(/^https?:\/\/|\.git$/g, '')}</span>
        </span>
        {state === 'deploying' && <ActionButton of={cancelAction(row)}>Cancel build…</ActionButton>}
        <ActionButton class={isHeld || state === 'deploying' ? '' : 'main'} of={deploy}>
          {deploy.word}…
        </ActionButton>
        <GitMenu row={row} actions={otherActions(row)} />
      </div>
      {row.hasWebhook === false && state !== 'paused' && (
        <p class="muted">
          New commits are found within {duration(row.intervalMs ?? 0)}.{' '}
          <ActionButton class="link" of={webhookAction(row)}>
            Create a webhook…
          </ActionButton>
        </p>
      )}
    </>
  );
}

/** The actions of a project that is deployed from Git. */
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { showOnce } from '../../../daemon/ui/parts/forms.tsx';
import { rehearseOption } from '../../../daemon/ui/projects/deployment-actions.tsx';
import { webhookAdvice, type GitRow, type Webhook } from '../answers.ts';

/** Returns the action that deploys the branch's latest commit. Its dry run shows which changes outside Git it undoes. */
export function deployAction({ project, state, branch, commit, isHeld }: GitRow): Action {
  const isPaused = state === 'paused' && !isHeld;
  const word = isPaused
    ? 'Resume'
    : (state === 'failed' && commit === null) || state === 'stalled'
      ? 'Retry'
      : 'Deploy now';
  const undone =
    isPaused || state === 'drifted'
      ? ' It undoes the differences below, if there are any. Secrets keep their current values.'
      : '';
  const action = {
    word,
    title: `${word}: ${project}`,
    about: [
      `Builds and deploys the latest commit of ${branch}.${undone}`,
      ...(commit === null
        ? []
        : ['If the commit would change data, it waits for your confirmation.']),
    ],
    ...(commit !== null && { options: { rehearse: rehearseOption } }),
    done: `Requested a deployment of ${project}`,
  };
  return isPaused
    ? { ...action, call: 'git/resume', params: { project, noWait: true } }
    : {
        ...action,
        call: 'git/sync',
        params: { project, noWait: true, overwrite: state === 'drifted' },
      };
}

function showWebhook({ url, secret }: Webhook): void {
  showOnce(
    'Webhook',
    `${webhookAdvice} Add a webhook for push events with this secret.`,
    `URL:    ${url}\nSecret: ${secret}`,
  );
}

function texts(project: string, word: string, done: string, about: string) {
  const title = `${word}: ${project}`;
  return {
    params: { project },
    hasNoPlan: true,
    title,
    word,
    done: `${done} ${project}`,
    about: [about],
  } as const;
}

export function cancelAction({ project }: GitRow): Action {
  const about =
    'Ends the build, and deploys no new commits until you resume. A rollout that has begun continues.';
  return { ...texts(project, 'End build and pause', 'Paused', about), call: 'git/pause' };
}

export function webhookAction({ project }: GitRow): Action {
  const about = 'With a webhook, a push is deployed at once. Any previous secret stops working.';
  const words = texts(project, 'Create webhook', 'Created a webhook for', about);
  return { ...words, call: 'git/webhook', onDone: showWebhook };
}

export function otherActions(row: GitRow): readonly Action[] {
  const { project, state, isHeld } = row;
  const pause = texts(project, 'Pause', 'Paused', 'New commits are not deployed until you resume.');
  const remove = texts(
    project,
    'Remove repository',
    'Removed the repository of',
    'A running build ends. Services and data stay.',
  );
  return [
    ...(state === 'paused' && !isHeld ? [] : [{ ...pause, call: 'git/pause' } as const]),
    webhookAction(row),
    { ...remove, call: 'git/rm' },
  ];
}

/** The Git view: each project's repository, commit and problem, and a form that adds one. */
import { useSignal } from '@preact/signals';
import { shortCommit, webhookAdvice, type GitRow, type Webhook } from '../answers.ts';
import { AdminButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Field, showOnce, RequestForm } from '../../../daemon/ui/parts/forms.tsx';
import { Menu } from '../../../daemon/ui/parts/menu.tsx';
import { actionNotice, type Action } from '../../../daemon/ui/actions/action.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { missingPermission } from '../../../daemon/ui/data/permissions.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { at } from '../../../daemon/ui/route.ts';
import { Age } from '../../../daemon/ui/parts/age.tsx';
import { Badge, Reason } from '../../../daemon/ui/parts/status.tsx';
import { PageOrCard, Table } from '../../../daemon/ui/parts/page.tsx';

const badges = {
  waiting: { tone: 'idle', label: 'Waiting' },
  deploying: { tone: 'idle', label: 'Deploying' },
  deployed: { tone: 'ok', label: 'Deployed' },
  stopped: { tone: 'idle', label: 'Stopped' },
  failed: { tone: 'bad', label: 'Failed' },
  stalled: { tone: 'warn', label: 'Stalled' },
  drifted: { tone: 'warn', label: 'Changed outside Git' },
  paused: { tone: 'warn', label: 'Paused' },
} as const;

export default function Git({ project }: Partial<ProjectProps>) {
  const all = usePolled('git/ls', {}, 2_000);
  const rows = all.data?.filter((row) => row.project === (project ?? row.project));
  const add = !(project && rows?.length) && (
    <AdminButton opens={<AddDialog name={project ?? ''} />} label="Add repository…" />
  );
  return (
    <PageOrCard title="Git" project={project} of={all} buttons={add}>
      <Table
        label="Repositories"
        rows={rows}
        by="project"
        empty="Add a repository with a Compose file, and every push deploys it."
      >
        {repositoryCells}
      </Table>
    </PageOrCard>
  );
}

function showWebhook({ url, secret }: Webhook): void {
  showOnce(
    'Webhook',
    `${webhookAdvice} Add a webhook for push events with this secret.`,
    `URL:    ${url}\nSecret: ${secret}`,
  );
}

function actionsOf({ project, state, branch, isHeld, problem }: GitRow): Action[] {
  const common = { params: { project }, hasNoPlan: true } as const;
  const texts = (word: string, done: string, about: string) => ({
    ...common,
    title: `${word}: ${project}`,
    word,
    done: `${done} ${project}`,
    about: [about],
  });
  const overwrite = state === 'drifted';
  const latest = `The latest commit of ${branch} replaces the running version${overwrite ? ', including the changes outside Git' : ''}.`;
  const resume = texts('Resume', 'Resumed', latest);
  const sync = texts('Deploy now', 'Requested a deployment of', latest);
  const pause = texts('Pause', 'Paused', 'New commits are not deployed until you resume.');
  const webhook = texts('Create webhook', 'Created a webhook for', 'Any previous secret ends.');
  const remove = texts('Remove', 'Removed the repository of', 'Services and data stay.');
  const setup: Action[] = [
    { ...webhook, call: 'git/webhook', onDone: showWebhook },
    { ...remove, call: 'git/rm' },
  ];
  if (isHeld && problem) {
    const confirm = texts('Confirm', 'Confirmed the deployment of', problem.text);
    return [
      { ...confirm, call: 'project/confirm-deployment', params: { project, noWait: true } },
      ...setup,
    ];
  }
  if (state === 'paused')
    return [{ ...resume, call: 'git/resume', params: { project, noWait: true } }, ...setup];
  return [
    { ...sync, call: 'git/sync', params: { project, noWait: true, overwrite } },
    { ...pause, call: 'git/pause' },
    ...setup,
  ];
}

export function repositoryCells(row: GitRow) {
  const { project, state, problem, deployKey } = row;
  const entries = actionsOf(row).map((one) => ({
    word: `${one.word}…`,
    not: missingPermission(['git/rm', 'git/webhook'].includes(one.call) ? 'admin' : 'operator'),
    act: one,
  }));
  return {
    Project: <a href={at(['projects', project])}>{project}</a>,
    Status: <Badge {...badges[state]} />,
    Commit: <code>{shortCommit(row.commit ?? '')}</code>,
    Repository: (
      <>
        {row.url} ({row.branch}){problem && <Reason {...problem} />}
        {row.warnings.map((text) => (
          <Reason key={text} text={text} />
        ))}
        {state === 'stalled' && deployKey && <Reason text={`Deploy key: \`${deployKey}\``} />}
      </>
    ),
    'Last attempt': row.attemptedAt && <Age of={row.attemptedAt} />,
    Actions: <Menu label={`Actions for ${project}`} entries={entries} />,
  };
}

function AddDialog({ name }: { readonly name: string }) {
  const [project, url, credentials, role] = [
    useSignal(name),
    useSignal(''),
    useSignal(''),
    useSignal(''),
  ];
  const [branch, path] = [useSignal('main'), useSignal('.')];
  const add = async (): Promise<void> => {
    const { needsKey } = await callApi('git/add', {
      project: project.value.trim(),
      url: url.value,
      branch: branch.value.trim(),
      paths: [path.value.trim()],
      ...(role.value !== '' && { role: role.value.trim() }),
      ...(credentials.value !== '' && { credentials: credentials.value }),
      noWait: true,
    });
    actionNotice.value = {
      text: needsKey
        ? 'Add the deploy key below to the repository'
        : `Requested a deployment of ${project.value}`,
      hash: null,
    };
  };
  return (
    <RequestForm title="Add repository" word="Add and deploy" onSubmit={add}>
      <Field label="Project" text={project} placeholder="shop" />
      <Field label="Clone URL" text={url} hint="For an SSH URL, Trellis generates a deploy key" />
      <Field label="Branch" text={branch} />
      <Field label="Compose file or its directory" text={path} />
      <Field
        label="Credentials"
        text={credentials}
        isPassword
        hint="USER:TOKEN, for a private HTTPS URL"
      />
      <Field label="Role" text={role} hint="Only needed if there are several" />
    </RequestForm>
  );
}

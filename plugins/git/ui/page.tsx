/** The Git view: each project's repository, commit and problem, and a form that adds one. */
import { useSignal } from '@preact/signals';
import {
  AdminButton,
  confirmAction,
  Dialog,
  Field,
  FormDialog,
  Menu,
  notice,
  type Action,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import { call, missingPermission, usePolled, useRequest } from '../../../daemon/sdk/ui-data.ts';
import {
  Age,
  Badge,
  DataTable,
  Empty,
  PageHead,
  Problem,
  Reason,
  Row,
} from '../../../daemon/sdk/ui-parts.ts';
import { shortCommit, type GitRow, type Webhook } from '../answers.ts';

const columns = ['Project', 'Status', 'Commit', 'Repository', 'Last attempt', 'Actions'];
const badges = {
  waiting: { tone: 'idle', label: 'Waiting' },
  deploying: { tone: 'idle', label: 'Deploying' },
  deployed: { tone: 'ok', label: 'Deployed' },
  failed: { tone: 'bad', label: 'Failed' },
  stalled: { tone: 'warn', label: 'Stalled' },
  drifted: { tone: 'warn', label: 'Changed outside Git' },
  paused: { tone: 'warn', label: 'Paused' },
} as const;

export default function Git() {
  const isAdding = useSignal(false);
  const webhook = useSignal<Webhook | null>(null);
  const all = usePolled('git/ls', {}, 2_000, notice.value?.text ?? '');
  return (
    <>
      <PageHead title="Git" of={all}>
        <AdminButton onClick={() => (isAdding.value = true)} label="Add repository…" />
      </PageHead>
      {all.data?.length === 0 && (
        <Empty title="No repositories yet">
          Add a repository with a Compose file, and every push deploys it.
        </Empty>
      )}
      {Boolean(all.data?.length) && (
        <DataTable label="Repositories" columns={columns}>
          {all.data?.map((row) => (
            <Repository key={row.project} row={row} onWebhook={(one) => (webhook.value = one)} />
          ))}
        </DataTable>
      )}
      {isAdding.value && <AddDialog onClose={() => (isAdding.value = false)} />}
      {webhook.value && (
        <Dialog title="Webhook" onClose={() => (webhook.value = null)}>
          <p>Add a webhook for push events to the repository. The secret is shown only once.</p>
          <pre
            class="line"
            tabIndex={0}
          >{`URL:    ${webhook.value.url}\nSecret: ${webhook.value.secret}`}</pre>
        </Dialog>
      )}
    </>
  );
}

interface RepositoryProps {
  readonly row: GitRow;
  readonly onWebhook: (webhook: Webhook) => void;
}

function actionsOf({ row: { project, state, branch }, onWebhook }: RepositoryProps): Action[] {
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
    { ...webhook, call: 'git/webhook', onDone: onWebhook },
    { ...remove, call: 'git/rm' },
  ];
  if (state === 'paused')
    return [{ ...resume, call: 'git/resume', params: { project, noWait: true } }, ...setup];
  return [
    { ...sync, call: 'git/sync', params: { project, noWait: true, overwrite } },
    { ...pause, call: 'git/pause' },
    ...setup,
  ];
}

function Repository({ row, onWebhook }: RepositoryProps) {
  const { project, state, problem, deployKey } = row;
  const entries = actionsOf({ row, onWebhook }).map((one) => ({
    word: `${one.word}…`,
    not: missingPermission(['git/rm', 'git/webhook'].includes(one.call) ? 'admin' : 'operator'),
    act: () => confirmAction(one),
  }));
  return (
    <Row
      cells={[
        project,
        <Badge {...badges[state]} />,
        <code>{shortCommit(row.commit ?? '')}</code>,
        <>
          {row.url} ({row.branch}){problem && <Reason {...problem} />}
          {row.warnings.map((text) => (
            <Reason key={text} text={text} />
          ))}
          {state === 'stalled' && deployKey && <Reason text={`Deploy key: \`${deployKey}\``} />}
        </>,
        row.attemptedAt && <Age of={row.attemptedAt} />,
        <Menu label={`Actions for ${project}`} entries={entries} />,
      ]}
    />
  );
}

function AddDialog({ onClose }: Closable) {
  const [project, url, credentials, role] = [
    useSignal(''),
    useSignal(''),
    useSignal(''),
    useSignal(''),
  ];
  const [branch, path] = [useSignal('main'), useSignal('.')];
  const { problem, isBusy, attempt } = useRequest();
  const add = async (): Promise<void> => {
    const { needsKey } = await call('git/add', {
      project: project.value.trim(),
      url: url.value,
      branch: branch.value.trim(),
      paths: [path.value.trim()],
      ...(role.value !== '' && { role: role.value.trim() }),
      ...(credentials.value !== '' && { credentials: credentials.value }),
      noWait: true,
    });
    notice.value = {
      text: needsKey
        ? 'Add the deploy key below to the repository'
        : `Requested a deployment of ${project.value}`,
      hash: null,
    };
    onClose();
  };
  return (
    <FormDialog
      title="Add repository"
      onClose={onClose}
      word={isBusy.value ? 'Connecting…' : 'Add and deploy'}
      disabled={isBusy.value}
      onSubmit={() => attempt(add)}
    >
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
      <Problem text={problem.value} />
    </FormDialog>
  );
}

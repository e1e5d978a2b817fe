/** The Git view: each project's repository, commit and problem. */
import { useSignal } from '@preact/signals';
import type { GitRow } from '../answers.ts';
import { AdminButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Field, optionalText, RequestForm } from '../../../daemon/ui/parts/forms.tsx';
import { Menu } from '../../../daemon/ui/parts/menu.tsx';
import { actionNotice, type Action } from '../../../daemon/ui/actions/action.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { hasPermission, missingPermission } from '../../../daemon/ui/data/permissions.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { at } from '../../../daemon/ui/route.ts';
import { Age } from '../../../daemon/ui/parts/age.tsx';
import { Badge, Reason } from '../../../daemon/ui/parts/status.tsx';
import { PageOrCard, Table } from '../../../daemon/ui/parts/page.tsx';
import { deployAction, otherActions } from './actions.ts';
import { ButtonLink } from '../../../daemon/ui/parts/links.tsx';
import { Commit } from '../../../daemon/ui/projects/deployment-parts.tsx';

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
  const add =
    project === undefined ? (
      hasPermission('admin') && (
        <ButtonLink href={at(['services', 'new'], { by: 'git' })}>New project from Git</ButtonLink>
      )
    ) : (
      <AdminButton
        opens={<RepositoryDialog project={project} row={rows?.[0]} />}
        label={rows?.length ? 'Change repository…' : 'Add repository…'}
      />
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

export function GitMenu({
  row,
  actions,
}: {
  readonly row: GitRow;
  readonly actions: readonly Action[];
}) {
  const entries = actions.map((one) => ({
    word: `${one.word}…`,
    not: missingPermission(['git/rm', 'git/webhook'].includes(one.call) ? 'admin' : 'operator'),
    act: one,
  }));
  return <Menu label={`Repository of ${row.project}`} entries={entries} />;
}

function repositoryCells(row: GitRow) {
  const { project, state, problem, deployKey, isHeld } = row;
  return {
    Project: <a href={at(['projects', project])}>{project}</a>,
    Status: isHeld ? <Badge tone="warn" label="Held" /> : <Badge {...badges[state]} />,
    Commit: <Commit of={row.commit} />,
    Details: (
      <>
        {row.url} ({row.branch}){problem && <Reason {...problem} />}
        {state === 'stalled' && deployKey && <Reason text={`Deploy key: \`${deployKey}\``} />}
      </>
    ),
    'Last attempt': row.attemptedAt && <Age of={row.attemptedAt} />,
    Actions: <GitMenu row={row} actions={[deployAction(row), ...otherActions(row)]} />,
  };
}

/** Changes the repository of a project, or gives one to a project that was deployed in another way. */
function RepositoryDialog({ project, row }: ProjectProps & { readonly row: GitRow | undefined }) {
  const [url, branch] = [useSignal(row?.url ?? ''), useSignal(row?.branch ?? 'main')];
  const [path, credentials] = [useSignal(''), useSignal('')];
  const save = async (): Promise<void> => {
    const { needsKey } = await callApi('git/add', {
      project,
      url: url.value,
      branch: branch.value.trim(),
      ...(path.value.trim() !== '' && { paths: [path.value.trim()] }),
      credentials: optionalText(credentials),
      noWait: true,
    });
    const text = needsKey
      ? 'Add the deploy key below to the repository'
      : `Requested a deployment of ${project}`;
    actionNotice.value = { text, hash: null };
  };
  const kept = row === undefined ? '' : 'Unchanged';
  return (
    <RequestForm title={`Repository of ${project}`} word="Save and deploy" onSubmit={save}>
      <Field label="Clone URL" text={url} hint="For an SSH URL, Trellis generates a deploy key" />
      <Field label="Branch" text={branch} />
      <Field label="Compose file or its directory" text={path} placeholder={kept || '.'} />
      <Field
        label="Credentials"
        text={credentials}
        placeholder={kept}
        isPassword
        hint="USER:TOKEN, for a private HTTPS URL"
      />
    </RequestForm>
  );
}

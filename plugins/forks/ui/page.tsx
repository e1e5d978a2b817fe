/** Lists forks, including previews and running rehearsals. */
import { useSignal } from '@preact/signals';
import { actionNotice, type Action } from '../../../daemon/ui/actions/action.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionButton, OperatorButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Field, RequestForm, Switch, optionalText } from '../../../daemon/ui/parts/forms.tsx';
import { PageOrCard, Table } from '../../../daemon/ui/parts/page.tsx';
import { Badge, Reason } from '../../../daemon/ui/parts/status.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import type { ForkRow } from '../answers.ts';

const badges = {
  preparing: <Badge tone="warn" label="Copying data" />,
  starting: <Badge tone="warn" label="Starting" />,
  running: <Badge tone="ok" label="Running" />,
  failed: <Badge tone="bad" label="Failed" />,
  removed: <Badge tone="warn" label="Removed" />,
};

export default function Forks({ project }: Partial<ProjectProps>) {
  const all = usePolled('project/forks', { project }, 2_000);
  const fork = project !== undefined && (
    <OperatorButton opens={<ForkDialog project={project} />}>Fork…</OperatorButton>
  );
  return (
    <PageOrCard title="Forks" project={project} of={all} buttons={fork}>
      <Table
        label="Forks"
        rows={all.data}
        by={['name', 'host']}
        empty="No forks. A fork is an isolated copy of a project, on a copy of its data."
      >
        {forkCells}
      </Table>
    </PageOrCard>
  );
}

export function forkCells(row: ForkRow) {
  const { name, project, purpose, branch, state, reason, services, urls, expiresAt } = row;
  const remove: Action = {
    title: `Remove fork ${name}`,
    call: 'project/fork',
    params: { project, rm: name },
    about: [`Deletes the fork and its data. ${project} is unchanged.`],
    word: 'Remove',
    done: `Removed fork ${name}`,
  };
  return {
    Fork: name,
    Use: branch === null ? purpose : `Preview of ${branch}`,
    State: (
      <>
        {badges[state]} {reason !== null && <Reason text={reason} />}
      </>
    ),
    Host: row.host,
    Data: row.data,
    Services: (
      <>
        {services.join(', ')}
        {urls.map((url) => (
          <div key={url}>
            <a href={url} target="_blank" rel="noreferrer">
              {url}
            </a>
          </div>
        ))}
      </>
    ),
    Expires: expiresAt === null ? '' : new Date(expiresAt).toLocaleString(),
    Actions: purpose === 'manual' && state !== 'removed' && <ActionButton of={remove} />,
  };
}

function ForkDialog({ project }: { readonly project: string }) {
  const [at, fromBackup] = [useSignal(''), useSignal(false)];
  const start = async (): Promise<void> => {
    const data = fromBackup.value ? { backup: 'latest' } : { at: optionalText(at) };
    const { fork, warnings = [] } = await callApi('project/fork', {
      project,
      ...data,
      noWait: true,
    });
    const text = [`Created fork ${fork?.name} with ${fork?.data}`, ...warnings].join('; ');
    actionNotice.value = { text, hash: null };
  };
  return (
    <RequestForm title={`Fork ${project}`} word="Fork" busyWord="Copying…" onSubmit={start}>
      <p>The fork has the data and secrets of {project}, cannot reach it, and expires in a day.</p>
      <Field
        label="Time of its data"
        text={at}
        hint="Such as 10m or 14:02 (UTC), or empty for now"
      />
      <Switch word="Use the latest backup instead" isOn={fromBackup} />
    </RequestForm>
  );
}

/** Shows a project's rehearsals and previews, with their settings, below its deployments. */
import { useSignal } from '@preact/signals';
import { actionNotice, type Action } from '../../../daemon/ui/actions/action.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionButton, AdminButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Field, RequestForm, Switch, splitItems } from '../../../daemon/ui/parts/forms.tsx';
import { Card, Table } from '../../../daemon/ui/parts/page.tsx';
import { Problem } from '../../../daemon/ui/parts/status.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import type { ForkSettingsRow } from '../answers.ts';
import { forkCells } from './page.tsx';

export default function Rehearsals({ project }: ProjectProps) {
  const { data, problem } = usePolled('project/fork-settings', {}, 3_000);
  const row = data?.find((one) => one.project === project);
  const forks = usePolled('project/forks', row ? { project } : null, 2_000);
  if (row === undefined) return <Problem text={problem} />;
  const running = forks.data?.filter(
    ({ purpose }) => purpose === 'preview' || purpose === 'rehearsal',
  );
  return (
    <Card title="Rehearsals and previews" class="about">
      <Table
        label="Uses of forks"
        rows={[rehearsalCells(row), ...(row.hasRepository ? [previewCells(row)] : [])]}
        by={['Use']}
      >
        {(cells) => cells}
      </Table>
      <Problem text={forks.problem} />
      <Table label="Running rehearsals and previews" rows={running} by={['name', 'host']}>
        {forkCells}
      </Table>
    </Card>
  );
}

function rehearsalCells({ project, rehearses }: ForkSettingsRow) {
  const state = rehearses ? 'off' : 'on';
  const toggle: Action = {
    title: `Turn rehearsals of ${project} ${state}`,
    call: 'project/rehearse',
    params: { project, state },
    hasNoPlan: true,
    about: [
      'A rehearsed deployment first runs on a copy of the data, and stops there if it fails.',
    ],
    word: `Turn ${state}`,
    done: `Turned rehearsals ${state}`,
  };
  const Details = (
    <>
      {rehearses
        ? 'Each deployment runs on a copy of the data first'
        : 'Off. A rehearsal tries a deployment on a copy of the data.'}
    </>
  );
  return { Use: 'Rehearsals', Details, Actions: <ActionButton of={toggle} /> };
}

function previewCells(row: ForkSettingsRow) {
  const { branches, withData, source } = row.previews ?? {};
  const data = withData ? "production's data" : `empty data and the variables of ${source}`;
  return {
    Use: 'Previews',
    Details: (
      <>
        {branches === undefined
          ? 'Off. A preview runs a branch under its own name.'
          : `${branches.join(', ')}, with ${data}`}
      </>
    ),
    Actions: <AdminButton opens={<PreviewsDialog {...row} />} label="Branches…" />,
  };
}

function PreviewsDialog({ project, previews }: ForkSettingsRow) {
  const patterns = useSignal(previews?.branches.join(' ') ?? '');
  const withData = useSignal(previews?.withData ?? false);
  const outgoing = useSignal(previews?.allowsOutgoing ?? false);
  const save = async (): Promise<void> => {
    const branches = splitItems(patterns);
    const options = {
      withData: withData.value,
      allowOutgoing: outgoing.value,
      isPublic: previews?.isPublic,
    };
    await callApi('git/previews', {
      project,
      ...(branches.length === 0 ? { off: true } : { branches, ...options }),
    });
    actionNotice.value = { text: `Saved the previews of ${project}`, hash: null };
  };
  return (
    <RequestForm title={`Previews of ${project}`} word="Save" onSubmit={save}>
      <Field label="Branches" text={patterns} hint="Such as feature/*, or empty for no previews" />
      <Switch word="Give production's data and secrets to anyone who can push" isOn={withData} />
      <Switch word="Allow connections to the internet" isOn={outgoing} />
    </RequestForm>
  );
}

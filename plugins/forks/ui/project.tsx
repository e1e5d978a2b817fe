/** Shows a project's forks, and its settings for rehearsals, verified backups and previews. */
import { useSignal } from '@preact/signals';
import { formatDuration, parseDuration } from '../../../crdt/durations.ts';
import { actionNotice, type Action } from '../../../daemon/ui/actions/action.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionButton, AdminButton, OperatorButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Field, RequestForm, Switch, splitItems } from '../../../daemon/ui/parts/forms.tsx';
import { Card, Table } from '../../../daemon/ui/parts/page.tsx';
import { Problem, Reason } from '../../../daemon/ui/parts/status.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import type { ForkSettingsRow, VerificationRow } from '../answers.ts';
import Forks from './page.tsx';

export default function ProjectForks({ project }: ProjectProps) {
  const { data, problem } = usePolled('project/fork-settings', {}, 3_000);
  const row = data?.find((one) => one.project === project);
  if (row === undefined) return <Problem text={problem} />;
  const uses = [
    rehearsalCells(row),
    ...(row.verification === null ? [] : [verificationCells(row.verification)]),
    ...(row.hasRepository ? [previewCells(row)] : []),
  ];
  return (
    <>
      <Card title="Trying on a copy">
        <Table label="Uses of forks" rows={uses} by={['Use']}>
          {(cells) => cells}
        </Table>
      </Card>
      <Forks project={project} />
    </>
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
  const Details = <>{rehearses ? 'Each deployment runs on a fork first' : 'Off'}</>;
  return { Use: 'Rehearsals', Details, Actions: <ActionButton of={toggle} /> };
}

function verificationCells(row: VerificationRow) {
  const { project, everyMs, verifiedAt, error } = row;
  const verify: Action = {
    title: `Verify the latest backup of ${project}`,
    call: 'backup/verify',
    params: { project },
    hasNoPlan: true,
    about: ['Restores the backup into a fork, and waits until its services are healthy.'],
    word: 'Verify now',
    done: `${project} starts on its latest backup`,
  };
  return {
    Use: 'Verified backups',
    Details: (
      <>
        {verifiedAt === null
          ? 'Never verified'
          : `Last verified ${new Date(verifiedAt).toLocaleString()}`}
        {everyMs !== null && `, every ${formatDuration(everyMs)}`}
        {error !== null && <Reason text={`The last attempt failed: ${error}`} />}
      </>
    ),
    Actions: (
      <>
        <ActionButton of={verify} />{' '}
        <OperatorButton opens={<ScheduleDialog {...row} />}>Interval…</OperatorButton>
      </>
    ),
  };
}

function ScheduleDialog({ project, everyMs: now }: VerificationRow) {
  const every = useSignal(now === null ? '7d' : formatDuration(now));
  const save = async (): Promise<void> => {
    const text = every.value.trim();
    const everyMs = parseDuration(text);
    if (text !== '' && everyMs === null)
      throw new Error('The interval must be a duration such as 7d');
    await callApi('backup/verify', {
      project,
      ...(everyMs === null ? { off: true } : { everyMs }),
    });
    actionNotice.value = { text: 'Saved the interval', hash: null };
  };
  return (
    <RequestForm title={`Verify the backups of ${project}`} word="Save" onSubmit={save}>
      <Field label="Interval" text={every} hint="Such as 7d, or empty for never" />
    </RequestForm>
  );
}

function previewCells(row: ForkSettingsRow) {
  const { branches, withData, source } = row.previews ?? {};
  const data = withData ? "production's data" : `empty data and the variables of ${source}`;
  return {
    Use: 'Previews',
    Details: <>{branches === undefined ? 'Off' : `${branches.join(', ')}, with ${data}`}</>,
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

/** Shows a project's verified backups and its forks. */
import { useSignal } from '@preact/signals';
import { formatDuration, parseDuration } from '../../../crdt/durations.ts';
import { actionNotice, type Action } from '../../../daemon/ui/actions/action.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionButton, OperatorButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Field, RequestForm } from '../../../daemon/ui/parts/forms.tsx';
import { Card, Table } from '../../../daemon/ui/parts/page.tsx';
import { Problem, Reason } from '../../../daemon/ui/parts/status.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import type { VerificationRow } from '../answers.ts';
import Forks from './page.tsx';

export default function ProjectForks({ project }: ProjectProps) {
  const { data, problem } = usePolled('project/fork-settings', {}, 3_000);
  const row = data?.find((one) => one.project === project);
  if (row === undefined) return <Problem text={problem} />;
  return (
    <>
      {row.verification && (
        <Card title="Verification">
          <Table label="Verification" rows={[row.verification]}>
            {verificationCells}
          </Table>
        </Card>
      )}
      <Forks project={project} />
    </>
  );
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

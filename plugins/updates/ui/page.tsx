/** The Image updates view. It asks the registries when it is opened and after each action, unless `updates.check` is off. */
import { signal, useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { describeNews, describeSchedule, describeUpdate, type OutdatedRow } from '../answers.ts';
import { ActionButton, AdminButton, Button } from '../../../daemon/ui/parts/buttons.tsx';
import { Field, Switch, RequestForm } from '../../../daemon/ui/parts/forms.tsx';
import { actionNotice, type Action } from '../../../daemon/ui/actions/action.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { servicesIn } from '../../../daemon/ui/projects/summary.tsx';
import { Badge, Reason } from '../../../daemon/ui/parts/status.tsx';
import { PageOrCard, Table } from '../../../daemon/ui/parts/page.tsx';

export default function Updates({ project }: Partial<ProjectProps>) {
  const asked = useMemo(() => signal(false), [project]);
  const isEmpty = project !== undefined && servicesIn(project).length === 0;
  const all = usePolled(
    'image/outdated',
    isEmpty ? null : { project, ifEnabled: !asked.value },
    86_400_000,
  );
  if (isEmpty) return null;
  const check = all.data?.some(({ isSkipped }) => isSkipped) && (
    <Button onClick={() => (asked.value = true)}>Check now</Button>
  );
  return (
    <PageOrCard title="Image updates" project={project} of={all} buttons={check}>
      <Table
        label="Images"
        rows={all.data}
        by={['project', 'image']}
        empty="No service runs an image from a registry."
      >
        {imageCells}
      </Table>
    </PageOrCard>
  );
}

function imageCells(row: OutdatedRow) {
  const { project, image, movedTo, error, window } = row;
  const update: Action = {
    title: `Update the images of ${project}`,
    call: 'image/update',
    params: { project },
    hasNoPlan: true,
    about: [
      'Takes a snapshot, and restarts the services whose tags have new images. If one fails, the previous images run again.',
    ],
    word: 'Update',
    done: `Checked the images of ${project}`,
    onDone: (answer) =>
      (actionNotice.value = { text: describeUpdate(project, answer), hash: null }),
  };
  return {
    Project: project,
    Image: <code>{image}</code>,
    Details: (
      <>
        {describeNews(row) || (error === null && <Badge tone="ok" label="Up to date" />)}
        {error !== null && <Reason text={row.isSkipped ? `Not checked: ${error}` : error} />}
      </>
    ),
    Automatic: window === '' ? 'Any time' : (window ?? 'Off'),
    Actions: (
      <>
        {movedTo !== null && <ActionButton of={update} />}{' '}
        <AdminButton opens={<AutoDialog {...row} />} label="Automatic…" />
      </>
    ),
  };
}

function AutoDialog({ project, window: now }: OutdatedRow) {
  const [isOn, takesSnapshot, window] = [
    useSignal(true),
    useSignal(true),
    useSignal(now ?? '02:00-04:00'),
  ];
  const save = async (): Promise<void> => {
    const params = {
      project,
      off: !isOn.value,
      noSnapshot: !takesSnapshot.value,
      window: window.value.trim() || 'off',
    };
    actionNotice.value = {
      text: describeSchedule(await callApi('image/auto-update', params)),
      hash: null,
    };
  };
  return (
    <RequestForm title={`Automatic updates of ${project}`} word="Save" onSubmit={save}>
      <Switch word="Update automatically" isOn={isOn} />
      <Switch word="Take a snapshot first" isOn={takesSnapshot} />
      <Field
        label="Window"
        text={window}
        hint="Such as Sun 02:00-04:00 Europe/Berlin, or empty for any time"
      />
    </RequestForm>
  );
}

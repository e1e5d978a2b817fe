/** The Image updates view. It asks the registries when it is opened, and after each action. */
import { useSignal } from '@preact/signals';
import {
  ActionButton,
  AdminButton,
  Field,
  FormDialog,
  notice,
  Switch,
  type Action,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import { call, usePolled, useRequest } from '../../../daemon/sdk/ui-data.ts';
import {
  Badge,
  DataTable,
  Empty,
  PageHead,
  Problem,
  Reason,
  Row,
} from '../../../daemon/sdk/ui-parts.ts';
import { describeNews, describeSchedule, describeUpdate, type OutdatedRow } from '../answers.ts';

export default function Updates() {
  const edited = useSignal<OutdatedRow | null>(null);
  const all = usePolled('image/outdated', {}, 86_400_000, notice.value?.text ?? '');
  return (
    <>
      <PageHead title="Image updates" of={all} />
      {all.data?.length === 0 && (
        <Empty title="No images to check">No service runs an image from a registry.</Empty>
      )}
      {Boolean(all.data?.length) && (
        <DataTable label="Images" columns={['Project', 'Image', 'Status', 'Automatic', 'Actions']}>
          {all.data?.map((row) => (
            <Image key={row.project + row.image} row={row} onEdit={() => (edited.value = row)} />
          ))}
        </DataTable>
      )}
      {edited.value && <AutoDialog row={edited.value} onClose={() => (edited.value = null)} />}
    </>
  );
}

function Image({ row, onEdit }: { readonly row: OutdatedRow; readonly onEdit: () => void }) {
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
    onDone: (answer) => (notice.value = { text: describeUpdate(project, answer), hash: null }),
  };
  return (
    <Row
      cells={[
        project,
        <code>{image}</code>,
        <>
          {describeNews(row) || (error === null && <Badge tone="ok" label="Up to date" />)}
          {error !== null && <Reason text={error} />}
        </>,
        window === '' ? 'Any time' : (window ?? 'Off'),
        <>
          {movedTo !== null && <ActionButton of={update} />}{' '}
          <AdminButton onClick={onEdit} label="Automatic…" />
        </>,
      ]}
    />
  );
}

function AutoDialog({
  row: { project, window: now },
  onClose,
}: Closable & { readonly row: OutdatedRow }) {
  const [isOn, takesSnapshot, window] = [
    useSignal(true),
    useSignal(true),
    useSignal(now ?? '02:00-04:00'),
  ];
  const { problem, isBusy, attempt } = useRequest();
  const save = async (): Promise<void> => {
    const params = {
      project,
      off: !isOn.value,
      noSnapshot: !takesSnapshot.value,
      window: window.value.trim() || 'off',
    };
    notice.value = { text: describeSchedule(await call('image/auto-update', params)), hash: null };
    onClose();
  };
  return (
    <FormDialog
      title={`Automatic updates of ${project}`}
      onClose={onClose}
      word="Save"
      disabled={isBusy.value}
      onSubmit={() => attempt(save)}
    >
      <Switch word="Update automatically" isOn={isOn} />
      <Switch word="Take a snapshot first" isOn={takesSnapshot} />
      <Field
        label="Window"
        text={window}
        hint="Such as Sun 02:00-04:00 Europe/Berlin, or empty for any time"
      />
      <Problem text={problem.value} />
    </FormDialog>
  );
}

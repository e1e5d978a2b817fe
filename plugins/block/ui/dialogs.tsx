/** The dialogs that add a pool and grow a volume. */
import { useSignal } from '@preact/signals';
import { Field, ActionForm } from '../../../daemon/ui/parts/forms.tsx';
import { store } from '../../../daemon/ui/data/store.ts';

export function AddPoolDialog({ onClose }: { readonly onClose: () => void }) {
  const fields = {
    host: useSignal(''),
    size: useSignal(''),
    path: useSignal(''),
    disk: useSignal(''),
  };
  const params = Object.fromEntries(
    Object.entries(fields).map(([key, { value }]) => [key, value.trim() || undefined]),
  );
  const action = {
    title: 'Add a pool',
    call: 'pool/add',
    params,
    word: 'Add pool',
    done: 'Added the pool',
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <Field label="Host" text={fields.host} choices={store.hosts.all().map(({ name }) => name)} />
      <Field label="Size" text={fields.size} hint="Such as 100Gi. Optional for a whole disk" />
      <Field label="Directory" text={fields.path} placeholder="/var/lib/trellis-pool" />
      <Field label="Disk" text={fields.disk} hint="An empty disk to format instead, such as sdb" />
    </ActionForm>
  );
}

export function GrowDialog({
  name,
  onClose,
}: {
  readonly name: string;
  readonly onClose: () => void;
}) {
  const size = useSignal('');
  const action = {
    title: `Grow ${name}`,
    call: 'storage/grow',
    params: { name, size: size.value.trim() },
    word: 'Grow',
    done: `Grew ${name}`,
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <Field label="Size" text={size} hint="The new size, or an increase such as +10Gi" />
    </ActionForm>
  );
}

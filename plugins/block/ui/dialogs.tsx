/** The dialogs that add a pool and grow a volume. */
import { useSignal } from '@preact/signals';
import { Field, ActionForm, optional } from '../../../daemon/ui/parts/forms.tsx';
import { store } from '../../../daemon/ui/data/store.ts';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import type { Closable } from '../../../daemon/ui/parts/dialog.tsx';

export function AddPoolDialog({ onClose }: Closable) {
  const [host, size, path, disk] = [useSignal(''), useSignal(''), useSignal(''), useSignal('')];
  const action: Action = {
    title: 'Add a pool',
    call: 'pool/add',
    params: {
      host: host.value.trim(),
      size: optional(size),
      path: optional(path),
      disk: optional(disk),
    },
    word: 'Add pool',
    done: 'Added the pool',
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <Field label="Host" text={host} choices={store.hosts.all().map(({ name }) => name)} />
      <Field label="Size" text={size} hint="Such as 100Gi. Optional for a whole disk" />
      <Field label="Directory" text={path} placeholder="/var/lib/trellis-pool" />
      <Field label="Disk" text={disk} hint="An empty disk to format instead, such as sdb" />
    </ActionForm>
  );
}

export function GrowDialog({ name, onClose }: Closable & { readonly name: string }) {
  const size = useSignal('');
  const action: Action = {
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

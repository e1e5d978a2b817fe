/** The forms of the Network view. */
import { useSignal } from '@preact/signals';
import { Field, ActionForm } from '../../../daemon/ui/parts/forms.tsx';
import { store } from '../../../daemon/ui/data/store.ts';

interface Closable {
  readonly onClose: () => void;
}

export function AddressDialog({ onClose }: Closable) {
  const [role, address] = [useSignal(''), useSignal('')];
  const params = { role: role.value.trim(), address: address.value.trim() };
  const action = {
    title: 'Set a floating address',
    call: 'address/set',
    params,
    word: 'Save',
    done: `Saved the address of role ${params.role}`,
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <Field
        label="Role"
        text={role}
        choices={[...new Set(store.hosts.all().flatMap(({ roles }) => roles))]}
      />
      <Field
        label="Address"
        text={address}
        hint="An unused IP address in the network of the hosts"
      />
    </ActionForm>
  );
}

export function SettingDialog({
  name,
  hint,
  value,
  onClose,
}: Closable & Record<'name' | 'hint' | 'value', string>) {
  const text = useSignal(value);
  const params = { key: name, value: (text.value.trim() || 'off').split(/\s+/) };
  return (
    <ActionForm
      action={{
        title: `Change ${name}`,
        call: 'env/set',
        isToldInLines: true,
        params,
        word: 'Save',
        done: `Saved ${name}`,
      }}
      onClose={onClose}
    >
      <Field label="Value" text={text} hint={`${hint}. Leave empty to clear the setting.`} />
    </ActionForm>
  );
}

/** The forms of the Network view. */
import { useSignal } from '@preact/signals';
import { Field, ActionForm } from '../../../daemon/ui/parts/forms.tsx';
import { store } from '../../../daemon/ui/data/store.ts';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import type { Closable } from '../../../daemon/ui/parts/dialog.tsx';
import type { Params } from '../../../daemon/ui/client/api.ts';

export function AddressDialog({ onClose }: Closable) {
  const [role, address] = [useSignal(''), useSignal('')];
  const params = { role: role.value.trim(), address: address.value.trim() };
  const action: Action = {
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

export interface Setting {
  readonly name: Params<'env/set'>['key'];
  readonly hint: string;
  readonly value: string;
}

export function SettingDialog({ name, hint, value, onClose }: Closable & Setting) {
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

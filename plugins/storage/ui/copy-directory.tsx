/** The form for `trellis storage copy`. */
import { useSignal } from '@preact/signals';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { ActionForm, Field } from '../../../daemon/ui/parts/forms.tsx';

export function CopyDirectory({ name, path }: { readonly name: string; readonly path: string }) {
  const [from, to] = [useSignal(''), useSignal('')];
  const relative = (text: string): string => text.trim().replace(`${path}/`, '');
  const action: Action = {
    title: `Copy a directory of ${name}`,
    call: 'storage/copy',
    params: { name, from: relative(from.value), to: relative(to.value) },
    word: 'Copy',
    done: `Copied ${relative(from.value)} to ${relative(to.value)}`,
  };
  return (
    <ActionForm action={action}>
      <Field
        label="From"
        text={from}
        placeholder="volumes/old"
        hint={`A directory in ${path}. First stop the services that use it.`}
      />
      <Field label="To" text={to} placeholder="volumes/new" />
    </ActionForm>
  );
}

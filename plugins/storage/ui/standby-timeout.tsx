/** The form for `trellis env set standby-timeout`. */
import { useSignal } from '@preact/signals';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { useAnswer } from '../../../daemon/ui/data/requests.ts';
import { ActionForm, Field } from '../../../daemon/ui/parts/forms.tsx';

export function StandbyTimeout() {
  const text = useSignal('');
  const current = useAnswer('env/show', {}).answer.value?.settings?.['standby-timeout'] ?? '30m';
  const action: Action = {
    title: 'Change when standbys are replaced',
    call: 'env/set',
    isToldInLines: true,
    params: { key: 'standby-timeout', value: [text.value.trim() || 'default'] },
    word: 'Save',
    done: 'Saved standby-timeout',
  };
  return (
    <ActionForm action={action}>
      <Field
        label="Timeout"
        text={text}
        hint={`Other hosts get the copies of a host that has been offline for ${current}. Leave empty for the default of 30m.`}
      />
    </ActionForm>
  );
}

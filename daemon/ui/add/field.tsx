/** Form controls: a text field with a hint or a validation error below it, and a checkbox. */
import type { Signal } from '@preact/signals';
import { useId } from 'preact/hooks';

interface FieldProps {
  readonly label: string;
  readonly text: Signal<string>;
  readonly fault?: string | undefined;
  readonly hint?: string;
  readonly placeholder?: string;
  /** Suggested values. The user can also enter any other value. */
  readonly choices?: readonly string[];
  /** If set, the field is a text area with this many rows. */
  readonly rows?: number;
  readonly isCode?: boolean;
  readonly isPassword?: boolean;
  /** Identifies the field to the form's paste handler. */
  readonly name?: string;
}

export function Field(props: FieldProps) {
  const { label, text, fault, hint, placeholder = '', choices = [], rows } = props;
  const id = useId();
  const shared = {
    value: text,
    placeholder,
    spellcheck: false,
    autocapitalize: 'none' as const,
    autocomplete: 'off' as const,
    class: props.isCode === true ? 'mono' : '',
    'data-field': props.name,
    'aria-invalid': fault !== undefined,
    'aria-describedby': `${id}-more`,
    onInput: (event: Event) => (text.value = (event.currentTarget as HTMLInputElement).value),
  };
  return (
    <div class="field">
      <label>
        {label}
        {rows === undefined ? (
          <input
            {...shared}
            {...(choices.length > 0
              ? { type: 'text', list: `${id}-choices` }
              : props.isPassword === true
                ? { type: 'password' }
                : { type: 'text' })}
          />
        ) : (
          <textarea {...shared} rows={rows} />
        )}
      </label>
      <small id={`${id}-more`} class={fault === undefined ? 'muted' : 'fault'}>
        {fault ?? hint}
      </small>
      {choices.length > 0 && (
        <datalist id={`${id}-choices`}>
          {choices.map((choice) => (
            <option key={choice} value={choice} />
          ))}
        </datalist>
      )}
    </div>
  );
}

interface CheckProps {
  readonly word: string;
  readonly isOn: boolean;
  readonly onChange: (isOn: boolean) => void;
}

export function Check({ word, isOn, onChange }: CheckProps) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={isOn}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      {word}
    </label>
  );
}

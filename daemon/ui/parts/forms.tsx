/** Form controls, and dialogs that contain a form. */
import type { Signal } from '@preact/signals';
import { useId, useLayoutEffect } from 'preact/hooks';
import {
  confirmAction,
  type Action,
  current,
  waitingForm,
  notifyFailure,
} from '../actions/action.ts';
import { Dialog, type DialogProps } from './dialog.tsx';
import { type ComponentChildren, type TargetedKeyboardEvent } from 'preact';
import { closeDialog, openDialog } from './open-dialog.ts';
import { useRequest, useLifetime } from '../data/requests.ts';
import { Problem } from './status.tsx';
import { CopyButton } from './copy-button.tsx';

/** Returns the attributes that keep a text field and a signal in sync. */
export function bound(text: Signal<string>) {
  const onInput = (event: { readonly currentTarget: { readonly value: string } }): void =>
    void (text.value = event.currentTarget.value);
  return { value: text, onInput };
}

/** Returns the trimmed text of a field, or undefined to omit the parameter if the field is empty. */
export function optionalText(text: Signal<string>): string | undefined {
  return text.value.trim() || undefined;
}

/** Returns the items of a field, which spaces or commas separate. */
export function splitItems(text: Signal<string>): string[] {
  return text.value.split(/[\s,]+/).filter(Boolean);
}

/** Returns a submit handler that runs `work` instead of loading another page. */
export function submitting(work: () => unknown): (event: Event) => void {
  return (event) => {
    event.preventDefault();
    void work();
  };
}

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
}

export function Field(props: FieldProps) {
  const { label, text, fault, hint, placeholder = '', choices = [], rows } = props;
  const id = useId();
  const shared = {
    ...bound(text),
    placeholder,
    spellcheck: false,
    autocapitalize: 'none' as const,
    autocomplete: 'off' as const,
    class: props.isCode === true ? 'mono' : '',
    'data-field': label,
    'aria-invalid': fault !== undefined,
    'aria-describedby': `${id}-more`,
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
  readonly word: ComponentChildren;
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

export function Switch({ word, isOn }: { word: ComponentChildren; isOn: Signal<boolean> }) {
  return <Check word={word} isOn={isOn.value} onChange={(next) => (isOn.value = next)} />;
}

interface SelectProps<Value> {
  /** The accessible name, if there is no surrounding label. */
  readonly label?: string;
  readonly value: Value;
  /** The options, each a value or a pair of value and label. */
  readonly choices: readonly (Value | readonly [Value, string])[];
  readonly onChange: (value: Value) => void;
}

export function Select<Value extends string>(props: SelectProps<Value>) {
  const { label, value, choices, onChange } = props;
  return (
    <select
      aria-label={label}
      value={value}
      onChange={(event) => onChange(event.currentTarget.value as Value)}
    >
      {choices.map((one) => {
        const [choice, word] = typeof one === 'string' ? [one, one] : one;
        return (
          <option key={choice} value={choice}>
            {word}
          </option>
        );
      })}
    </select>
  );
}

/** A labeled selection that keeps its value in a signal. */
export function SelectField<Value extends string>({
  label,
  value,
  choices,
}: Pick<SelectProps<Value>, 'label' | 'choices'> & { readonly value: Signal<Value> }) {
  return (
    <label>
      {label}
      <Select value={value.value} choices={choices} onChange={(one) => (value.value = one)} />
    </label>
  );
}

interface FormDialogProps extends DialogProps {
  /** The label of the submit button. */
  readonly word?: string;
  readonly disabled?: boolean;
  readonly onSubmit: (event: Event) => unknown;
}

export function FormDialog(props: FormDialogProps) {
  const { word = 'Show plan', disabled, onSubmit, children, ...dialog } = props;
  const submit = (event: Event): void => {
    event.preventDefault();
    void onSubmit(event);
  };
  // The form waits while its plan is shown, so that the user can return to what they typed.
  const isConfirming = current.value !== null;
  useLayoutEffect(() => {
    if (!isConfirming) return undefined;
    waitingForm.value = true;
    return () => {
      if (waitingForm.peek()) (dialog.onClose ?? closeDialog)();
      waitingForm.value = false;
    };
  }, [isConfirming]);
  if (isConfirming) return null;
  return (
    <Dialog {...dialog}>
      <form onSubmit={submit}>
        {children}
        <div class="buttons">
          <button type="submit" class="main" disabled={disabled}>
            {word}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

interface ActionFormProps extends Omit<FormDialogProps, 'title' | 'onSubmit'> {
  readonly action: Action;
  readonly title?: string;
}

/** Collects the parameters of an action, and then shows its plan. By default, no parameter may be an empty text. */
export function ActionForm({ action, ...form }: ActionFormProps) {
  const submit = (): void => confirmAction(action);
  const disabled = Object.values(action.params).includes('');
  return <FormDialog title={action.title} disabled={disabled} onSubmit={submit} {...form} />;
}

/** A form whose `onSubmit` makes requests. If one fails, the form stays open and shows the reason. */
export function RequestForm(props: FormDialogProps & { readonly busyWord?: string }) {
  const { onSubmit, children, busyWord = 'Working…', ...form } = props;
  const { problem, isBusy, attempt } = useRequest();
  const lifetime = useLifetime();
  const submit = async (event: Event): Promise<void> => {
    const own = openDialog.peek();
    await attempt(async () => await onSubmit(event));
    if (lifetime.aborted && problem.value !== null) notifyFailure(form.title, problem.value);
    else if (!lifetime.aborted && problem.value === null && openDialog.peek() === own)
      closeDialog();
  };
  return (
    <FormDialog
      {...form}
      {...(isBusy.value && { word: busyWord, disabled: true })}
      onSubmit={submit}
    >
      {children}
      <Problem text={problem.value} />
    </FormDialog>
  );
}

/** Shows a token or a code that cannot be shown again. */
export function showOnce(title: string, about: string, text: string): void {
  openDialog.value = (
    <Dialog title={title}>
      <p>{about} It is shown only once.</p>
      <pre class="line" tabIndex={0}>
        {text}
      </pre>
      <CopyButton text={text} />
    </Dialog>
  );
}

/** Values can have several lines, but Enter must not add an invisible line break to one. Shift+Enter does. */
export function submitOnEnter(event: TargetedKeyboardEvent<HTMLTextAreaElement>): void {
  if (event.key !== 'Enter' || event.shiftKey) return;
  event.preventDefault();
  event.currentTarget.form?.querySelector<HTMLElement>('[type=submit]')?.click();
}

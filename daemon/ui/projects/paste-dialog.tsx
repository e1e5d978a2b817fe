/** Reads pasted lines with the syntax of `.env`. */
import { readEnvText } from '../../../crdt/compose/env-text.ts';
import { FileErrors } from '../../../crdt/file/file-tree.ts';
import { useSignal } from '@preact/signals';
import { closeDialog } from '../parts/open-dialog.ts';
import { FormDialog, Field } from '../parts/forms.tsx';

export function PasteDialog({ onVariable }: { onVariable: (name: string, value: string) => void }) {
  const text = useSignal('');
  const errors = new FileErrors('.env');
  const lines = readEnvText(text.value, {}, errors);
  const incomplete = lines
    .filter(({ value, unset }) => value === null || unset.length > 0)
    .map(({ line }) => ({
      line,
      message:
        'the value is missing or uses an unset variable; put a value with $ in single quotes',
    }));
  const [fault] = [...errors.sorted(), ...incomplete].map(
    ({ line, message }) => `Line ${line}: ${message}`,
  );
  const add = (): void => {
    for (const [name, value] of new Map(lines.map((one) => [one.name, one.value ?? ''])))
      onVariable(name, value);
    closeDialog();
  };
  return (
    <FormDialog
      title="Paste variables"
      word="Add to the form"
      disabled={fault !== undefined}
      onSubmit={add}
    >
      <Field label="NAME=value lines" text={text} rows={8} isCode fault={fault} />
    </FormDialog>
  );
}

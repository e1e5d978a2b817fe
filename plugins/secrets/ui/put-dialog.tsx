/** The dialog that sets a secret's value. It uses no drafts, so the value is forgotten when the dialog closes. */
import { useSignal } from '@preact/signals';
import { secretBytesMax, secretNameError } from '../../../crdt/files/secrets.ts';
import { cleanValue } from '../clean-value.ts';
import { confirmAction } from '../../../daemon/ui/actions/action.ts';
import { Field, FormDialog, Switch } from '../../../daemon/ui/parts/forms.tsx';
import { base64 } from '../../../daemon/ui/data/bytes.ts';
import { Problem } from '../../../daemon/ui/parts/status.tsx';

interface PutProps {
  /** The secret to change, or null to create one. */
  readonly secret: string | null;
  /** Whether a backup repository uses the secret. */
  readonly isOfRepository?: boolean;
}

export function PutDialog({ secret, isOfRepository = false }: PutProps) {
  const name = useSignal(secret ?? '');
  const text = useSignal('');
  const file = useSignal<File | null>(null);
  const isVolatile = useSignal(false);
  const isExact = useSignal(false);
  const addsKey = useSignal(false);
  const problem = useSignal<string | null>(null);
  const title = secret === null ? 'Add secret' : `Set ${secret}`;
  const preview = async (): Promise<void> => {
    const entry = {
      name: name.value.trim(),
      isVolatile: isVolatile.value,
      isExact: isExact.value,
      addsKey: addsKey.value,
    };
    problem.value = await confirmPut(entry, file.value ?? new Blob([text.value]));
  };
  return (
    <FormDialog title={title} onSubmit={preview}>
      {secret === null && <Field label="Name" text={name} placeholder="db-password" />}

      <label>
        Value
        {/* A password field would silently drop the line breaks of a pasted key. */}
        <textarea
          rows={3}
          value={text}
          style={{ '-webkit-text-security': 'disc' }}
          spellcheck={false}
          autocapitalize="none"
          autocomplete="off"
          disabled={file.value !== null}
          onInput={(event) => (text.value = event.currentTarget.value)}
        />
      </label>
      <label>
        Or read it from a file
        <input
          type="file"
          onChange={(event) => (file.value = event.currentTarget.files?.[0] ?? null)}
        />
      </label>

      <Switch word="Store the input unchanged, including a final line feed" isOn={isExact} />
      {secret === null && (
        <Switch word="Volatile: hosts keep it only in memory" isOn={isVolatile} />
      )}
      {isOfRepository && (
        <Switch
          word="If this is a repository's password, add the new one to the repository"
          isOn={addsKey}
        />
      )}
      <p class="muted">The value cannot be displayed after it is stored.</p>
      <Problem text={problem.value} />
    </FormDialog>
  );
}

interface Entry {
  readonly name: string;
  readonly isVolatile: boolean;
  readonly isExact: boolean;
  readonly addsKey: boolean;
}

/** Opens the preview of a new value. Returns why the input is invalid, or null. */
async function confirmPut(entry: Entry, input: Blob): Promise<string | null> {
  const { name, isVolatile, isExact, addsKey } = entry;
  const fault = secretNameError(name);
  if (fault !== null) return `the name ${fault}`;
  if (input.size > secretBytesMax)
    return `the value has ${input.size} bytes, but the limit is ${secretBytesMax >> 10} kB`;
  const buffer = await input.arrayBuffer().catch(() => null);
  if (buffer === null) return 'the file cannot be read; choose it again';
  const given = new Uint8Array(buffer);
  const { value, changes, isPadded } = isExact
    ? { value: given, changes: [], isPadded: false }
    : cleanValue(given);
  if (value.length === 0 && !isExact) return 'enter a value or choose a file';
  confirmAction({
    title: `Set ${name}`,
    call: 'secret/put',
    params: {
      name,
      secretValue: base64(value),
      encoding: 'base64',
      volatile: isVolatile,
      ...(addsKey && { addKey: true }),
    },
    about: [
      ...changes.map((change) => `Trellis ${change}.`),
      ...(isPadded ? ['The value starts or ends with a space, which is kept.'] : []),
    ],
    word: 'Set value',
    done: `Set the value of ${name}`,
  });
  return null;
}

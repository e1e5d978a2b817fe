/** Asks for all the variables of a new project at once. The values are never saved in drafts. */
import { useSignal, type Signal } from '@preact/signals';
import { isSecretName } from '../../../crdt/compose/secrets/guess.ts';
import type { Variables } from '../../../crdt/compose/variables.ts';
import { count, listed } from '../../../crdt/listed.ts';
import type { VariableNeed } from '../../answers/project-needs.ts';
import { Button } from '../parts/buttons.tsx';
import { Switch, submitOnEnter } from '../parts/forms.tsx';
import { Card } from '../parts/page.tsx';
import { PasteDialog } from '../projects/paste-dialog.tsx';

interface VariableFieldsProps {
  readonly needs: readonly VariableNeed[];
  /** What the user has typed. */
  readonly values: Signal<Variables>;
}

/** Returns the values to send: those that were typed, and the generated ones that were shown. */
export function chosenValues(needs: readonly VariableNeed[], typed: Variables): Variables {
  const generated = needs.flatMap(({ name, state, value }) =>
    state === 'generated' ? [[name, value] as const] : [],
  );
  return Object.fromEntries([
    ...generated,
    ...Object.entries(typed).filter(([, value]) => value !== ''),
  ]);
}

export function whyIncomplete(
  needs: readonly VariableNeed[],
  typed: Variables,
): string | undefined {
  const open = needs.filter(({ name, state }) => state === 'required' && !typed[name]);
  return open.length === 0
    ? undefined
    : `Enter ${listed(
        open.map(({ name }) => name),
        3,
      )}`;
}

export function VariableFields({ needs, values }: VariableFieldsProps) {
  const isShown = useSignal(false);
  const set = (name: string, value: string): void =>
    void (values.value = { ...values.value, [name]: value });
  const pasted = Object.keys(values.value)
    .filter((name) => needs.every((need) => need.name !== name))
    .map((name): VariableNeed => ({
      name,
      state: 'missing',
      isSecret: isSecretName(name),
      value: '',
      hint: '',
    }));
  const {
    open = [],
    generated = [],
    others = [],
  } = Object.groupBy([...needs, ...pasted], ({ state }) =>
    state === 'generated' ? state : state === 'required' || state === 'missing' ? 'open' : 'others',
  );
  const rows = (some: readonly VariableNeed[]) =>
    some.map((need) => (
      <Variable
        key={need.name}
        {...need}
        typed={values.value[need.name]}
        isShown={isShown.value}
        onChange={(value) => set(need.name, value)}
      />
    ));
  const buttons = (
    <div class="buttons">
      {[...needs, ...pasted].some(({ isSecret }) => isSecret) && (
        <Switch word="Show secrets" isOn={isShown} />
      )}
      <Button opens={<PasteDialog onVariable={set} />}>Paste .env…</Button>
    </div>
  );
  return (
    <Card title="Variables" class="about" beside={buttons}>
      {open.length + generated.length === 0 && <p class="muted">No variable needs a value.</p>}
      {rows(open)}
      {generated.length > 0 && (
        <p class="muted">
          Trellis has generated these. Copy those that you need to log in, because secrets are not
          shown again.
        </p>
      )}
      {rows(generated)}
      {others.length > 0 && (
        <details>
          <summary>{count(others.length, 'optional variable')}</summary>
          <div class="about below">{rows(others)}</div>
        </details>
      )}
    </Card>
  );
}

interface VariableProps extends VariableNeed {
  readonly typed: string | undefined;
  readonly isShown: boolean;
  readonly onChange: (value: string) => void;
}

function Variable({ name, state, isSecret, value, hint, typed, isShown, onChange }: VariableProps) {
  const generate = (): void =>
    onChange(
      Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) =>
        byte.toString(16).padStart(2, '0'),
      ).join(''),
    );
  const placeholders = {
    required: 'Required',
    missing: 'Empty',
    default: value,
    generated: value && 'Generated',
    stored: 'Keep the stored value',
  };
  return (
    <div class="need">
      <span>
        <code>{name}</code> {isSecret && <span class="tag">Secret</span>}
      </span>
      <textarea
        class={isSecret && !isShown ? 'mono masked' : 'mono'}
        aria-label={name}
        rows={1}
        spellcheck={false}
        autocapitalize="none"
        placeholder={hint || placeholders[state]}
        value={typed ?? (state === 'generated' ? value : '')}
        onInput={(event) => onChange(event.currentTarget.value)}
        onKeyDown={submitOnEnter}
      />
      {isSecret && (state === 'required' || state === 'missing') && (
        <Button aria-label={`Generate ${name}`} onClick={generate}>
          Generate
        </Button>
      )}
    </div>
  );
}

/** A form for the variables of all services of a project. It sends only what was changed, as one edit. */
import type { Answer } from '../data/api.ts';
import { focus } from '../parts/view-focus.ts';
import { servicesIn } from './summary.tsx';
import { hasPassword, isSecretName } from '../../../crdt/compose/secrets/guess.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import type { ProjectProps } from '../plugin-page.ts';
import { useAnswer } from '../data/requests.ts';
import { cluster } from '../data/store.ts';
import { draft } from '../data/drafts.ts';
import { PageHead, Card } from '../parts/page.tsx';
import { isSameValue } from '../../../crdt/same-value.ts';
import { confirmAction, type Action } from '../actions/action.ts';
import { submitting, Select, submitOnEnter } from '../parts/forms.tsx';
import { Problem } from '../parts/status.tsx';
import { OperatorButton, Button } from '../parts/buttons.tsx';
import { count } from '../../../crdt/listed.ts';
import { projectName } from '../services/list-order.ts';
import { missingPermission } from '../data/permissions.ts';
import { useRef } from 'preact/hooks';
import { PasteDialog } from './paste-dialog.tsx';

type Saved = Answer<'project/variables'>[number];

/** A row of the form. A null value removes the variable, and an empty one leaves a secret unchanged. */
interface Entry extends Saved {
  readonly id: string;
}

const origins = [
  ['file', 'All environments'],
  ['local', 'This environment'],
  ['secret', 'Secret'],
] as const;

function entryOf(row: Saved): Entry {
  return {
    ...row,
    id: `${row.service} ${row.name}`,
    value: row.origin === 'secret' ? '' : (row.value ?? ''),
  };
}

function looksSecret({ name, value }: Entry): boolean {
  return isSecretName(name) || hasPassword(value ?? '');
}

function entriesIn(text: string): readonly Entry[] {
  const all = [jsonOrNull(text)].flat() as (Partial<Entry> | null)[];
  return all.filter((one): one is Entry => typeof one?.name === 'string');
}

function withoutSecrets(text: string): string {
  return JSON.stringify(
    entriesIn(text).filter((one) => one.origin !== 'secret' && !looksSecret(one)),
  );
}

export default function Variables({ project }: ProjectProps) {
  const { answer, problem } = useAnswer(
    'project/variables',
    { source: project },
    cluster()?.newestEdit ?? null,
  );
  const typed = draft(`variables ${project}`, '[]', withoutSecrets);
  if (answer.value === null)
    return <PageHead title="Variables" isSection of={{ data: null, problem: problem.value }} />;
  const saved = new Map(answer.value.map(entryOf).map((one) => [one.id, one]));
  const edited = new Map(entriesIn(typed.value).map((one) => [one.id, one]));
  const change = (entry: Entry): void => {
    const old = saved.get(entry.id);
    if (old === undefined ? entry.value === null : isSameValue(old, entry)) edited.delete(entry.id);
    else edited.set(entry.id, entry);
    typed.value = JSON.stringify([...edited.values()]);
  };
  const rows = [...new Map([...saved, ...edited]).values()];
  const clear = (): void => void (typed.value = '[]');
  const not = whyInvalid([...edited.values()], rows, saved);
  const review = (): void =>
    confirmAction({ ...saveAction(project, [...edited.values()]), onDone: clear });
  return (
    <form class="form-wide" onSubmit={submitting(review)}>
      <Problem text={problem.value} />
      {[...servicesIn(project).map(({ name }) => name), ''].map((service) => {
        const own = rows.filter((one) => one.service === service);
        const buttons = <AddButtons service={service} rows={own} onChange={change} />;
        return (
          <Card
            key={service}
            title={service || 'Stored for the project'}
            class="about"
            beside={buttons}
          >
            {service === '' && (
              <p class="muted">
                These take the place of <code>.env</code> when Git or <code>trellis apply</code>{' '}
                deploys the project.
              </p>
            )}
            {own.map((one) => (
              <VariableRow key={one.id} entry={one} old={saved.get(one.id)} onChange={change} />
            ))}
          </Card>
        );
      })}
      <div class="buttons">
        <span role="status">{not ?? count(edited.size, 'unsaved variable')}</span>
        {edited.size > 0 && <Button onClick={clear}>Discard</Button>}
        <OperatorButton type="submit" class="main" not={not}>
          Show plan
        </OperatorButton>
      </div>
    </form>
  );
}

interface AddButtonsProps {
  readonly service: string;
  readonly rows: readonly Entry[];
  readonly onChange: (entry: Entry) => void;
}

function AddButtons({ service, rows, onChange }: AddButtonsProps) {
  const set = (name: string, value: string, origin: Entry['origin'] = 'local'): void => {
    const added = { id: String(Math.random()), service, name, value, origin };
    const known = rows.find((one) => one.name === name && name !== '');
    onChange(
      known ? { ...known, value } : { ...added, origin: looksSecret(added) ? 'secret' : origin },
    );
  };
  return (
    <div class="buttons">
      <OperatorButton opens={<PasteDialog onVariable={set} />}>
        {service === '' ? 'Import .env…' : 'Paste .env…'}
      </OperatorButton>
      <OperatorButton onClick={() => set('', '', 'file')}>
        {service === '' ? 'Store variable' : 'Add variable'}
      </OperatorButton>
    </div>
  );
}

function whyInvalid(
  edited: readonly Entry[],
  rows: readonly Entry[],
  saved: ReadonlyMap<string, Entry>,
): string | undefined {
  if (edited.length === 0) return 'Promotion copies only the values for all environments.';
  for (const { id, service, name, value, origin } of edited) {
    if (name === '') return 'Enter a name for the new variable';
    if (rows.some((one) => one.id !== id && one.service === service && one.name === name))
      return `${service || 'The project'} already has ${name}`;
    if (value === '' && [origin, saved.get(id)?.origin].includes('secret'))
      return `Enter a value for ${name}`;
  }
  return undefined;
}

function saveAction(project: string, edited: readonly Entry[]): Action {
  return {
    title: `Change the variables of ${projectName(project)}`,
    call: 'project/set-variables',
    params: {
      source: project,
      variables: edited.map(({ id: _id, isStored: _isStored, ...one }) => one),
    },
    about: [
      ...edited.map(
        ({ service, name, value }) =>
          `${service || projectName(project)}: ${value === null ? 'remove' : 'set'} \`${name}\``,
      ),
      ...(edited.some(({ origin }) => origin === 'secret')
        ? [
            'A secret changes for all services that use it. A database keeps the password that it was created with.',
          ]
        : []),
      'In a Compose project, these values override its files in every later deployment.',
    ],
    word: 'Save and deploy',
    done: `Saved the variables of ${projectName(project)}`,
  };
}

interface VariableRowProps {
  readonly entry: Entry;
  /** Undefined for a new variable. */
  readonly old: Entry | undefined;
  readonly onChange: (entry: Entry) => void;
}

function VariableRow({ entry, old, onChange }: VariableRowProps) {
  const { name, value, origin } = entry;
  const isLocked = missingPermission('operator') !== undefined;
  const hasChosen = useRef(old !== undefined || origin !== 'file');
  const type = (part: Partial<Entry>): void => {
    const next = { ...entry, ...part };
    hasChosen.current ||= 'origin' in part;
    onChange(hasChosen.current ? next : { ...next, origin: looksSecret(next) ? 'secret' : 'file' });
  };
  const hint = old?.origin === 'secret' ? 'Unchanged' : ' ';
  return (
    <fieldset class={isSameValue(old, entry) ? 'variable' : 'variable unsaved'} disabled={isLocked}>
      {old === undefined ? (
        <input
          aria-label="Name of the new variable"
          class="mono"
          placeholder="NAME"
          autocapitalize="none"
          ref={focus}
          value={name}
          onInput={(event) => type({ name: event.currentTarget.value.trim() })}
        />
      ) : (
        <code>{name}</code>
      )}
      <textarea
        aria-label={`Value of ${name}`}
        class={origin === 'secret' ? 'mono masked' : 'mono'}
        rows={1}
        spellcheck={false}
        autocapitalize="none"
        placeholder={isLocked ? 'Hidden' : value === null ? 'Will be removed' : hint}
        value={value ?? ''}
        onInput={(event) => type({ value: event.currentTarget.value })}
        onKeyDown={submitOnEnter}
      />
      <Select
        label={`Scope of ${name}`}
        value={entry.service === '' && origin === 'file' ? 'local' : origin}
        choices={entry.service === '' ? origins.slice(1) : origins}
        onChange={(one) => type({ origin: one })}
      />
      <Button
        aria-label={`${value === null ? 'Keep' : 'Remove'} ${name}`}
        onClick={() => onChange(value === null && old ? old : { ...entry, value: null })}
      >
        {value === null ? 'Keep' : 'Remove'}
      </Button>
    </fieldset>
  );
}

/** Form fields for options that the uploaded file does not specify. */
import { useEffect, useRef } from 'preact/hooks';
import { rolesNow, store } from '../data/store.ts';
import { Field } from './field.tsx';
import type { Refusal } from './file-plan.ts';
import { fields, fileNow, sourcesOf } from './new-file.ts';
import { fieldAsked } from './page-words.ts';

interface FileChoicesProps {
  readonly isCompose: boolean;
  /** The daemon's validation error for the file, which may require one of these options to be set. */
  readonly refusal: Refusal | null;
}

export function FileChoices({ isCompose, refusal }: FileChoicesProps) {
  return isCompose ? <ComposePart refusal={refusal} /> : <SourceChoice />;
}

function ComposePart({ refusal }: Pick<FileChoicesProps, 'refusal'>) {
  const element = useRef<HTMLDetailsElement>(null);
  const asked = refusal === null ? null : fieldAsked(refusal.text);
  // Once the section is open, keep it open, so that it does not collapse while the user fills it in.
  const isNeeded = useRef(false);
  isNeeded.current ||= asked !== null || refusal?.errors.length === 0;
  useEffect(() => {
    if (asked !== null)
      element.current?.querySelector<HTMLElement>(`[data-field="${asked}"]`)?.focus();
  }, [refusal]);
  return (
    <details ref={element} open={isNeeded.current}>
      <summary>Project, role, where it begins</summary>
      <ComposeChoices />
    </details>
  );
}

function ComposeChoices() {
  const { project, role, beginOn, isEmpty } = fields();
  const hosts = store.hosts.all();
  return (
    <div class="fields below">
      <Field
        label="Project"
        name="Project"
        hint="its name; else the one that the file says"
        text={project}
      />
      <Field
        label="Role"
        name="Role"
        hint="hosts with it run the project"
        placeholder="the only one there is"
        choices={rolesNow()}
        text={role}
      />
      <Field
        label="Begin on"
        name="Begin on"
        hint="where its data begins; after that it moves by itself"
        placeholder="any host"
        choices={hosts.map(({ name }) => name)}
        text={beginOn}
      />
      <label class="check">
        <input
          type="checkbox"
          checked={isEmpty.value !== ''}
          onChange={(event) => (isEmpty.value = event.currentTarget.checked ? 'yes' : '')}
        />
        Begin empty, also where Docker has files of such a project
      </label>
    </div>
  );
}

/**
 * Lets the user choose which previously applied file this one replaces. The CLI identifies a file by its full path,
 * which the browser does not know.
 */
function SourceChoice() {
  const { fileName, source } = fields();
  const known = sourcesOf(fileName.value).filter((one) => one !== fileName.value);
  if (known.length === 0) return null;
  return (
    <label class="field">
      Applied before as
      <select
        value={fileNow().source}
        onChange={(event) => (source.value = event.currentTarget.value)}
      >
        {known.map((one) => (
          <option key={one} value={one}>
            {one}
          </option>
        ))}
        <option value={fileName.value}>never: it is another file</option>
      </select>
    </label>
  );
}

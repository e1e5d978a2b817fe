/** Form fields for options that the uploaded file does not specify. */
import { useEffect, useRef } from 'preact/hooks';
import { rolesNow, store } from '../data/store.ts';
import { Field } from './field.tsx';
import type { ApplyError } from './file-plan.ts';
import { fields, fileNow, sourcesOf } from './new-file.ts';
import { fieldAsked } from './cli-flags.ts';

interface FileChoicesProps {
  readonly isCompose: boolean;
  /** The daemon's validation error for the file, which may require one of these options to be set. */
  readonly refusal: ApplyError | null;
}

export function FileChoices({ isCompose, refusal }: FileChoicesProps) {
  return isCompose ? <ComposePart refusal={refusal} /> : <SourceChoice />;
}

function ComposePart({ refusal }: Pick<FileChoicesProps, 'refusal'>) {
  const element = useRef<HTMLDetailsElement>(null);
  const asked = refusal === null ? null : fieldAsked(refusal.text);
  // Keep the options section open once an error has opened it, so that it does not collapse while the user fills it in.
  const isNeeded = useRef(false);
  isNeeded.current ||= asked !== null || refusal?.errors.length === 0;
  useEffect(() => {
    if (asked !== null)
      element.current?.querySelector<HTMLElement>(`[data-field="${asked}"]`)?.focus();
  }, [refusal]);
  return (
    <details ref={element} open={isNeeded.current}>
      <summary>Options: project, role, initial host</summary>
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
        hint="Defaults to the project name in the file"
        text={project}
      />
      <Field
        label="Role"
        name="Role"
        hint="The project runs on hosts that have this role"
        placeholder="Optional if there is only one role"
        choices={rolesNow()}
        text={role}
      />
      <Field
        label="Initial host"
        name="Initial host"
        hint="The host that first stores the data, which can later move automatically"
        placeholder="Any host"
        choices={hosts.map(({ name }) => name)}
        text={beginOn}
      />
      <label class="check">
        <input
          type="checkbox"
          checked={isEmpty.value !== ''}
          onChange={(event) => (isEmpty.value = event.currentTarget.checked ? 'yes' : '')}
        />
        Start empty, even if Docker already has data for this project
      </label>
    </div>
  );
}

/**
 * Lets the user choose which previously applied file this one replaces. The choice is needed because applied files are
 * identified by their full path, and the browser knows only the file name.
 */
function SourceChoice() {
  const { fileName, source } = fields();
  const known = sourcesOf(fileName.value).filter((one) => one !== fileName.value);
  if (known.length === 0) return null;
  return (
    <label class="field">
      Previously applied as
      <select
        value={fileNow().source}
        onChange={(event) => (source.value = event.currentTarget.value)}
      >
        {known.map((one) => (
          <option key={one} value={one}>
            {one}
          </option>
        ))}
        <option value={fileName.value}>None (this is a different file)</option>
      </select>
    </label>
  );
}

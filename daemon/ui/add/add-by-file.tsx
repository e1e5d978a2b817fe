/**
 * The form that adds services from a Compose file, a Trellis file or a `docker run` command, which can be dropped,
 * selected or pasted.
 */
import x from 'icon:x';
import upload from 'icon:upload';
import { useMemo, useEffect, useRef } from 'preact/hooks';
import { isComposeText } from '../../compose/compose-text.ts';
import { Icon } from '../parts/icon.tsx';
import { Problem } from '../parts/status.tsx';
import { filesIn } from './dropped.ts';
import { FilePlan, nameOf, sourceOf, type ApplyError } from './file-plan.ts';
import { FileText } from './file-text.tsx';
import {
  add,
  fields,
  fileNow,
  forget,
  previewFile,
  fingerprint,
  notes,
  problem,
  beside,
  variables,
  sourcesOf,
  begin,
  findNeeds,
} from './new-file.ts';
import { Notes, PlanPart, openAppliedServices, missingSecrets } from './plan-part.tsx';
import { size } from '../parts/format.ts';
import { namesOf, currentRoles } from '../data/store.ts';
import { Field, Check, submitting, Select } from '../parts/forms.tsx';
import { fieldAsked } from './cli-flags.ts';
import { Button } from '../parts/buttons.tsx';
import { sleep, useLoaded } from '../data/requests.ts';
import { VariableFields } from './variable-fields.tsx';
import { DomainFields, domainForm } from './project-fields.tsx';
import { type ProjectNeeds } from '../../answers/project-needs.ts';

const typingPauseMs = 300;
const example = 'services:\n  web:\n    image: nginx:1.29\n    ports: ["8080:80"]';

export default function AddByFile() {
  const plan = useMemo(() => new FilePlan(), []);
  const { text, fileName, project } = fields();
  const refusal = plan.refusal.value;
  const load = async (signal: AbortSignal): Promise<ProjectNeeds | null> => {
    await sleep(typingPauseMs, signal);
    return signal.aborted ? null : await findNeeds();
  };
  const { data: needs } = useLoaded(load, [text.value, beside.value, project.value]);
  const domain = domainForm(begin, needs?.services ?? []);
  return (
    <form
      class="add"
      onSubmit={submitting(() => void previewFile(plan))}
      onDragOver={(event) => event.preventDefault()}
      onDrop={(event) => {
        event.preventDefault();
        if (event.dataTransfer !== null) void add(filesIn(event.dataTransfer));
      }}
    >
      <section class="card file">
        <Choose />
        <Problem text={problem.value} />
        <Notes notes={notes.value} />
        <FileText
          label="File"
          text={text}
          fileName={nameOf(fileName.value)}
          errors={refusal?.errors ?? []}
          placeholder={example}
        />
        <ExtraFileList />
        {text.value === '' || isComposeText(text.value) ? (
          <ComposeChoices refusal={refusal} />
        ) : (
          <SourceChoice />
        )}
      </section>
      {needs && <VariableFields needs={needs.variables} values={variables} />}
      {needs && <DomainFields {...domain} />}
      <PlanPart
        plan={plan}
        of={fingerprint(fileNow())}
        not={
          text.value.trim() === ''
            ? 'Choose or paste a file first'
            : (missingSecrets(text.value) ?? domain.not)
        }
        site={domain.site}
        look={(more) => void previewFile(plan, more)}
        title={`Apply ${nameOf(fileName.value)}`}
        done={`Applied ${fileName.value || 'the file'}`}
        forget={forget}
        leave={(answer) => openAppliedServices(answer, sourceOf(plan.looked.peek()?.brought))}
      />
    </form>
  );
}

function Choose() {
  return (
    <div class="choose">
      <label class="button">
        <Icon shapes={upload} />
        Choose files
        <input
          type="file"
          class="unseen"
          multiple
          onChange={(event) => {
            const files = [...(event.currentTarget.files ?? [])];
            event.currentTarget.value = '';
            void add(Promise.resolve(files.map((file) => [file.name, file] as const)));
          }}
        />
      </label>
      <span class="muted">
        or drop them here, including any files that the Compose file refers to. You can also paste a
        file or a <code>docker run</code> command below.
      </span>
    </div>
  );
}

const filesShown = 50;

function ExtraFileList() {
  const files = beside.value;
  if (files.length === 0) return null;
  return (
    <div>
      <h2>Additional files</h2>
      <ul class="beside">
        {files.slice(0, filesShown).map(({ path, bytes }) => (
          <li key={path}>
            <code>{path}</code> <span class="muted">{size(bytes.length)}</span>
            <Button
              class="plain"
              aria-label={`Remove ${path}`}
              onClick={() => (beside.value = files.filter((file) => file.path !== path))}
            >
              <Icon shapes={x} />
            </Button>
          </li>
        ))}
      </ul>
      {files.length > filesShown && <p class="muted">{files.length - filesShown} more</p>}
    </div>
  );
}

/** The options that a Compose file does not specify. The daemon's validation error may require one of them to be set. */
function ComposeChoices({ refusal }: { readonly refusal: ApplyError | null }) {
  const { project, role, beginOn, isEmpty } = fields();
  const element = useRef<HTMLDivElement>(null);
  const asked = refusal === null ? null : fieldAsked(refusal.text);
  // Keep the options section open once an error has opened it, so that it does not collapse while the user fills it in.
  const isNeeded = useRef(false);
  isNeeded.current ||= asked !== null || refusal?.errors.length === 0;
  useEffect(() => {
    if (asked !== null)
      element.current?.querySelector<HTMLElement>(`[data-field="${asked}"]`)?.focus();
  }, [refusal]);
  return (
    <div ref={element} class="file">
      <Field label="Project" hint="Defaults to the project name in the file" text={project} />
      <details open={isNeeded.current}>
        <summary>Options: role, initial host, secrets</summary>
        <div class="fields below">
          <Field
            label="Role"
            hint="The project runs on hosts that have this role"
            placeholder="Optional if there is only one role"
            choices={currentRoles()}
            text={role}
          />
          <Field
            label="Initial host"
            hint="The host that first stores the data, which can later move automatically"
            placeholder="Any host"
            choices={namesOf('hosts')}
            text={beginOn}
          />
          <Check
            word="Start empty, even if a host has earlier data for this project"
            isOn={isEmpty.value !== ''}
            onChange={(isOn) => (isEmpty.value = isOn ? 'yes' : '')}
          />
          <SecretChoices />
        </div>
      </details>
    </div>
  );
}

function SecretChoices() {
  const { secret, plain, keepsSecrets } = fields();
  return (
    <>
      <Field
        label="Store as secrets"
        hint="Names of variables to store as secrets, in addition to those that look like passwords"
        text={secret}
      />
      <Field
        label="Keep readable"
        hint="Names of variables that only look like passwords"
        text={plain}
      />
      <Check
        word="Keep stored secrets if their values are missing here"
        isOn={keepsSecrets.value !== ''}
        onChange={(isOn) => (keepsSecrets.value = isOn ? 'yes' : '')}
      />
    </>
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
  const none = [fileName.value, 'None (this is a different file)'] as const;
  const choices = [...known.map((one) => [one, one] as const), none];
  return (
    <label class="field">
      Previously applied as
      <Select value={fileNow().source} choices={choices} onChange={(one) => (source.value = one)} />
    </label>
  );
}

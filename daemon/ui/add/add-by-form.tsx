/** The form that creates a project from an image. It shows the most common fields and collapses the rest. */
import { useSignal, signal, type Signal } from '@preact/signals';
import { useMemo, useRef } from 'preact/hooks';
import { Field, submitting } from '../parts/forms.tsx';
import { FilePlan, type ApplyOptions, type PreparedFile } from './file-plan.ts';
import {
  validateForm,
  formToYaml,
  fieldAt,
  formFields,
  type FieldErrors,
  type Form,
  type FormField,
  containerPorts,
  serviceKey,
} from './form-file.ts';
import { Notes, PlanPart, openAppliedServices, missingSecrets } from './plan-part.tsx';
import { Problem } from '../parts/status.tsx';
import { discard, draft } from '../data/drafts.ts';
import { isDockerRun } from './docker-run.ts';
import { pastedForm, pastedVariables } from './pasted.ts';
import { withoutSecrets } from './secrets.ts';
import { DomainFields, domainForm, nameFault, RoleField, whyNoRole } from './project-fields.tsx';

const begin = 'new service.';

/** Warnings about pasted settings that the form has no field for. */
const notes = signal<readonly string[]>([]);

export default function AddByForm() {
  const plan = useMemo(() => new FilePlan(), []);
  const isAsked = useSignal(false);
  const form = formNow();
  const domain = domainForm(begin, [{ name: serviceKey, ports: containerPorts(form) }]);
  const showPlan = (more?: ApplyOptions): void => {
    // Show validation errors only after the user has submitted the form.
    isAsked.value = true;
    if (Object.keys(localErrors(form)).length > 0) return;
    void plan.look(JSON.stringify(form), () => prepareForm(form), more);
  };
  return (
    <form class="add" onSubmit={submitting(showPlan)}>
      <section
        class="card fields"
        onPaste={(event) => {
          const { target } = event;
          const at = target instanceof HTMLElement ? target.dataset['field'] : undefined;
          if (paste(event.clipboardData?.getData('text') ?? '', at)) event.preventDefault();
        }}
      >
        <Fields faults={isAsked.value ? fieldErrors(form, plan) : {}} />
      </section>
      <Notes notes={notes.value} />
      <DomainFields {...domain} />
      <Problem text={generalErrors(plan)} />
      <PlanPart
        plan={plan}
        of={JSON.stringify(form)}
        not={missingSecrets(`${form.env}\n${form.command}`) ?? whyNoRole(form.role) ?? domain.not}
        site={domain.site}
        look={showPlan}
        title={`Add ${form.name}`}
        done={`Starting ${form.name}`}
        forget={forget}
        leave={(answer) => openAppliedServices(answer, form.name.trim())}
      />
      <YamlPreview form={form} />
    </form>
  );
}

const advanced = ['command', 'count', 'env', 'data', 'health', 'memory'] as const;

const hints: Readonly<Record<Exclude<FormField, 'role'>, string>> = {
  name: `Other projects reach the service as NAME-${serviceKey}`,
  image: 'You can also paste a complete docker run command',
  port: 'Use 80 for access from other services, or 8080:80 to also publish port 8080 on the hosts of the role',
  command: 'Overrides the default command of the image',
  count: 'Total number of instances',
  env: 'One NAME=value per line, or paste from a Compose file. Secrets are not kept if you reload the page.',
  data: 'Container paths to persist, one per line. The data fails over with the service.',
  health: 'HTTP path that responds when the service is healthy',
  memory: 'Maximum memory per instance',
};

function Fields({ faults }: { readonly faults: FieldErrors }) {
  const drafts = fields();
  const bind = (name: keyof typeof hints) => ({
    text: drafts[name],
    hint: hints[name],
    fault: faults[name],
  });
  // Keep the collapsible section open once any of its fields has a value, so that it does not collapse when the user
  // clears a field.
  const isUsed = useRef(false);
  isUsed.current ||= advanced.some((name) => drafts[name].value !== '');
  return (
    <>
      <Field label="Name" {...bind('name')} />
      <Field label="Image" {...bind('image')} placeholder="nginx:1.29" isCode />
      <RoleField role={drafts.role} />
      <Field label="Port" {...bind('port')} placeholder="8080:80" />
      <details class="wide" open={isUsed.current}>
        <summary>Advanced: command, environment, instances, volumes, health check</summary>
        <div class="fields">
          <Field label="Command" {...bind('command')} isCode />
          <Field label="Instances" {...bind('count')} placeholder="1" />
          <Field label="Environment" {...bind('env')} isCode rows={4} />
          <Field label="Volumes" {...bind('data')} placeholder="/var/lib/db" isCode rows={4} />
          <Field label="Health check" {...bind('health')} placeholder="/healthz" isCode />
          <Field label="Memory limit" {...bind('memory')} placeholder="512m" />
        </div>
      </details>
    </>
  );
}

function YamlPreview({ form }: { readonly form: Form }) {
  if (Object.keys(validateForm(form)).length > 0) return null;
  return (
    <details class="muted">
      <summary>Show as a Compose file</summary>
      <pre class="log-text">{formToYaml(form)}</pre>
    </details>
  );
}

function fields(): Readonly<Record<FormField, Signal<string>>> {
  return byField((name) => {
    const hasSecrets = name === 'env' || name === 'command';
    return draft(begin + name, '', hasSecrets ? withoutSecrets : undefined);
  });
}

function byField<T>(valueOf: (name: FormField) => T): Record<FormField, T> {
  const entries = formFields.map((name) => [name, valueOf(name)]);
  return Object.fromEntries(entries) as Record<FormField, T>;
}

function forget(): void {
  discard(begin);
  notes.value = [];
}

/**
 * Fills in the form from pasted text, and returns whether the text was recognized. `at` is the label of the field that
 * received the paste.
 */
function paste(text: string, at: string | undefined): boolean {
  const drafts = fields();
  const add = (env: string): void => {
    drafts.env.value = [drafts.env.peek().trimEnd(), env].filter(Boolean).join('\n');
  };
  // Flags pasted into the Command field belong to the container's command, not to `docker run`.
  const found = at === 'Command' && !isDockerRun(text) ? null : pastedForm(text);
  if (found !== null) {
    const { env, ...others } = found.fields;
    for (const [name, value] of Object.entries(others)) drafts[name as FormField].value = value;
    if (env !== undefined) add(env);
    notes.value = found.notes;
    return true;
  }
  const variables =
    at === 'Environment' || /^\s*environment:/.test(text) ? pastedVariables(text) : null;
  if (variables !== null) add(variables.lines.join('\n'));
  return variables !== null;
}

function formNow(): Form {
  const drafts = fields();
  return byField((name) => drafts[name].value);
}

function fieldErrors(form: Form, plan: FilePlan): FieldErrors {
  const reported = (plan.refusal.value?.errors ?? []).flatMap(({ path, message }) => {
    const field = fieldAt(path);
    return field === null ? [] : [[field, message] as const];
  });
  return { ...(Object.fromEntries(reported) as FieldErrors), ...localErrors(form) };
}

/** Returns the daemon's validation errors that do not belong to any form field. */
function generalErrors(plan: FilePlan): string | null {
  const errors = (plan.refusal.value?.errors ?? []).filter(({ path }) => fieldAt(path) === null);
  return errors.length === 0 ? null : errors.map(({ message }) => message).join('; ');
}

function localErrors(form: Form): FieldErrors {
  const name = nameFault(form.name.trim());
  return { ...(name !== undefined && { name }), ...validateForm(form) };
}

async function prepareForm(form: Form): Promise<PreparedFile> {
  const { prepareFile } = await import('./prepare-file.ts');
  const choices = form.role === '' ? {} : { role: form.role };
  return await prepareFile({
    text: formToYaml(form),
    fileName: 'the form',
    beside: [],
    source: '',
    choices,
  });
}

/** The form that adds a service from an image. It shows the most common fields and collapses the rest. */
import { useSignal, signal, type Signal } from '@preact/signals';
import { useMemo, useRef } from 'preact/hooks';
import { firstRole } from '../data/first-role.ts';
import { currentRoles, store } from '../data/store.ts';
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
} from './form-file.ts';
import { Notes, PlanPart, openAppliedServices, missingSecrets } from './plan-part.tsx';
import { Problem } from '../parts/status.tsx';
import { callApi } from '../data/api.ts';
import { discard, draft } from '../data/drafts.ts';
import { isDockerRun } from './docker-run.ts';
import { pastedForm, pastedVariables } from './pasted.ts';
import { withoutSecrets } from './secrets.ts';

const begin = 'new service.';

/** Warnings about pasted settings that the form has no field for. */
const notes = signal<readonly string[]>([]);

export function AddByForm() {
  const plan = useMemo(() => new FilePlan(), []);
  const isAsked = useSignal(false);
  const form = formNow();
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
      <Problem text={generalErrors(plan)} />
      <PlanPart
        plan={plan}
        of={JSON.stringify(form)}
        not={missingSecrets(`${form.env}\n${form.command}`)}
        look={showPlan}
        title={`Add ${form.name}`}
        done={`Starting ${form.name}`}
        forget={forget}
        leave={(answer) => openAppliedServices(answer, '')}
      />
      <YamlPreview form={form} />
    </form>
  );
}

const advanced = ['command', 'count', 'env', 'data', 'health', 'memory'] as const;

const hints: Readonly<Record<FormField, string>> = {
  name: 'Other services use this name to reach the service',
  image: 'You can also paste a complete docker run command',
  role: 'The service runs on hosts that have this role',
  port: 'Use 80 for access from other services, or 8080:80 to also publish port 8080 on every host',
  command: 'Overrides the default command of the image',
  count: 'Total number of instances',
  env: 'One NAME=value per line, or paste from a Compose file. Secrets are not kept if you reload the page.',
  data: 'Container paths to persist, one per line. The service then runs as a single instance and moves with its data.',
  health: 'HTTP path that responds when the service is healthy',
  memory: 'Maximum memory per instance',
};
const noRolesHint = `No host has a role yet, so the role ${firstRole} will be created and assigned to all hosts`;

function Fields({ faults }: { readonly faults: FieldErrors }) {
  const drafts = fields();
  const roles = currentRoles();
  const bind = (name: FormField) => ({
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
      <Field
        label="Role"
        {...bind('role')}
        hint={roles.length === 0 ? noRolesHint : hints.role}
        placeholder={roles[0] ?? firstRole}
        choices={roles}
      />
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
      <summary>Show as YAML</summary>
      <pre class="log-text">{formToYaml(form, { mayMove: true })}</pre>
      <p>
        Save this as <code>{form.name}.yaml</code> and run{' '}
        <code>trellis apply -f {form.name}.yaml</code> to create the same service.
      </p>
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
  const form = byField((name) => drafts[name].value);
  return { ...form, role: form.role.trim() || (currentRoles()[0] ?? firstRole) };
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
  const isTaken = store.services.row(form.name.trim()) !== undefined;
  return {
    ...(isTaken ? { name: 'A service with this name already exists' } : {}),
    ...validateForm(form),
  };
}

const cannotMoveNote =
  'The data stays on its initial host and cannot fail over, because no host can hold leases';

async function prepareForm(form: Form): Promise<PreparedFile> {
  const hasData = form.data.trim() !== '';
  const mayMove = hasData && (await canMove(form));
  return {
    params: {
      text: formToYaml(form, { mayMove }),
      fileName: 'the form',
      // Treat the service as if a CLI command had created it, so that the first file that defines it becomes its owner.
      source: 'command',
      ...(currentRoles().length === 0 ? { firstRole: form.role } : {}),
    },
    notes: hasData && !mayMove ? [cannotMoveNote] : [],
  };
}

/**
 * Whether the service's data can move to another host. This requires a host with the service's role that supports
 * leases, which ensure that only one host uses the data at a time.
 */
async function canMove({ name, role }: Form): Promise<boolean> {
  const { hosts, roles } = await callApi('project/ground', { project: name.trim() });
  const able = roles.length === 0 ? hosts : hosts.filter((host) => host.roles.includes(role));
  return able.some(({ leaseFault }) => leaseFault === null);
}

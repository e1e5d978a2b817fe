/** The form that makes a project from a template, or updates one. */
import { signal, useSignal, type Signal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { plainName } from '../../../crdt/compose/project-name.ts';
import type { Variables } from '../../../crdt/compose/variables.ts';
import type { ProjectReport } from '../../../daemon/commands/views/project-report.ts';
import { FilePlan, type PreparedFile } from '../../../daemon/ui/add/file-plan.ts';
import { PlanPart } from '../../../daemon/ui/add/plan-part.tsx';
import {
  domainFault,
  HttpsCheck,
  nameFault,
  RoleField,
  whyNoRole,
} from '../../../daemon/ui/add/project-fields.tsx';
import {
  chosenValues,
  VariableFields,
  whyIncomplete,
} from '../../../daemon/ui/add/variable-fields.tsx';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { discard, draft } from '../../../daemon/ui/data/drafts.ts';
import { hasPermission } from '../../../daemon/ui/data/permissions.ts';
import { useLoaded } from '../../../daemon/ui/data/requests.ts';
import { Field, optionalText, submitting, Switch } from '../../../daemon/ui/parts/forms.tsx';
import { Card } from '../../../daemon/ui/parts/page.tsx';
import { Problem } from '../../../daemon/ui/parts/status.tsx';
import { at, go } from '../../../daemon/ui/route.ts';
import { siblingDomain, type TemplateDetails } from '../answers.ts';

interface InstallProps {
  readonly template: string;
  /** The project to update, or null for a new one. */
  readonly updated: string | null;
}

/** What was typed for each form, and the first value that was generated for each variable, which may have been copied. */
const forms = new Map<
  string,
  { readonly values: Signal<Variables>; readonly generated: Map<string, string> }
>();

export function Install({ template, updated }: InstallProps) {
  const begin = `new template ${template} ${updated}.`;
  const name = draft(
    `${begin}project`,
    updated ?? plainName(template.split('/')[1] ?? '').slice(0, 40),
  );
  const project = name.value.trim();
  const fault = updated === null ? nameFault(project) : undefined;
  const { data, problem } = useLoaded(
    (ended) =>
      callApi(
        'project/templates',
        { word: template, ...(fault === undefined && { project }) },
        { signal: ended },
      ),
    [project],
  );
  if (!data?.details) return problem ? <Problem text={problem} /> : <p class="muted">Loading…</p>;
  return <Form details={data.details} isUpdate={updated !== null} {...{ begin, name, fault }} />;
}

interface FormProps {
  readonly details: TemplateDetails;
  readonly isUpdate: boolean;
  readonly begin: string;
  readonly name: Signal<string>;
  readonly fault: string | undefined;
}

function Form({ details, isUpdate, begin, name, fault }: FormProps) {
  const [plan, project] = [useMemo(() => new FilePlan(), []), name.value.trim()];
  const { needs, values } = variablesOf(begin, details);
  const [role, tls, privileged] = [
    draft(`${begin}role`),
    draft(`${begin}tls`, details.tls ?? 'acme'),
    useSignal(false),
  ];
  const domains = details.addresses.map((one) => ({
    ...one,
    text: draft(`${begin}domain ${one.name}`, one.domain ?? ''),
  }));
  const params = {
    name: details.name,
    project,
    role: optionalText(role),
    set: chosenValues(needs, values.value),
    domain: domains.flatMap((one) =>
      one.text.value.trim() === '' ? [] : `${one.name}=${one.text.value.trim()}`,
    ),
    tls: tls.value === 'off' ? ('off' as const) : ('acme' as const),
    privileged: privileged.value,
  };
  const of = JSON.stringify(params);
  const look = (): void => void plan.look(of, () => Promise.resolve(importOf(params)));
  const not =
    fault ??
    (domains[0]?.text.value.trim() === '' ? 'Enter a domain' : undefined) ??
    whyIncomplete(needs, values.value) ??
    (isUpdate ? undefined : whyNoRole(role.value));
  const forget = (): void => {
    discard(begin);
    forms.delete(begin);
  };
  return (
    <form class="add" onSubmit={submitting(look)}>
      <Card
        title={isUpdate ? `Update ${project} from ${details.name}` : details.name}
        class="about"
        beside={<a href={at(['services', 'new'], { by: 'template' })}>All templates</a>}
      >
        <About details={details} />
        <div class="fields">
          {!isUpdate && <Field label="Project" text={name} fault={fault} />}
          {!isUpdate && <RoleField role={role} />}
          <Domains domains={domains} />
        </div>
        {domains.length > 0 && <HttpsCheck tls={tls} />}
      </Card>
      <VariableFields needs={needs} values={values} />
      {(plan.refusal.value?.needsPrivileges || privileged.value) && hasPermission('admin') && (
        <Switch
          word="Allow access to the host, which can give the application root on it"
          isOn={privileged}
        />
      )}
      <PlanPart
        {...{ plan, of, look, not, forget }}
        title={`Install ${project}`}
        done={`Starting ${project}`}
        leave={() => go(at(['projects', project]))}
      />
    </form>
  );
}

function Domains({
  domains,
}: {
  readonly domains: readonly { name: string; service: string; text: Signal<string> }[];
}) {
  const first = domains[0]?.text.value.trim() || 'app.example.com';
  return domains.map(({ name, service, text }, i) => (
    <Field
      key={name}
      label={i === 0 ? 'Domain' : `Domain of ${name.toLowerCase()}`}
      text={text}
      placeholder={i === 0 ? first : siblingDomain(first, name)}
      hint={`Leads to the service ${service}`}
      fault={domainFault(text.value)}
    />
  ));
}

function variablesOf(begin: string, details: TemplateDetails) {
  if (!forms.has(begin)) forms.set(begin, { values: signal({}), generated: new Map() });
  const { values, generated } = forms.get(begin)!;
  const needs = details.variables.map((need) => {
    if (need.state === 'generated' && !generated.has(need.name))
      generated.set(need.name, need.value);
    return need.state === 'generated' ? { ...need, value: generated.get(need.name)! } : need;
  });
  return { needs, values };
}

function About({ details }: { readonly details: TemplateDetails }) {
  return (
    <>
      <p>
        {details.description}{' '}
        {details.url && (
          <a href={details.url} target="_blank" rel="noreferrer">
            Documentation
          </a>
        )}
      </p>
      <p class="muted">Runs {details.images.join(', ')}</p>
    </>
  );
}

function importOf(params: PreparedFile<'package/import'>['params']): PreparedFile {
  return {
    operation: 'package/import',
    params,
    notes: [],
    report: (answer) => answer as ProjectReport,
  };
}

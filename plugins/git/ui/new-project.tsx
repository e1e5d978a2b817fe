/** Creates a project from a repository. It reads the repository first, and then asks for all that the commit needs. */
import { signal, useSignal } from '@preact/signals';
import { plainName } from '../../../crdt/compose/project-name.ts';
import type { Variables } from '../../../crdt/compose/variables.ts';
import { listed } from '../../../crdt/listed.ts';
import type { GrantNeed } from '../../../daemon/answers/project-needs.ts';
import { replaceCliFlags } from '../../../daemon/ui/add/cli-flags.ts';
import {
  DomainFields,
  domainForm,
  nameFault,
  RoleField,
  whyNoRole,
  type SiteChoice,
} from '../../../daemon/ui/add/project-fields.tsx';
import {
  chosenValues,
  VariableFields,
  whyIncomplete,
} from '../../../daemon/ui/add/variable-fields.tsx';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { discard, draft } from '../../../daemon/ui/data/drafts.ts';
import { useRequest, usePolled } from '../../../daemon/ui/data/requests.ts';
import { CopyButton } from '../../../daemon/ui/parts/copy-button.tsx';
import { Check, Field, optionalText, submitting } from '../../../daemon/ui/parts/forms.tsx';
import { Card } from '../../../daemon/ui/parts/page.tsx';
import { Problem, Warning } from '../../../daemon/ui/parts/status.tsx';
import { Commit } from '../../../daemon/ui/projects/deployment-parts.tsx';
import { at, go } from '../../../daemon/ui/route.ts';
import type { GitInspection } from '../answers.ts';

const begin = 'new git.';

/** These can be secret, so they last only until the page is reloaded. */
const [credentials, values] = [signal(''), signal<Variables>({})];
/** The last inspection, and the parameters that it was made with. */
const inspected = signal<{ readonly of: string; readonly found: GitInspection } | null>(null);

function fields() {
  const withoutLogin = (url: string): string => url.replace(/\/\/[^/]*:[^/]*@/, '//');
  const [project, branch, path, role] = [
    draft(`${begin}project`),
    draft(`${begin}branch`),
    draft(`${begin}path`),
    draft(`${begin}role`),
  ];
  return { url: draft(`${begin}url`, '', withoutLogin), project, branch, path, role };
}

function repositoryNow() {
  const { url, project, branch, path } = fields();
  const named = plainName(/([^/:]+?)(\/?\.git)?\/*$/.exec(url.value.trim())?.[1] ?? '').slice(
    0,
    40,
  );
  return {
    project: optionalText(project) ?? named,
    url: url.value.trim(),
    branch: optionalText(branch),
    ...(path.value.trim() !== '' && { paths: [path.value.trim()] }),
    credentials: optionalText(credentials),
  };
}

async function inspect(set?: Variables): Promise<GitInspection> {
  const repository = repositoryNow();
  const found = await callApi('git/inspect', { ...repository, set });
  inspected.value = { of: JSON.stringify(repository), found };
  return found;
}

function keyOf({ kind, name }: GrantNeed): string {
  return `${kind} ${name}`;
}

/** Stops if the values lead to problems or grants that the user has not seen. Each step can be repeated. */
async function deploy(shown: GitInspection, site: SiteChoice | null): Promise<void> {
  const set = chosenValues(shown.variables, values.value);
  const { project, grants, problems, branch, paths, variables: needs } = await inspect(set);
  const seen = shown.grants.map(keyOf);
  if (
    problems.length > 0 ||
    grants.some((one) => !seen.includes(keyOf(one))) ||
    whyIncomplete(needs, set)
  )
    return;
  const byKind = [...Map.groupBy(grants, ({ kind }) => kind)].map(([kind, own]) => [
    kind,
    own.map(({ name }) => name),
  ]);
  if (grants.length > 0)
    await callApi('project/grant', { project, ...(Object.fromEntries(byKind) as object) });
  const variables = Object.entries(set).map(([name, value]) => ({
    name,
    value,
    ...(needs.some((one) => one.name === name && one.isSecret) && { origin: 'secret' as const }),
  }));
  if (variables.length > 0) await callApi('project/set-variables', { source: project, variables });
  const role = optionalText(fields().role);
  await callApi('git/add', { ...repositoryNow(), branch, paths, role, ...site, noWait: true });
  discard(begin);
  [credentials.value, values.value, inspected.value] = ['', {}, null];
  go(at(['projects', project]));
}

export default function NewFromGit() {
  const { problem, isBusy, attempt } = useRequest();
  const { data: existing } = usePolled('git/ls', {}, 10_000);
  const allowed = useSignal<Readonly<Record<string, boolean>>>({});
  const repository = repositoryNow();
  const found = inspected.value?.of === JSON.stringify(repository) ? inspected.value.found : null;
  const read = found?.deployKey === null ? found : null;
  const domain = domainForm(begin, read?.services ?? []);
  // What belongs to another project is allowed only by a click.
  const isAllowed = (one: GrantNeed): boolean => allowed.value[keyOf(one)] ?? one.kind === 'port';
  const isTaken = existing?.some(({ project }) => project === repository.project);
  const fault =
    repository.url === ''
      ? undefined
      : isTaken
        ? 'A project with this name already exists'
        : nameFault(repository.project);
  const not =
    (repository.url === '' ? 'Enter the URL of a repository' : fault) ??
    (read === null
      ? undefined
      : (whyIncomplete(read.variables, values.value) ??
        whyNoRole(fields().role.value) ??
        domain.not ??
        (read.grants.every(isAllowed) ? undefined : 'Allow what the repository needs')));
  const submit = (): Promise<void> =>
    attempt(() => (read === null ? inspect() : deploy(read, domain.site)));
  return (
    <form class="add" onSubmit={submitting(submit)}>
      <Repository project={repository.project} fault={fault} found={found} />
      {read && <VariableFields needs={read.variables} values={values} />}
      {read && <DomainFields {...domain} />}
      {read && read.grants.length > 0 && (
        <Card title="Access" class="about">
          <p class="muted">
            A repository can use only its own project, and what you allow here. Anyone who can push
            gets this access.
          </p>
          {read.grants.map((one) => (
            <Check
              key={keyOf(one)}
              word={`${grantWords[one.kind]} ${one.name}`}
              isOn={isAllowed(one)}
              onChange={(isOn) => (allowed.value = { ...allowed.value, [keyOf(one)]: isOn })}
            />
          ))}
        </Card>
      )}
      {read?.problems.map((text) => (
        <Problem key={text} text={text} />
      ))}
      <Problem text={problem.value && replaceCliFlags(problem.value)} />
      <div class="buttons">
        <span role="status">{isBusy.value ? 'Reading the repository…' : not}</span>
        <button type="submit" class="main" disabled={isBusy.value || not !== undefined}>
          {read === null ? 'Continue' : 'Deploy'}
        </button>
      </div>
    </form>
  );
}

const grantWords: Readonly<Record<GrantNeed['kind'], string>> = {
  port: 'Publish port',
  domain: 'Use the domain',
  network: 'Join the network',
  image: 'Run and replace the image',
  secret: 'Read the secret',
  service: 'Depend on the service',
};

interface RepositoryProps {
  readonly project: string;
  readonly fault: string | undefined;
  readonly found: GitInspection | null;
}

function Repository({ project, fault, found }: RepositoryProps) {
  const own = fields();
  return (
    <Card title="Repository" class="about">
      <div class="fields">
        <Field
          label="Clone URL"
          text={own.url}
          placeholder="https://git.example.com/team/shop.git"
          hint="For an SSH URL, Trellis generates a deploy key"
        />
        <Field
          label="Credentials"
          text={credentials}
          isPassword
          hint="USER:TOKEN, only for a private repository with an HTTPS URL"
        />
      </div>
      <div class="fields three">
        <Field label="Project" text={own.project} placeholder={project} fault={fault} />
        <Field label="Branch" text={own.branch} placeholder={found?.branch || 'Default branch'} />
        <Field
          label="Compose file"
          text={own.path}
          placeholder={found?.paths[0]?.replace(/^\.$/, 'Top directory') ?? 'Found automatically'}
        />
        <RoleField role={own.role} />
      </div>
      {found?.deployKey && (
        <>
          <Warning>Add this read-only deploy key to the repository, and then continue.</Warning>
          <pre class="line" tabIndex={0}>
            {found.deployKey}
          </pre>
          <div class="buttons">
            <CopyButton text={found.deployKey} />
          </div>
        </>
      )}
      {found?.deployKey === null && (
        <Warning tone="ok" word="Found">
          <Commit of={found.commit} /> {found.message}:{' '}
          {listed(
            found.services.map(({ name }) => name),
            10,
          )}
        </Warning>
      )}
    </Card>
  );
}

/** The Tokens view: access tokens, and the grants of projects. */
import { useSignal } from '@preact/signals';
import type { TokenRow } from '../commands.ts';
import { formatRights } from '../../../daemon/ui/parts/format.ts';
import {
  ActionForm,
  Field,
  splitItems,
  showOnce,
  RequestForm,
  SelectField,
} from '../../../daemon/ui/parts/forms.tsx';
import { AdminButton, AdminAction } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { useAnswer, usePolled } from '../../../daemon/ui/data/requests.ts';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { hasPermission } from '../../../daemon/ui/data/permissions.ts';
import { Age } from '../../../daemon/ui/parts/age.tsx';
import { Badge, Problem } from '../../../daemon/ui/parts/status.tsx';
import { Card, PageOrCard, Table } from '../../../daemon/ui/parts/page.tsx';

export default function Tokens({ project }: Partial<ProjectProps>) {
  const grants = usePolled('project/grants', {}, 5_000);
  const tokens = useAnswer('token/ls', hasPermission('viewer') ? {} : null, grants.refresh);
  const isMeant = (one: Partial<ProjectProps>): boolean =>
    project === undefined || one.project === project;
  const create = (
    <AdminButton opens={<TokenDialog project={project ?? ''} />} label="Create token…" />
  );
  const grant = (
    <AdminButton opens={<GrantDialog project={project ?? ''} />} label="Grant to a project…" />
  );
  const rows = tokens.answer.value?.filter(({ rights }) => rights.some(isMeant));
  return (
    <>
      {hasPermission('viewer') && (
        <PageOrCard
          title="Tokens"
          project={project}
          of={{ data: tokens.answer.value, problem: tokens.problem.value }}
          buttons={create}
        >
          <Table
            label="Tokens"
            rows={rows}
            by="name"
            empty="With a token, a CI job deploys a project without a login."
          >
            {tokenCells}
          </Table>
        </PageOrCard>
      )}
      <Card id="grants" title="Grants" class="about" beside={grant}>
        <Problem text={grants.problem} />
        <Table
          label="Grants"
          rows={grants.data?.filter(isMeant)}
          empty="Tokens, Git and limited operators need a grant to use a new domain or port."
        >
          {(one) => ({
            Project: one.project,
            Kind: one.kind,
            Name: one.name,
            Actions: <AdminAction {...grantAction('Revoke', one)} label="Revoke…" />,
          })}
        </Table>
      </Card>
    </>
  );
}

function tokenCells({ name, rights, expiresAt, isExpired, lastUsedAt }: TokenRow) {
  const removal: Action = {
    title: `Revoke ${name}`,
    call: 'token/rm',
    params: { name },
    hasNoPlan: true,
    about: ['The token stops working on all hosts. This cannot be undone.'],
    word: 'Revoke',
    done: `Revoked ${name}`,
  };
  return {
    Name: name,
    Permissions: formatRights(rights),
    Expires: isExpired ? (
      <Badge tone="warn" label="Expired" />
    ) : (
      (expiresAt?.slice(0, 10) ?? 'Never')
    ),
    'Last use': lastUsedAt === null ? 'Never' : <Age of={lastUsedAt} />,
    Actions: <AdminAction {...removal} label="Revoke…" />,
  };
}

function TokenDialog({ project }: ProjectProps) {
  const [name, projects, days] = [useSignal(''), useSignal(project), useSignal('90')];
  const create = async (): Promise<void> => {
    const expiry = days.value.trim() !== '' && { expiresMs: Number(days.value) * 86_400_000 };
    const made = await callApi('token/create', {
      name: name.value.trim(),
      projects: splitItems(projects),
      ...expiry,
    });
    showOnce(
      `Token ${made.name}`,
      'Give this token to your CI job.',
      `TRELLIS_HOST=${made.host}\nTRELLIS_TOKEN=${made.token}`,
    );
  };
  return (
    <RequestForm title="Create token" word="Create" onSubmit={create}>
      <Field label="Name" text={name} placeholder="ci" />
      <Field
        label="Projects"
        text={projects}
        hint="Without a project, the token can do all that an operator can"
      />
      <Field label="Expires after days" text={days} hint="Leave it empty for no expiry" />
    </RequestForm>
  );
}

type Grant = Readonly<Record<'project' | 'kind' | 'name', string>>;

function grantAction(word: 'Grant' | 'Revoke', { project, kind, name }: Grant): Action {
  const call = word === 'Grant' ? 'project/grant' : 'project/revoke';
  return {
    title: `${word} ${kind} ${name}`,
    call,
    params: { project, [kind]: [name] },
    word,
    done: `Changed the grants of ${project}`,
  };
}

function GrantDialog(props: ProjectProps) {
  const [project, kind, name] = [useSignal(props.project), useSignal('domain'), useSignal('')];
  const grant = { project: project.value.trim(), kind: kind.value, name: name.value };
  return (
    <ActionForm title="Grant to a project" action={grantAction('Grant', grant)}>
      <Field label="Project" text={project} placeholder="shop" />
      <SelectField
        label="Kind"
        value={kind}
        choices={['domain', 'port', 'network', 'image', 'secret', 'service']}
      />
      <Field label="Name or number" text={name} />
    </ActionForm>
  );
}

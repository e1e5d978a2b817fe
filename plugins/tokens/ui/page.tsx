/** The Tokens view: access tokens, and the grants of projects. */
import { useSignal } from '@preact/signals';
import {
  ActionForm,
  AdminButton,
  confirmAction,
  Dialog,
  Field,
  FormDialog,
  notice,
  Select,
  type Action,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import { call, useAnswer, usePolled, useRequest } from '../../../daemon/sdk/ui-data.ts';
import {
  Age,
  Badge,
  Card,
  DataTable,
  Empty,
  PageHead,
  Problem,
  Row,
} from '../../../daemon/sdk/ui-parts.ts';
import type { NewToken, TokenRow } from '../commands.ts';

export default function Tokens() {
  const open = useSignal<'token' | 'grant' | null>(null);
  const all = usePolled('token/ls', {}, 5_000, `${notice.value?.text} ${open.value}`);
  const grants = useAnswer('project/grants', {}, all.refresh).answer.value ?? [];
  const close = (): void => void (open.value = null);
  return (
    <>
      <PageHead title="Tokens" of={all}>
        <AdminButton onClick={() => (open.value = 'token')} label="Create token…" />
        <AdminButton onClick={() => (open.value = 'grant')} label="Grant to a project…" />
      </PageHead>
      {all.data?.length === 0 && (
        <Empty title="No tokens yet">
          With a token, a CI job deploys a project without a login.
        </Empty>
      )}
      {Boolean(all.data?.length) && (
        <DataTable
          label="Tokens"
          columns={['Name', 'Permissions', 'Expires', 'Last use', 'Actions']}
        >
          {all.data?.map((row) => (
            <Token key={row.name} {...row} />
          ))}
        </DataTable>
      )}
      {grants.length > 0 && (
        <Card id="grants" title="Grants of projects">
          <DataTable label="Grants" columns={['Project', 'Kind', 'Name', 'Actions']}>
            {grants.map(({ project, kind, name }) => {
              const revoke = () => confirmAction(grantAction('Revoke', project, kind, name));
              return (
                <Row
                  key={[project, kind, name].join()}
                  cells={[project, kind, name, <AdminButton onClick={revoke} label="Revoke…" />]}
                />
              );
            })}
          </DataTable>
        </Card>
      )}
      {open.value === 'token' && <TokenDialog onClose={close} />}
      {open.value === 'grant' && <GrantDialog onClose={close} />}
    </>
  );
}

function Token({ name, rights, expiresAt, isExpired, lastUsedAt }: TokenRow) {
  const removal: Action = {
    title: `Revoke ${name}`,
    call: 'token/rm',
    params: { name },
    hasNoPlan: true,
    about: ['The token stops working on all hosts. This cannot be undone.'],
    word: 'Revoke',
    done: `Revoked ${name}`,
  };
  return (
    <Row
      cells={[
        name,
        rights
          .map(
            ({ right, project = '', env }) => `${right} ${project} in ${env ?? 'all environments'}`,
          )
          .join(', '),
        isExpired ? <Badge tone="warn" label="Expired" /> : (expiresAt?.slice(0, 10) ?? 'Never'),
        lastUsedAt === null ? 'Never' : <Age of={lastUsedAt} />,
        <AdminButton onClick={() => confirmAction(removal)} label="Revoke…" />,
      ]}
    />
  );
}

function TokenDialog({ onClose }: Closable) {
  const [name, projects, days] = [useSignal(''), useSignal(''), useSignal('90')];
  const made = useSignal<NewToken | null>(null);
  const { problem, isBusy, attempt } = useRequest();
  const create = async (): Promise<void> => {
    const expiry = days.value.trim() !== '' && { expiresMs: Number(days.value) * 86_400_000 };
    made.value = await call('token/create', {
      name: name.value.trim(),
      projects: projects.value.split(/[\s,]+/).filter(Boolean),
      ...expiry,
    });
  };
  if (made.value !== null)
    return (
      <Dialog title={`Token ${made.value.name}`} onClose={onClose}>
        <p>Set these variables in your CI job. The token is shown only once.</p>
        <pre
          class="line"
          tabIndex={0}
        >{`TRELLIS_HOST=${made.value.host}\nTRELLIS_TOKEN=${made.value.token}`}</pre>
      </Dialog>
    );
  return (
    <FormDialog
      title="Create token"
      onClose={onClose}
      word="Create"
      disabled={isBusy.value}
      onSubmit={() => attempt(create)}
    >
      <Field label="Name" text={name} placeholder="ci" />
      <Field
        label="Projects"
        text={projects}
        hint="Without a project, the token can do all that an operator can"
      />
      <Field label="Expires after days" text={days} hint="Leave it empty for no expiry" />
      <Problem text={problem.value} />
    </FormDialog>
  );
}

function grantAction(
  word: 'Grant' | 'Revoke',
  project: string,
  kind: string,
  name: string,
): Action {
  const call = word === 'Grant' ? 'project/grant' : 'project/revoke';
  return {
    title: `${word} ${kind} ${name}`,
    call,
    params: { project, [kind]: [name] },
    word,
    done: `Changed the grants of ${project}`,
  };
}

function GrantDialog({ onClose }: Closable) {
  const [project, kind, name] = [useSignal(''), useSignal('domain'), useSignal('')];
  return (
    <ActionForm
      title="Grant to a project"
      action={grantAction('Grant', project.value.trim(), kind.value, name.value)}
      onClose={onClose}
    >
      <Field label="Project" text={project} placeholder="shop" />
      <label>
        Kind
        <Select
          value={kind.value}
          choices={['domain', 'port', 'network', 'image', 'secret']}
          onChange={(one) => (kind.value = one)}
        />
      </label>
      <Field label="Name or number" text={name} />
    </ActionForm>
  );
}

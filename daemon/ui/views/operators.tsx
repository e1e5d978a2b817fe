/** Lists operators and their logins. Admins invite and remove operators, and grant permissions. */
import { page } from '../data/base-path.ts';
import { Logins } from './logins.tsx';
import { usePolled } from '../data/requests.ts';
import { PageHead, Table } from '../parts/page.tsx';
import { AdminButton, AdminAction } from '../parts/buttons.tsx';
import { Badge } from '../parts/status.tsx';
import { statusLabel } from '../parts/tone.ts';
import { formatRights } from '../parts/format.ts';
import { useSignal } from '@preact/signals';
import {
  splitItems,
  optionalText,
  showOnce,
  RequestForm,
  Field,
  SelectField,
} from '../parts/forms.tsx';
import { callApi } from '../data/api.ts';
import { actionNotice } from '../actions/action.ts';
import { store, cluster } from '../data/store.ts';
import { composeProjectOf } from '../services/list-order.ts';

const permissions = [
  ['operator', 'Operator: deploy and manage everything'],
  ['project', 'Operator of some projects only'],
  ['viewer', 'Viewer: read only'],
  ['admin', 'Admin: also manage people and hosts as root'],
] as const;

export default function Operators() {
  const all = usePolled('operator/ls', {}, 5_000);
  return (
    <>
      <PageHead title="Operators" of={all}>
        <AdminButton class="main" label="Add operator…" opens={<PermissionForm />} />
      </PageHead>
      <Table label="Operators" isCard rows={all.data} by="key">
        {({ name, state, rights }) => ({
          Operator: <b>{name}</b>,
          Status: <Badge tone={state === 'active' ? 'ok' : 'idle'} label={statusLabel(state)} />,
          Permissions: formatRights(rights),
          Actions: (
            <div class="buttons">
              {state === 'active' && (
                <AdminButton label="Grant…" opens={<PermissionForm operator={name} />} />
              )}
              <AdminAction
                title={`Remove ${name}`}
                call="operator/rm"
                params={{ name }}
                isToldInLines
                typed={name}
                word="Remove"
                done={`Removed ${name}`}
              />
            </div>
          ),
        })}
      </Table>
      <Logins />
    </>
  );
}

/** Invites a new operator, or grants another permission to `operator`. */
function PermissionForm({ operator }: { readonly operator?: string }) {
  const [name, projects, env] = [useSignal(operator ?? ''), useSignal(''), useSignal('')];
  const right = useSignal<(typeof permissions)[number][0]>('operator');
  const isLimited = right.value === 'project';
  const save = async (): Promise<void> => {
    const scope =
      right.value === 'project'
        ? { right: 'operator' as const, projects: splitItems(projects) }
        : { right: right.value };
    const params = { name: name.value.trim(), env: optionalText(env), ...scope };
    if (operator === undefined) {
      const { code } = await callApi('operator/add', params);
      const about = `Send this link privately. With it, ${params.name} chooses a passphrase within a day.`;
      showOnce(
        `Invitation for ${params.name}`,
        about,
        `${location.origin}${page}#${new URLSearchParams({ enroll: code })}`,
      );
    } else await callApi('operator/grant', params);
    actionNotice.value = {
      text: `${operator ? 'Changed the permissions of' : 'Invited'} ${params.name}`,
      hash: null,
    };
  };
  return (
    <RequestForm
      title={operator ? `Grant to ${operator}` : 'Add operator'}
      word={operator ? 'Grant' : 'Create invitation'}
      disabled={isLimited && splitItems(projects).length === 0}
      onSubmit={save}
    >
      {operator === undefined && <Field label="Name" text={name} placeholder="ben" />}
      <SelectField label="Permission" value={right} choices={permissions} />
      {isLimited && (
        <Field
          label="Projects"
          text={projects}
          hint="Separated by commas"
          choices={[...new Set(store.services.all().flatMap((one) => composeProjectOf(one) ?? []))]}
        />
      )}
      <SelectField
        label="Environment"
        value={env}
        choices={[['', 'All environments'], ...(cluster()?.environments ?? [])]}
      />
      <p class="muted">To reduce permissions later, remove the operator and add them again.</p>
    </RequestForm>
  );
}

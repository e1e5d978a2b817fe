/** The Single sign-on view: the issuer, and the permissions of its groups. */
import { useSignal } from '@preact/signals';
import { formatRights } from '../../../daemon/ui/parts/format.ts';
import type { GroupMapping, OidcStatus } from '../commands.ts';
import { AdminAction, AdminButton } from '../../../daemon/ui/parts/buttons.tsx';
import { closeDialog } from '../../../daemon/ui/parts/open-dialog.ts';
import { Field, RequestForm, SelectField, splitItems } from '../../../daemon/ui/parts/forms.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { page as basePath } from '../../../daemon/ui/data/base-path.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { Card, PageOrCard, Table } from '../../../daemon/ui/parts/page.tsx';

const turnOff: Action = {
  title: 'Turn off single sign-on',
  call: 'oidc/off',
  params: {},
  hasNoPlan: true,
  about: ['All mappings are removed, and their logins end. Passphrases keep working.'],
  word: 'Turn off',
  done: 'Turned off single sign-on',
};

export default function SingleSignOn() {
  const status = usePolled('oidc/show', {}, 5_000);
  const issuer = status.data?.issuer ?? null;
  const buttons = (
    <>
      <AdminButton
        opens={<IssuerDialog issuer={issuer} />}
        label={issuer ? 'Change…' : 'Set up…'}
      />
      {issuer && <AdminAction {...turnOff} label="Turn off…" />}
    </>
  );
  return (
    <>
      <PageOrCard title="Single sign-on" project={undefined} of={status} buttons={buttons}>
        <p>
          {issuer === null
            ? 'With an OpenID Connect issuer, people log in with their own accounts.'
            : `People log in at ${issuer.url}, where Trellis is the client ${issuer.clientId}.`}
        </p>
        <p>
          Register this redirect URI at the issuer:{' '}
          <code>{`${location.origin}${basePath}login`}</code>
        </p>
      </PageOrCard>
      {issuer && (
        <Card
          id="groups"
          title="Groups"
          class="about"
          beside={<AdminButton opens={<GroupDialog />} label="Map a group…" />}
        >
          <Table
            label="Groups"
            rows={status.data?.mappings}
            by="name"
            empty="Nobody can log in through the issuer until a group is mapped."
          >
            {groupCells}
          </Table>
        </Card>
      )}
    </>
  );
}

function groupCells({ group, name, rights }: GroupMapping) {
  const removal: Action = {
    title: `Remove ${group}`,
    call: 'oidc/unmap',
    params: { group },
    hasNoPlan: true,
    about: ["The logins of the group's members end on all hosts."],
    word: 'Remove',
    done: `Removed ${group}`,
  };
  return {
    Group: group,
    Permissions: formatRights(rights),
    'Name in the history': name,
    Actions: <AdminAction {...removal} label="Remove…" />,
  };
}

function IssuerDialog({ issuer }: Pick<OidcStatus, 'issuer'>) {
  const [url, clientId] = [useSignal(issuer?.url ?? ''), useSignal(issuer?.clientId ?? '')];
  const [secret, groupsClaim] = [useSignal(''), useSignal(issuer?.groupsClaim ?? 'groups')];
  const save = async (): Promise<void> => {
    await callApi('oidc/set', {
      url: url.value,
      clientId: clientId.value.trim(),
      groupsClaim: groupsClaim.value.trim(),
      ...(secret.value !== '' && { clientSecret: secret.value }),
    });
    closeDialog();
  };
  return (
    <RequestForm title="Set up single sign-on" word="Save" onSubmit={save}>
      <Field label="Issuer URL" text={url} placeholder="https://auth.example.com" />
      <Field label="Client ID" text={clientId} />
      <Field
        label="Client secret"
        text={secret}
        isPassword
        hint={issuer?.hasClientSecret ? 'Leave it empty to keep it' : 'A public client has none'}
      />
      <Field label="Groups claim" text={groupsClaim} />
    </RequestForm>
  );
}

function GroupDialog() {
  const [group, right, projects] = [useSignal(''), useSignal('viewer'), useSignal('')];
  const save = async (): Promise<void> => {
    await callApi('oidc/map', {
      group: group.value.trim(),
      right: right.value === 'viewer' ? 'viewer' : 'operator',
      projects: splitItems(projects),
    });
    closeDialog();
  };
  return (
    <RequestForm title="Map a group" word="Map" onSubmit={save}>
      <Field label="Group" text={group} placeholder="shop-team" />
      <SelectField label="Permission" value={right} choices={['viewer', 'operator']} />
      <Field
        label="Projects"
        text={projects}
        hint="An operator is limited to these projects. A viewer can also manage them"
      />
    </RequestForm>
  );
}

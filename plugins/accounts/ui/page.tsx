/** The Accounts view: who can log in to which hosts, with which SSH keys. */
import { useSignal } from '@preact/signals';
import type { AccountRow } from '../operations/answers.ts';
import { parseKeys } from '../schema/keys.ts';
import {
  ActionForm,
  Field,
  optionalText,
  Switch,
  AdminAction,
  AdminButton,
  currentRoles,
  usePolled,
  Badge,
  Reason,
  Card,
  Empty,
  PageHead,
  Table,
  withNote,
  type Action,
  type ActionCall,
} from '../../../daemon/sdk/ui.ts';

const pollIntervalMs = 5_000;

const badges = {
  ready: { tone: 'ok', label: 'Ready' },
  pending: { tone: 'warn', label: 'Pending' },
  failed: { tone: 'bad', label: 'Failed' },
} as const;

export default function Accounts() {
  const accounts = usePolled('account/ls', {}, pollIntervalMs);
  return (
    <>
      <PageHead title="Accounts" of={accounts}>
        <AdminButton label="Add account" opens={<AddDialog account="" />} />
      </PageHead>
      {accounts.data?.length === 0 && (
        <Empty title="No accounts yet">
          An account lets a person log in to the hosts with their SSH key.
        </Empty>
      )}
      {accounts.data?.map((row) => (
        <Account key={row.name} row={row} />
      ))}
    </>
  );
}

function Account({ row }: { readonly row: AccountRow }) {
  const { name, role, hasSudo, keys, hosts, source } = row;
  const isEditable = source === 'command';
  const button = (word: string, call: ActionCall<'account/rm' | 'account/set'>) => {
    const [title, done] = [`${word}: ${name}`, `Updated the access of ${name}`];
    return <AdminAction {...call} title={title} word={word} done={done} isToldInLines />;
  };
  const groups = [...Map.groupBy(hosts, ({ state, reason }) => `${state} ${reason}`).values()];
  const scope = role === null ? 'All hosts' : `Hosts with role ${role}`;
  const about = `${scope} · ${hasSudo ? 'Sudo' : 'No sudo'}${isEditable ? '' : ` · Declared in ${source}`}`;
  return (
    <Card title={name} beside={<span class="muted">{about}</span>}>
      <Table label={`Keys of ${name}`} rows={keys} by="fingerprint">
        {({ fingerprint, comment, options }) => ({
          Comment: comment,
          Fingerprint: withNote(<code>{fingerprint}</code>, options),
          Actions:
            isEditable &&
            button('Remove key', { call: 'account/rm', params: { name, key: fingerprint } }),
        })}
      </Table>
      <Table label={`Hosts of ${name}`} rows={groups}>
        {(own) => ({
          Hosts: own.map((host) => host.name).join(', '),
          Status: <Badge {...badges[own[0]!.state]} />,
          Details: own[0]!.reason !== '' && <Reason text={own[0]!.reason} todo={own[0]!.todo} />,
        })}
      </Table>
      {isEditable && (
        <div class="buttons">
          <AdminButton label="Add key" opens={<AddDialog account={name} />} />
          {button(hasSudo ? 'Revoke sudo' : 'Allow sudo', {
            call: 'account/set',
            params: { name, sudo: hasSudo ? 'off' : 'on' },
          })}
          {button('Remove account', { call: 'account/rm', params: { name } })}
        </div>
      )}
    </Card>
  );
}

function AddDialog({ account }: { readonly account: string }) {
  // The form is not saved as a draft, because people paste private keys by mistake.
  const [name, role, text] = [useSignal(account), useSignal(''), useSignal('')];
  const sudo = useSignal(false);
  const parsed = parseKeys(text.value);
  const isComplete = 'keys' in parsed && parsed.keys.length > 0 && name.value.trim() !== '';
  const title = account === '' ? 'Add account' : `Add key to ${account}`;
  const params = {
    name: name.value.trim(),
    keys: [text.value],
    sudo: sudo.value,
    role: optionalText(role),
  };
  const done = `Updated the access of ${params.name}`;
  const action: Action = { title, call: 'account/add', params, word: 'Grant access', done };
  return (
    <ActionForm action={action} disabled={!isComplete} isWide>
      {account === '' && <Field label="User name" text={name} />}
      <Field
        label="Public keys"
        text={text}
        rows={4}
        isCode
        hint="The contents of a file such as ~/.ssh/id_ed25519.pub"
        fault={'fault' in parsed ? `This text ${parsed.fault.replaceAll('`', '')}` : undefined}
      />
      {account === '' && (
        <>
          <Field
            label="Role"
            text={role}
            choices={currentRoles()}
            hint="Leave empty for all hosts"
          />
          <Switch word="Allow sudo without a password" isOn={sudo} />
        </>
      )}
    </ActionForm>
  );
}

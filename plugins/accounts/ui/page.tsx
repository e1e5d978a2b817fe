/** The Accounts view: who can log in to which hosts, with which SSH keys. */
import { useSignal } from '@preact/signals';
import {
  ActionForm,
  AdminAction,
  AdminButton,
  Field,
  notice,
  optional,
  Switch,
  type Action,
  type ActionCall,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import { store, usePolled } from '../../../daemon/sdk/ui-data.ts';
import {
  Badge,
  DataTable,
  Empty,
  ListTable,
  PageHead,
  Reason,
  Row,
} from '../../../daemon/sdk/ui-parts.ts';
import type { AccountRow } from '../operations/answers.ts';
import { parseKeys } from '../schema/keys.ts';

const pollIntervalMs = 5_000;
const keyColumns = ['Comment', 'Fingerprint', 'Actions'];
const hostColumns = ['Hosts', 'Status', 'Details'];

const badges = {
  ready: { tone: 'ok', label: 'Ready' },
  pending: { tone: 'warn', label: 'Pending' },
  failed: { tone: 'bad', label: 'Failed' },
} as const;

export default function Accounts() {
  const newest = notice.value?.hash ?? '';
  const accounts = usePolled('account/ls', {}, pollIntervalMs, newest);
  /** The account to add keys to, '' for a new account, or null while the form is closed. */
  const adding = useSignal<string | null>(null);
  return (
    <>
      <PageHead title="Accounts" of={accounts}>
        <AdminButton label="Add account" onClick={() => (adding.value = '')} />
      </PageHead>
      {accounts.data?.length === 0 && (
        <Empty title="No accounts yet">
          An account lets a person log in to the hosts with their SSH key.
        </Empty>
      )}
      {accounts.data?.map((row) => (
        <Account key={row.name} row={row} onAddKey={() => (adding.value = row.name)} />
      ))}
      {adding.value !== null && (
        <AddDialog account={adding.value} onClose={() => (adding.value = null)} />
      )}
    </>
  );
}

function Account({ row, onAddKey }: { readonly row: AccountRow; readonly onAddKey: () => void }) {
  const { name, role, hasSudo, keys, hosts, source } = row;
  const isEditable = source === 'command';
  const button = (word: string, call: ActionCall<'account/rm' | 'account/set'>) => {
    const [title, done] = [`${word}: ${name}`, `Updated the access of ${name}`];
    return <AdminAction {...call} title={title} word={word} done={done} isToldInLines />;
  };
  const groups = [...Map.groupBy(hosts, ({ state, reason }) => `${state} ${reason}`)];
  return (
    <section class="card" aria-labelledby={`account-${name}`}>
      <div class="over-list">
        <h2 id={`account-${name}`}>{name}</h2>
        <span class="muted">
          {role === null ? 'All hosts' : `Hosts with role ${role}`} · {hasSudo ? 'Sudo' : 'No sudo'}
          {!isEditable && ` · Declared in ${source}`}
        </span>
      </div>
      <ListTable label={`Keys of ${name}`} columns={keyColumns} rows={keys} by="fingerprint">
        {({ fingerprint, comment, options }) => [
          comment,
          <>
            <code>{fingerprint}</code>
            {options !== '' && <small>{options}</small>}
          </>,
          isEditable &&
            button('Remove key', { call: 'account/rm', params: { name, key: fingerprint } }),
        ]}
      </ListTable>
      <DataTable label={`Hosts of ${name}`} columns={hostColumns}>
        {groups.map(([key, own]) => (
          <Row
            key={key}
            cells={[
              own.map((host) => host.name).join(', '),
              <Badge {...badges[own[0]!.state]} />,
              own[0]!.reason !== '' && <Reason text={own[0]!.reason} todo={own[0]!.todo} />,
            ]}
          />
        ))}
      </DataTable>
      {isEditable && (
        <div class="buttons">
          <AdminButton label="Add key" onClick={onAddKey} />
          {button(hasSudo ? 'Revoke sudo' : 'Allow sudo', {
            call: 'account/set',
            params: { name, sudo: hasSudo ? 'off' : 'on' },
          })}
          {button('Remove account', { call: 'account/rm', params: { name } })}
        </div>
      )}
    </section>
  );
}

function AddDialog({ account, onClose }: Closable & { readonly account: string }) {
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
    role: optional(role),
  };
  const done = `Updated the access of ${params.name}`;
  const action: Action = { title, call: 'account/add', params, word: 'Grant access', done };
  const roles = [...new Set(store.hosts.all().flatMap((host) => host.roles))];
  return (
    <ActionForm action={action} disabled={!isComplete} isWide onClose={onClose}>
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
          <Field label="Role" text={role} choices={roles} hint="Leave empty for all hosts" />
          <Switch word="Allow sudo without a password" isOn={sudo} />
        </>
      )}
    </ActionForm>
  );
}

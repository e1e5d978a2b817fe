/** The Network view: the private network, floating addresses, network servers, and outgoing traffic. */
import { useSignal } from '@preact/signals';
import {
  ActionForm,
  AdminButton,
  confirmAction,
  Field,
  notice,
  type Action,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import { store, usePolled, type Params } from '../../../daemon/sdk/ui-data.ts';
import {
  Badge,
  Card,
  Connections,
  DataTable,
  ListTable,
  MessageText,
  PageHead,
  Row,
} from '../../../daemon/sdk/ui-parts.ts';
import type { FloatingAddressRow } from '../../address/service.ts';
import type { NetworkServerRow } from '../answers.ts';
import { capitalize } from '../../../daemon/ui/parts/format.ts';

const pollIntervalMs = 3_000;

const tones = {
  holding: 'ok',
  running: 'ok',
  standby: 'idle',
  installing: 'warn',
  starting: 'warn',
  unavailable: 'warn',
  failed: 'bad',
  unknown: 'unknown',
} as const;

const serverKeys = {
  role: 'The role whose hosts run the server',
  upstream: 'The servers that it relies on',
  local: 'Existing servers to use instead',
};

const groups = [
  [
    'network',
    'Private network',
    {
      encrypt: 'Encryption between hosts: on or off',
      range: 'The addresses of the hosts, by default 10.212.0.0/16',
      mtu: 'The largest packet, by default detected',
    },
  ],
  [
    'ports',
    'Public ports',
    { range: 'The ports that services are allocated, such as 30000-30999' },
  ],
  ['dns', 'DNS', serverKeys],
  ['time', 'Time', serverKeys],
  ['mail', 'Mail relay', serverKeys],
  [
    'outgoing',
    'Outgoing traffic',
    {
      deny: 'Traffic to reject: dns, mail or all',
      allow: 'Networks that stay reachable',
      role: 'Roles whose hosts are exempt',
    },
  ],
] as const;

export default function Network() {
  const newest = notice.value?.hash ?? '';
  const addresses = usePolled('address/ls', {}, pollIntervalMs, newest);
  const servers = usePolled('server/ls', {}, pollIntervalMs, newest).data;
  const env = usePolled('env/show', {}, pollIntervalMs, newest).data;
  const editing = useSignal<Setting | null>(null);
  return (
    <>
      <PageHead title="Network" of={addresses}>
        <span class="muted">Only admins can change these settings</span>
      </PageHead>
      <Connections />
      {addresses.data !== null && <Addresses rows={addresses.data} />}
      {env !== null &&
        groups.map(([group, title, keys]) => (
          <Card key={group} title={title}>
            <Hosts hosts={servers?.find(({ kind }) => kind === group)?.hosts ?? []} />
            <DataTable
              label={`${title} settings`}
              columns={['Setting', 'Value', 'Details', 'Actions']}
            >
              {Object.entries(keys).map(([key, hint]) => {
                const name = `${group}.${key}` as Setting['name'];
                const value = env.settings?.[name] ?? '';
                const edit = (
                  <AdminButton
                    label="Edit"
                    onClick={() => (editing.value = { name, hint, value })}
                  />
                );
                return <Row key={key} cells={[name, value || 'Not set', hint, edit]} />;
              })}
            </DataTable>
          </Card>
        ))}
      {editing.value !== null && (
        <SettingDialog {...editing.value} onClose={() => (editing.value = null)} />
      )}
    </>
  );
}

function Addresses({ rows }: { readonly rows: readonly FloatingAddressRow[] }) {
  const isAdding = useSignal(false);
  const remove = ({ role, address }: FloatingAddressRow): void =>
    confirmAction({
      title: `Remove ${address} from role ${role}`,
      call: 'address/rm',
      params: { role },
      word: 'Remove address',
      done: `Removed ${address}`,
    });
  return (
    <Card title="Floating addresses">
      {rows.length === 0 ? (
        <p>
          A floating address moves to another host of its role when the host that holds it fails.
        </p>
      ) : (
        <ListTable
          label="Addresses"
          columns={['Address', 'Role', 'Hosts', 'Actions']}
          rows={rows}
          by="role"
        >
          {(row) => [
            row.address,
            row.role,
            <Hosts hosts={row.hosts} />,
            <AdminButton label="Remove" onClick={() => remove(row)} />,
          ]}
        </ListTable>
      )}
      <div class="buttons">
        <AdminButton label="Set address" onClick={() => (isAdding.value = true)} />
      </div>
      {isAdding.value && <AddressDialog onClose={() => (isAdding.value = false)} />}
    </Card>
  );
}

function Hosts({ hosts }: Pick<FloatingAddressRow | NetworkServerRow, 'hosts'>) {
  return (
    <>
      {hosts.map(({ name, state, reason }) => (
        <p key={name}>
          {name} <Badge tone={tones[state]} label={capitalize(state)} />{' '}
          <MessageText text={reason} />
        </p>
      ))}
    </>
  );
}

function AddressDialog({ onClose }: Closable) {
  const [role, address] = [useSignal(''), useSignal('')];
  const params = { role: role.value.trim(), address: address.value.trim() };
  const action: Action = {
    title: 'Set a floating address',
    call: 'address/set',
    params,
    word: 'Save',
    done: `Saved the address of role ${params.role}`,
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <Field
        label="Role"
        text={role}
        choices={[...new Set(store.hosts.all().flatMap(({ roles }) => roles))]}
      />
      <Field
        label="Address"
        text={address}
        hint="An unused IP address in the network of the hosts"
      />
    </ActionForm>
  );
}

interface Setting {
  readonly name: Params<'env/set'>['key'];
  readonly hint: string;
  readonly value: string;
}

function SettingDialog({ name, hint, value, onClose }: Closable & Setting) {
  const text = useSignal(value);
  const params = { key: name, value: (text.value.trim() || 'off').split(/\s+/) };
  return (
    <ActionForm
      action={{
        title: `Change ${name}`,
        call: 'env/set',
        isToldInLines: true,
        params,
        word: 'Save',
        done: `Saved ${name}`,
      }}
      onClose={onClose}
    >
      <Field label="Value" text={text} hint={`${hint}. Leave empty to clear the setting.`} />
    </ActionForm>
  );
}

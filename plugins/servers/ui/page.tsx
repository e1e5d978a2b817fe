/** The Network view: the private network, floating addresses, network servers, and outgoing traffic. */
import { useSignal } from '@preact/signals';
import type { FloatingAddressRow } from '../../address/service.ts';
import type { NetworkServerRow } from '../commands.ts';
import {
  capitalize,
  ActionForm,
  Field,
  AdminButton,
  AdminAction,
  currentRoles,
  usePolled,
  Badge,
  MessageText,
  Card,
  PageHead,
  Table,
  Connections,
  type Action,
  type Params,
} from '../../../daemon/sdk/ui.ts';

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
  [
    'dns',
    'Records for sites',
    {
      records: 'Enter on to keep the records of sites pointing to their working load balancers',
      secret: "The secret with the DNS provider's credentials, if it differs from acme.dnsSecret",
      ttl: "In seconds; the default is 30, or the provider's minimum",
    },
  ],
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
  const addresses = usePolled('address/ls', {}, pollIntervalMs);
  const servers = usePolled('server/ls', {}, pollIntervalMs).data;
  const env = usePolled('env/show', {}, pollIntervalMs).data;
  return (
    <>
      <PageHead title="Network" of={addresses}>
        <span class="muted">Only admins can change these settings</span>
      </PageHead>
      <Connections />
      {addresses.data !== null && <Addresses rows={addresses.data} />}
      {env !== null &&
        groups.map(([group, title, keys]) => (
          <Card key={title} title={title}>
            {'upstream' in keys && (
              <Hosts hosts={servers?.find(({ kind }) => kind === group)?.hosts ?? []} />
            )}
            <Table label={`${title} settings`} rows={Object.entries(keys)}>
              {([key, hint]) => {
                const name = `${group}.${key}` as Setting['name'];
                const value = env.settings?.[name] ?? '';
                const dialog = <SettingDialog name={name} hint={hint} value={value} />;
                const edit = <AdminButton label="Edit" opens={dialog} />;
                return { Setting: name, Value: value || 'Not set', Details: hint, Actions: edit };
              }}
            </Table>
          </Card>
        ))}
    </>
  );
}

function Addresses({ rows }: { readonly rows: readonly FloatingAddressRow[] }) {
  const remove = ({ role, address }: FloatingAddressRow): Action => ({
    title: `Remove ${address} from role ${role}`,
    call: 'address/rm',
    params: { role },
    word: 'Remove address',
    done: `Removed ${address}`,
  });
  return (
    <Card title="Floating addresses">
      {rows.length === 0 && (
        <p>
          A floating address moves to another host of its role when the host that holds it fails.
        </p>
      )}
      <Table label="Addresses" rows={rows} by="role">
        {(row) => ({
          Address: row.address,
          Role: row.role,
          Hosts: <Hosts hosts={row.hosts} />,
          Actions: <AdminAction {...remove(row)} label="Remove" />,
        })}
      </Table>
      <div class="buttons">
        <AdminButton label="Set address" opens={<AddressDialog />} />
      </div>
    </Card>
  );
}

function Hosts({ hosts }: Pick<FloatingAddressRow | NetworkServerRow, 'hosts'>) {
  return hosts.map(({ name, state, reason }) => (
    <p key={name}>
      {name} <Badge tone={tones[state]} label={capitalize(state)} /> <MessageText text={reason} />
    </p>
  ));
}

function AddressDialog() {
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
    <ActionForm action={action}>
      <Field label="Role" text={role} choices={currentRoles()} />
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

function SettingDialog({ name, hint, value }: Setting) {
  const text = useSignal(value);
  const params = { key: name, value: (text.value.trim() || 'off').split(/\s+/) };
  const action: Action = {
    title: `Change ${name}`,
    call: 'env/set',
    isToldInLines: true,
    params,
    word: 'Save',
    done: `Saved ${name}`,
  };
  return (
    <ActionForm action={action}>
      <Field label="Value" text={text} hint={`${hint}. Leave empty to clear the setting.`} />
    </ActionForm>
  );
}

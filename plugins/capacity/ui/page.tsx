/** The Capacity view: autoscaled services, rented machines, and moving services. */
import { useSignal } from '@preact/signals';
import { store, usePolled } from '../../../daemon/sdk/ui-data.ts';
import {
  ActionForm,
  Field,
  notice,
  OperatorButton,
  type Action,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import {
  Badge,
  Card,
  ListTable,
  MessageText,
  PageHead,
  Paragraph,
} from '../../../daemon/sdk/ui-parts.ts';
import type { RentingRole } from '../answers.ts';
import { serviceColumns, serviceCells, describeProvider, roleNotes } from '../format.ts';
import { capitalize } from '../../../daemon/ui/parts/format.ts';

const tones = {
  starting: 'warn',
  running: 'ok',
  releasing: 'idle',
  deleting: 'idle',
  stuck: 'bad',
} as const;

export default function Capacity() {
  const polled = usePolled('capacity/show', {}, 3_000, notice.value?.hash ?? '');
  const dialog = useSignal<'move' | 'split' | null>(null);
  const onClose = (): void => void (dialog.value = null);
  const { services, roles } = polled.data ?? {};
  return (
    <>
      <PageHead title="Capacity" of={polled}>
        <div class="buttons">
          <OperatorButton onClick={() => (dialog.value = 'move')}>Move instance</OperatorButton>
          <OperatorButton onClick={() => (dialog.value = 'split')}>Split service</OperatorButton>
        </div>
      </PageHead>
      {services && (
        <Card title="Autoscaling">
          {services.length === 0 ? (
            <p>
              To make a service follow its load, give it a range in <code>count</code> and a target
              in <code>scale</code>.
            </p>
          ) : (
            <ListTable
              label="Autoscaled services"
              columns={serviceColumns}
              rows={services}
              by="service"
            >
              {serviceCells}
            </ListTable>
          )}
          {roles?.length === 0 && (
            <p>
              To rent hosts when instances do not fit, give their role a <code>provider</code>.
            </p>
          )}
        </Card>
      )}
      {roles?.map((one) => (
        <Machines key={one.role} role={one} />
      ))}
      {dialog.value === 'move' && <MoveDialog onClose={onClose} />}
      {dialog.value === 'split' && <SplitDialog onClose={onClose} />}
    </>
  );
}

function Machines({ role }: { readonly role: RentingRole }) {
  const title = `Rented machines of ${role.role}`;
  return (
    <Card title={title}>
      {[describeProvider(role), ...roleNotes(role)].map((text) => (
        <Paragraph key={text} text={capitalize(text)} />
      ))}
      {role.machines.length > 0 && (
        <ListTable
          label={`Machines of ${role.role}`}
          columns={['Machine', 'State', 'Reason']}
          rows={role.machines}
          by="name"
        >
          {({ name, state, reason, todo }) => [
            name,
            <Badge tone={tones[state]} label={capitalize(state)} />,
            <MessageText text={capitalize(reason) + (todo && `; ${todo}`)} />,
          ]}
        </ListTable>
      )}
    </Card>
  );
}

function MoveDialog({ onClose }: Closable) {
  const [instance, to] = [useSignal(''), useSignal('')];
  const params = { instance: instance.value.trim(), to: to.value.trim() };
  const action: Action = {
    title: 'Move an instance',
    call: 'service/move',
    params,
    word: 'Move',
    done: `Moving ${params.instance} to ${params.to}`,
    isToldInLines: true,
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <Field label="Instance" text={instance} hint="For example, shop-1" />
      <Field label="Host" text={to} choices={store.hosts.all().map(({ name }) => name)} />
    </ActionForm>
  );
}

function SplitDialog({ onClose }: Closable) {
  const [service, role] = [useSignal(''), useSignal('')];
  const params = { service: service.value.trim(), role: role.value.trim() };
  const action: Action = {
    title: 'Give a service its own role',
    call: 'service/split',
    params,
    word: 'Split',
    done: `Created role ${params.role}`,
    isToldInLines: true,
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <Field
        label="Service"
        text={service}
        choices={store.services.all().map(({ name }) => name)}
      />
      <Field label="New role" text={role} />
    </ActionForm>
  );
}

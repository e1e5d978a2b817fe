/** The Capacity view: autoscaled services, rented machines, and moving services. */
import { useSignal } from '@preact/signals';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { notice, type Action } from '../../../daemon/ui/actions/action.ts';
import { DataTable, Row } from '../../../daemon/ui/parts/data-table.tsx';
import { Badge } from '../../../daemon/ui/parts/status.tsx';
import { MessageText } from '../../../daemon/ui/parts/messages.tsx';
import { capitalize } from '../../../daemon/ui/parts/format.ts';
import type { RentingRole } from '../answers.ts';
import { serviceColumns, serviceCells, describeProvider, roleNotes } from '../format.ts';
import { ActionForm, Field } from '../../../daemon/ui/parts/forms.tsx';
import { store } from '../../../daemon/ui/data/store.ts';
import { missingPermission } from '../../../daemon/ui/data/permissions.ts';
import { PageHead } from '../../../daemon/ui/parts/page.tsx';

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
  const not = missingPermission('operator');
  const onClose = (): void => void (dialog.value = null);
  const { services, roles } = polled.data ?? {};
  return (
    <>
      <PageHead title="Capacity" of={polled}>
        <div class="buttons">
          <button
            type="button"
            disabled={not !== undefined}
            title={not}
            onClick={() => (dialog.value = 'move')}
          >
            Move instance
          </button>
          <button
            type="button"
            disabled={not !== undefined}
            title={not}
            onClick={() => (dialog.value = 'split')}
          >
            Split service
          </button>
        </div>
      </PageHead>
      {services && (
        <section class="card" aria-label="Autoscaling">
          <h2>Autoscaling</h2>
          {services.length === 0 ? (
            <p>
              To make a service follow its load, give it a range in <code>count</code> and a target
              in <code>scale</code>.
            </p>
          ) : (
            <DataTable label="Autoscaled services" columns={serviceColumns}>
              {services.map((one) => (
                <Row key={one.service} cells={serviceCells(one)} />
              ))}
            </DataTable>
          )}
          {roles?.length === 0 && (
            <p>
              To rent hosts when instances do not fit, give their role a <code>provider</code>.
            </p>
          )}
        </section>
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
    <section class="card" aria-label={title}>
      <h2>{title}</h2>
      {[describeProvider(role), ...roleNotes(role)].map((text) => (
        <p key={text}>
          <MessageText text={capitalize(text)} />
        </p>
      ))}
      {role.machines.length > 0 && (
        <DataTable label={`Machines of ${role.role}`} columns={['Machine', 'State', 'Reason']}>
          {role.machines.map(({ name, state, reason, todo }) => (
            <Row
              key={name}
              cells={[
                name,
                <Badge tone={tones[state]} label={capitalize(state)} />,
                <MessageText text={capitalize(reason) + (todo && `; ${todo}`)} />,
              ]}
            />
          ))}
        </DataTable>
      )}
    </section>
  );
}

function MoveDialog({ onClose }: { readonly onClose: () => void }) {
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

function SplitDialog({ onClose }: { readonly onClose: () => void }) {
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

/** The Capacity view: autoscaled services, rented machines, and moving services. */
import { useSignal } from '@preact/signals';
import type { RentingRole } from '../answers.ts';
import { serviceCells, describeProvider, roleNotes } from '../format.ts';
import { capitalize } from '../../../daemon/ui/parts/format.ts';
import { namesOf } from '../../../daemon/ui/data/store.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionForm, Field } from '../../../daemon/ui/parts/forms.tsx';
import { OperatorButton } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { Badge, MessageText, Paragraphs } from '../../../daemon/ui/parts/status.tsx';
import { Card, PageHead, Table } from '../../../daemon/ui/parts/page.tsx';

const tones = {
  starting: 'warn',
  running: 'ok',
  releasing: 'idle',
  deleting: 'idle',
  stuck: 'bad',
} as const;

export default function Capacity() {
  const polled = usePolled('capacity/show', {}, 3_000);
  const { services, roles } = polled.data ?? {};
  return (
    <>
      <PageHead title="Capacity" of={polled}>
        <div class="buttons">
          <OperatorButton opens={<MoveDialog />}>Move instance</OperatorButton>
          <OperatorButton opens={<SplitDialog />}>Split service</OperatorButton>
        </div>
      </PageHead>
      {services && (
        <Card title="Autoscaling">
          {services.length === 0 && (
            <p>
              To make a service follow its load, give it a range in <code>count</code> and a target
              in <code>scale</code>.
            </p>
          )}
          <Table label="Autoscaled services" rows={services} by="service">
            {serviceCells}
          </Table>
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
    </>
  );
}

function Machines({ role }: { readonly role: RentingRole }) {
  const title = `Rented machines of ${role.role}`;
  return (
    <Card title={title}>
      <Paragraphs texts={[describeProvider(role), ...roleNotes(role)].map(capitalize)} hasCode />
      <Table label={`Machines of ${role.role}`} rows={role.machines} by="name">
        {({ name, state, reason, todo }) => ({
          Machine: name,
          State: <Badge tone={tones[state]} label={capitalize(state)} />,
          Reason: <MessageText text={capitalize(reason) + (todo && `; ${todo}`)} />,
        })}
      </Table>
    </Card>
  );
}

function MoveDialog() {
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
    <ActionForm action={action}>
      <Field label="Instance" text={instance} hint="For example, shop-1" />
      <Field label="Host" text={to} choices={namesOf('hosts')} />
    </ActionForm>
  );
}

function SplitDialog() {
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
    <ActionForm action={action}>
      <Field label="Service" text={service} choices={namesOf('services')} />
      <Field label="New role" text={role} />
    </ActionForm>
  );
}

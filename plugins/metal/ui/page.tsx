/** The Machines view: machines that have booted from the network, and the systems that they get. */
import { useSignal } from '@preact/signals';
import { usePolled } from '../../../daemon/sdk/ui-data.ts';
import { AdminAction, AdminButton, ExpandButton, notice } from '../../../daemon/sdk/ui-actions.ts';
import {
  Badge,
  Card,
  Clock,
  DataTable,
  MessageText,
  PageHead,
  Row,
} from '../../../daemon/sdk/ui-parts.ts';
import type { MachineRow } from '../answers.ts';
import { formatDisk, machineFacts } from '../format.ts';
import { InstallDialog, OpenDialog } from './dialogs.tsx';
import { Systems } from './systems.tsx';
import { capitalize } from '../../../daemon/ui/parts/format.ts';

const tones = {
  booting: 'warn',
  waiting: 'idle',
  installing: 'warn',
  joining: 'warn',
  member: 'ok',
  failed: 'bad',
  offline: 'idle',
} as const;

export default function Machines() {
  const polled = usePolled('hw/ls', {}, 2_000, notice.value?.text ?? '');
  const dialog = useSignal<'open' | readonly MachineRow[] | null>(null);
  const onClose = (): void => void (dialog.value = null);
  const { openUntil, provisioners = [], warnings = [], machines = [] } = polled.data ?? {};
  const empty = machines.filter(
    ({ state, disks }) =>
      state === 'waiting' && disks.length > 0 && disks.every(({ isEmpty }) => isEmpty),
  );
  return (
    <>
      <PageHead title="Machines" of={polled}>
        <div class="buttons">
          <AdminButton label="Open network boot" onClick={() => (dialog.value = 'open')} />
          {openUntil && <CloseBoot />}
          {empty.length > 1 && (
            <AdminButton
              label={`Install ${empty.length} empty machines`}
              onClick={() => (dialog.value = empty)}
            />
          )}
        </div>
      </PageHead>
      {polled.data && (
        <Card title="Network boot">
          {openUntil ? (
            <p>
              Open on {provisioners.join(', ') || 'no host'} until <Clock of={openUntil} />. Start
              your machines from the network now.
            </p>
          ) : (
            <p>
              Closed. Open it to add machines that have no operating system. Booting writes to no
              disk.
            </p>
          )}
          {warnings.map((text) => (
            <p key={text}>
              <Badge tone="warn" label="Warning" /> <MessageText text={text} />
            </p>
          ))}
          {machines.length > 0 && (
            <DataTable
              label="Machines"
              columns={['Machine', 'Status', 'Hardware', 'Details', 'Actions']}
            >
              {machines.map((one) => (
                <Machine key={one.id} row={one} onInstall={() => (dialog.value = [one])} />
              ))}
            </DataTable>
          )}
        </Card>
      )}
      <Systems />
      {dialog.value === 'open' ? (
        <OpenDialog onClose={onClose} />
      ) : (
        dialog.value && <InstallDialog machines={dialog.value} onClose={onClose} />
      )}
    </>
  );
}

function Machine({ row, onInstall }: { readonly row: MachineRow; readonly onInstall: () => void }) {
  const isOpen = useSignal(false);
  const { id, name, state } = row;
  const actions = (
    <div class="buttons">
      {state === 'waiting' && <AdminButton label="Install" onClick={onInstall} />}
      <ExpandButton isOpen={isOpen}>Timeline</ExpandButton>
      {['waiting', 'failed'].includes(state) && (
        <AdminAction
          word="Reboot"
          title={`Reboot ${id}`}
          call="hw/reboot"
          params={{ id }}
          hasNoPlan
          done={`Asked ${id} to reboot`}
        />
      )}
      {state === 'member' && (
        <AdminAction
          word="Rescue"
          title={`Rescue ${name}`}
          call="hw/rescue"
          params={{ host: name }}
          hasNoPlan
          about={[
            'For one hour, a network boot of this host leads to a root shell on its console.',
          ]}
          done={`${name} can boot from the network`}
        />
      )}
      {!['waiting', 'member'].includes(state) && (
        <AdminAction
          word="Forget"
          title={`Forget ${id}`}
          call="hw/forget"
          params={{ id }}
          hasNoPlan
          about={['The machine then needs a new approval to join.']}
          done={`Forgot ${id}`}
        />
      )}
    </div>
  );
  const details =
    capitalize(row.details) ||
    row.disks.map((disk) => <div key={disk.name}>{formatDisk(disk)}</div>);
  return (
    <Row
      cells={[
        name ? `${name} (${id})` : id,
        <Badge tone={tones[state]} label={capitalize(state)} />,
        row.hardware,
        details,
        actions,
      ]}
      expanded={isOpen.value ? <Timeline row={row} /> : undefined}
    />
  );
}

function CloseBoot() {
  return (
    <AdminAction
      word="Close network boot"
      title="Close network boot"
      call="hw/close"
      params={{}}
      hasNoPlan
      about={['Waiting machines that have data on a disk reboot into their own system.']}
      done="Network boot is closed"
    />
  );
}

function Timeline({ row }: { readonly row: MachineRow }) {
  return (
    <>
      <p>
        {machineFacts(row)
          .map(([key, value]) => `${capitalize(key)}: ${value}`)
          .join(' · ')}
      </p>
      <ol aria-label={`Boot timeline of ${row.id}`}>
        {row.timeline.map(({ at, text }) => (
          <li key={at + text}>
            <time dateTime={at}>{new Date(at).toLocaleTimeString('en-GB')}</time> {capitalize(text)}
          </li>
        ))}
      </ol>
    </>
  );
}

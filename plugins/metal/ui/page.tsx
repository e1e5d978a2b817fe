/** The Machines view: machines that have booted from the network, and the systems that they get. */
import type { MachineRow } from '../answers.ts';
import { formatDisk, machineFacts } from '../format.ts';
import { InstallDialog, OpenDialog } from './dialogs.tsx';
import { Systems } from './systems.tsx';
import { capitalize } from '../../../daemon/ui/parts/format.ts';
import type { Signal } from '@preact/signals';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { AdminAction, AdminButton, ExpandButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Badge, Warnings } from '../../../daemon/ui/parts/status.tsx';
import { Card, PageHead, Table } from '../../../daemon/ui/parts/page.tsx';
import { Clock } from '../../../daemon/ui/parts/age.tsx';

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
  const polled = usePolled('hw/ls', {}, 2_000);
  const { openUntil, provisioners = [], warnings = [], machines = [] } = polled.data ?? {};
  const empty = machines.filter(
    ({ state, disks }) =>
      state === 'waiting' && disks.length > 0 && disks.every(({ isEmpty }) => isEmpty),
  );
  return (
    <>
      <PageHead title="Machines" of={polled}>
        <div class="buttons">
          <AdminButton label="Open network boot" opens={<OpenDialog />} />
          {openUntil && <CloseBoot />}
          {empty.length > 1 && (
            <AdminButton
              label={`Install ${empty.length} empty machines`}
              opens={<InstallDialog machines={empty} />}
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
          <Warnings texts={warnings} hasCode />
          <Table label="Machines" rows={machines} by="id">
            {machineCells}
          </Table>
        </Card>
      )}
      <Systems />
    </>
  );
}

function machineCells(row: MachineRow, isOpen: Signal<boolean>) {
  const { id, name, state } = row;
  const actions = (
    <div class="buttons">
      {state === 'waiting' && (
        <AdminButton label="Install" opens={<InstallDialog machines={[row]} />} />
      )}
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
  return {
    Machine: name ? `${name} (${id})` : id,
    Status: <Badge tone={tones[state]} label={capitalize(state)} />,
    Hardware: row.hardware,
    Details: details,
    Actions: actions,
    expanded: <Timeline row={row} />,
  };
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

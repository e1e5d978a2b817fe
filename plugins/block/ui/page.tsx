/** The Pools view: the space that hosts offer, and the iSCSI volumes with the state of each copy. */
import { useSignal } from '@preact/signals';
import type { PoolRow, IscsiVolumeRow } from '../answers.ts';
import { formatCopy, formatSize } from '../format.ts';
import { capitalize } from '../../../daemon/ui/parts/format.ts';
import {
  ActionButton,
  AdminButton,
  OperatorButton,
  AdminAction,
} from '../../../daemon/ui/parts/buttons.tsx';
import { ActionForm, Field, optionalText } from '../../../daemon/ui/parts/forms.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { namesOf } from '../../../daemon/ui/data/store.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { Badge, Reason } from '../../../daemon/ui/parts/status.tsx';
import { Card, Empty, PageHead, Table } from '../../../daemon/ui/parts/page.tsx';

const tones = {
  'in sync': 'ok',
  degraded: 'warn',
  rebuilding: 'warn',
  waiting: 'bad',
  detached: 'idle',
  unused: 'idle',
} as const;

export default function Pools() {
  const polled = usePolled('pool/ls', {}, 3_000);
  const { pools = [], volumes = [] } = polled.data ?? {};
  return (
    <>
      <PageHead title="Pools" of={polled}>
        <AdminButton label="Add pool" opens={<AddPoolDialog />} />
      </PageHead>
      {polled.data && pools.length === 0 && (
        <Empty title="No pools yet">
          A pool is disk space that a host offers for iSCSI volumes. With pools on two hosts, a
          database can fail over without losing a write.
        </Empty>
      )}
      <Table label="Pools" isCard rows={pools} by="name">
        {poolCells}
      </Table>
      {volumes.length > 0 && (
        <Card title="Volumes">
          <Table label="Volumes" rows={volumes} by="name">
            {volumeCells}
          </Table>
        </Card>
      )}
    </>
  );
}

function poolCells(row: PoolRow) {
  const { name, path, problem, sizeBytes, reservedBytes, freeBytes } = row;
  const remove: Action = {
    title: `Move the copies out of pool ${name}, and remove it`,
    call: 'pool/rm',
    params: { pool: name },
    word: `Remove ${name}`,
    done: `Removed pool ${name}`,
  };
  return {
    Pool: name,
    Status: (
      <>
        <Badge tone={problem ? 'warn' : 'ok'} label={problem ? 'Unavailable' : 'Ready'} />
        <Reason text={problem} />
      </>
    ),
    Directory: <code>{path}</code>,
    Size: formatSize(sizeBytes),
    Reserved: formatSize(reservedBytes),
    Free: formatSize(freeBytes),
    Actions: <AdminAction {...remove} label="Remove" />,
  };
}

function volumeCells(row: IscsiVolumeRow) {
  const { name, state, details, sizeBytes, host, copies } = row;
  const params = { name };
  const repair: Action = {
    title: `Replace the lost copy of ${name}`,
    call: 'storage/repair',
    params,
    word: 'Repair',
    done: `Repairing ${name}`,
  };
  const discard: Action = {
    title: `Permanently delete the unused copies of ${name}`,
    call: 'pool/discard',
    params,
    word: 'Discard',
    typed: name,
    done: `Deleted the unused copies of ${name}`,
  };
  return {
    Volume: name,
    Status: (
      <>
        <Badge tone={tones[state]} label={capitalize(state)} />
        <Reason text={details} />
      </>
    ),
    Size: formatSize(sizeBytes),
    'Used by': host,
    Copies: copies.map(formatCopy).join(', '),
    Actions: (
      <div class="buttons">
        {state === 'in sync' && (
          <OperatorButton opens={<GrowDialog name={name} />}>Grow</OperatorButton>
        )}
        {(state === 'degraded' || (state === 'in sync' && copies.length === 1)) && (
          <ActionButton of={repair} />
        )}
        {(state === 'unused' || copies.some((one) => one.state === 'left')) && (
          <ActionButton of={discard} />
        )}
      </div>
    ),
  };
}

function AddPoolDialog() {
  const [host, size, path, disk] = [useSignal(''), useSignal(''), useSignal(''), useSignal('')];
  const action: Action = {
    title: 'Add a pool',
    call: 'pool/add',
    params: {
      host: host.value.trim(),
      size: optionalText(size),
      path: optionalText(path),
      disk: optionalText(disk),
    },
    word: 'Add pool',
    done: 'Added the pool',
  };
  return (
    <ActionForm action={action}>
      <Field label="Host" text={host} choices={namesOf('hosts')} />
      <Field label="Size" text={size} hint="Such as 100Gi. Optional for a whole disk" />
      <Field label="Directory" text={path} placeholder="/var/lib/trellis-pool" />
      <Field label="Disk" text={disk} hint="An empty disk to format instead, such as sdb" />
    </ActionForm>
  );
}

function GrowDialog({ name }: { readonly name: string }) {
  const size = useSignal('');
  const action: Action = {
    title: `Grow ${name}`,
    call: 'storage/grow',
    params: { name, size: size.value.trim() },
    word: 'Grow',
    done: `Grew ${name}`,
  };
  return (
    <ActionForm action={action}>
      <Field label="Size" text={size} hint="The new size, or an increase such as +10Gi" />
    </ActionForm>
  );
}

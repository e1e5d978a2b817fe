/** The Pools view: the space that hosts offer, and the iSCSI volumes with the state of each copy. */
import { useSignal } from '@preact/signals';
import {
  ActionButton,
  ActionForm,
  AdminButton,
  confirmAction,
  Field,
  notice,
  OperatorButton,
  optional,
  type Action,
  type Closable,
} from '../../../daemon/sdk/ui-actions.ts';
import { store, usePolled } from '../../../daemon/sdk/ui-data.ts';
import { Badge, ListTable, Empty, PageHead, Reason } from '../../../daemon/sdk/ui-parts.ts';
import type { PoolRow, IscsiVolumeRow } from '../answers.ts';
import { formatCopy, formatSize } from '../format.ts';
import { capitalize } from '../../../daemon/ui/parts/format.ts';

const tones = {
  'in sync': 'ok',
  degraded: 'warn',
  rebuilding: 'warn',
  waiting: 'bad',
  detached: 'idle',
  unused: 'idle',
} as const;

export default function Pools() {
  const polled = usePolled('pool/ls', {}, 3_000, notice.value?.text ?? '');
  const [isAdding, growing] = [useSignal(false), useSignal('')];
  const { pools = [], volumes = [] } = polled.data ?? {};
  return (
    <>
      <PageHead title="Pools" of={polled}>
        <AdminButton label="Add pool" onClick={() => (isAdding.value = true)} />
      </PageHead>
      {polled.data && pools.length === 0 && (
        <Empty title="No pools yet">
          A pool is disk space that a host offers for iSCSI volumes. With pools on two hosts, a
          database can fail over without losing a write.
        </Empty>
      )}
      {pools.length > 0 && (
        <ListTable
          label="Pools"
          columns={['Pool', 'Status', 'Directory', 'Size', 'Reserved', 'Free', 'Actions']}
          isCard
          rows={pools}
          by="name"
        >
          {poolCells}
        </ListTable>
      )}
      {volumes.length > 0 && (
        <section class="card">
          <h2>Volumes</h2>
          <ListTable
            label="Volumes"
            columns={['Volume', 'Status', 'Size', 'Used by', 'Copies', 'Actions']}
            rows={volumes}
            by="name"
          >
            {(one) => volumeCells(one, () => (growing.value = one.name))}
          </ListTable>
        </section>
      )}
      {isAdding.value && <AddPoolDialog onClose={() => (isAdding.value = false)} />}
      {growing.value && <GrowDialog name={growing.value} onClose={() => (growing.value = '')} />}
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
  return [
    name,
    <>
      <Badge tone={problem ? 'warn' : 'ok'} label={problem ? 'Unavailable' : 'Ready'} />
      <Reason text={problem} />
    </>,
    <code>{path}</code>,
    ...[sizeBytes, reservedBytes, freeBytes].map(formatSize),
    <AdminButton label="Remove" onClick={() => confirmAction(remove)} />,
  ];
}

function volumeCells(row: IscsiVolumeRow, onGrow: () => void) {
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
  return [
    name,
    <>
      <Badge tone={tones[state]} label={capitalize(state)} />
      <Reason text={details} />
    </>,
    formatSize(sizeBytes),
    host,
    copies.map(formatCopy).join(', '),
    <div class="buttons">
      {state === 'in sync' && <OperatorButton onClick={onGrow}>Grow</OperatorButton>}
      {(state === 'degraded' || (state === 'in sync' && copies.length === 1)) && (
        <ActionButton of={repair} />
      )}
      {(state === 'unused' || copies.some((one) => one.state === 'left')) && (
        <ActionButton of={discard} />
      )}
    </div>,
  ];
}

function AddPoolDialog({ onClose }: Closable) {
  const [host, size, path, disk] = [useSignal(''), useSignal(''), useSignal(''), useSignal('')];
  const action: Action = {
    title: 'Add a pool',
    call: 'pool/add',
    params: {
      host: host.value.trim(),
      size: optional(size),
      path: optional(path),
      disk: optional(disk),
    },
    word: 'Add pool',
    done: 'Added the pool',
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <Field label="Host" text={host} choices={store.hosts.all().map(({ name }) => name)} />
      <Field label="Size" text={size} hint="Such as 100Gi. Optional for a whole disk" />
      <Field label="Directory" text={path} placeholder="/var/lib/trellis-pool" />
      <Field label="Disk" text={disk} hint="An empty disk to format instead, such as sdb" />
    </ActionForm>
  );
}

function GrowDialog({ name, onClose }: Closable & { readonly name: string }) {
  const size = useSignal('');
  const action: Action = {
    title: `Grow ${name}`,
    call: 'storage/grow',
    params: { name, size: size.value.trim() },
    word: 'Grow',
    done: `Grew ${name}`,
  };
  return (
    <ActionForm action={action} onClose={onClose}>
      <Field label="Size" text={size} hint="The new size, or an increase such as +10Gi" />
    </ActionForm>
  );
}

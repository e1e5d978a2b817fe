/**
 * The Storage page. For each storage, it shows the primary host, the replication lag and any quarantined data (files
 * that Trellis kept instead of deleting).
 */
import { useState } from 'preact/hooks';
import type { AsideRow, StorageCopyRow, StorageRow } from '../operations/storage-answers.ts';
import { replicaStatus, whyCannotInitialize } from './replica-status.ts';
import { QuarantinedFiles } from './quarantined-files.tsx';
import { Snapshots } from './snapshots.tsx';
import { describeVerified } from '../verify-text.ts';
import { size } from '../../../daemon/ui/parts/format.ts';
import { at } from '../../../daemon/ui/route.ts';
import { missingPermission } from '../../../daemon/ui/data/permissions.ts';
import { store } from '../../../daemon/ui/data/store.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionButton, OperatorButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Menu } from '../../../daemon/ui/parts/menu.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { Age, ago } from '../../../daemon/ui/parts/age.tsx';
import { Badge, MessageText, Reason, Warning } from '../../../daemon/ui/parts/status.tsx';
import { ButtonLink, NameLink, ServiceLinks } from '../../../daemon/ui/parts/links.tsx';
import { DataTable, PageHead, Row, withNote } from '../../../daemon/ui/parts/page.tsx';
import { Filter, filtered } from '../../../daemon/ui/parts/filters.tsx';
import { CopyDirectory } from './copy-directory.tsx';
import { StandbyTimeout } from './standby-timeout.tsx';

/** The polling interval. The live stream does not include the replication status. */
const pollIntervalMs = 10_000;
const columns = ['Host', 'Status', 'Details', 'Size', 'Actions'];

export default function Storage() {
  const list = usePolled('storage/ls', {}, pollIntervalMs);
  const rows = list.data;
  const shown = filtered(rows, searchTerms);
  return (
    <>
      <PageHead title="Storage" of={list}>
        {rows !== null && rows.length > 0 && (
          <Filter label="Filter storage" hint="name, path, host, service" />
        )}
        <OperatorButton opens={<StandbyTimeout />}>Standby timeout…</OperatorButton>
      </PageHead>
      {rows?.length === 0 && <None />}
      {shown.map((row) => (
        <StorageCard key={row.id === '' ? row.path : row.id} row={row} refresh={list.refresh} />
      ))}
      {rows !== null && rows.length > 0 && shown.length === 0 && (
        <p class="muted">No storage matches the filter.</p>
      )}
    </>
  );
}

function searchTerms({ name, path, role, services, hosts }: StorageRow): readonly string[] {
  return [name, path, role, ...services, ...hosts.map(({ host }) => host)];
}

function None() {
  return (
    <section class="card empty">
      <h2>No storage yet</h2>
      <p>
        Storage is a persistent directory that can move with its service to another host. It is
        created when you add a service or a Compose project that has volumes.
      </p>
      <ButtonLink href={at(['services', 'new'])}>Add service</ButtonLink>
    </section>
  );
}

/** Without `refresh`, the card has only the replicas, because a project's page lists snapshots with its backups. */
export function StorageCard({
  row,
  refresh,
}: {
  readonly row: StorageRow;
  readonly refresh?: string;
}) {
  const { name, id, path, role, services, hosts, method, dataDisk, lostWrites } = row;
  const [verified, setVerified] = useState<readonly string[]>([]);
  const isWanted = id !== '';
  const heading = `storage-${id === '' ? path : id}`;
  return (
    <section class="card storage" aria-labelledby={heading}>
      <div class="over-list">
        <h2 id={heading}>{refresh ? name : `Replicas of ${name}`}</h2>
        <span class="muted">
          {isWanted ? (
            <>
              <code>{path}</code> · Role: {role}
              {method !== undefined && ` · Replicated with ${method}`}
              {dataDisk !== undefined && ` · Data disk ${dataDisk}`}
            </>
          ) : (
            'No longer in the configuration'
          )}
        </span>
        {isWanted && refresh && <StorageActions row={row} onVerified={setVerified} />}
        {isWanted && !refresh && (
          <OperatorButton opens={<CopyDirectory name={name} path={path} />}>
            Copy directory…
          </OperatorButton>
        )}
      </div>
      {isWanted && services.length === 0 && <p class="muted">Not used by any service.</p>}
      {isWanted && services.length > 0 && (
        <p>
          Used by <ServiceLinks names={services} />
        </p>
      )}
      {lostWrites !== undefined && (
        <Warning>
          <MessageText text={`${name} ${lostWrites.text}; ${lostWrites.todo}.`} />
        </Warning>
      )}
      {verified.map((line) => (
        <p key={line} role="status">
          <MessageText text={`${line}.`} />
        </p>
      ))}
      <DataTable label={`Hosts of ${name}`} columns={columns} class="replicas">
        {hosts.map((copy) => (
          <HostRows key={copy.host} row={row} copy={copy} />
        ))}
      </DataTable>
      {method === 'snapshots' && refresh && <Snapshots name={name} refresh={refresh} />}
    </section>
  );
}

interface StorageActionsProps {
  readonly row: StorageRow;
  readonly onVerified: (lines: readonly string[]) => void;
}

function StorageActions({ row, onVerified }: StorageActionsProps) {
  const { name, role, lease } = row;
  const held = store.leases.all().find(({ title }) => title === lease);
  const not = missingPermission('operator') ?? whyCannotInitialize(row);
  const hosts = store.hosts.all().filter(({ roles }) => roles.includes(role));
  const verify: Action = {
    title: `Verify the replicas of ${name}`,
    call: 'storage/verify',
    params: { name },
    about: ['This reads all files on each host. Keep this dialog open to see the result.'],
    word: 'Verify',
    done: `The verification of ${name} has ended`,
    onDone: (answer) => onVerified(answer.replicas.map(describeVerified)),
  };
  const to = row.method === 'rsync' ? 'snapshots' : 'rsync';
  const convert: Action = {
    title: `Convert ${name} to ${to}`,
    call: 'storage/convert',
    params: { name, to },
    word: `Convert to ${to}`,
    done: `Converted ${name} to ${to}`,
  };
  return (
    <div class="buttons">
      {held !== undefined && (
        <ButtonLink href={at(['leases'], { lease: held.name })}>View lease</ButtonLink>
      )}
      {row.driver === 'iscsi' && <ButtonLink href={at(['pools'])}>View pools</ButtonLink>}
      {row.method !== undefined && <ActionButton of={verify}>Verify…</ActionButton>}
      {row.method !== undefined && <ActionButton of={convert}>Convert to {to}…</ActionButton>}
      {held !== undefined && row.driver === 'sync' && (
        <Menu
          label={`Move to a host: ${name}`}
          word="Move to…"
          not={missingPermission('operator')}
          entries={hosts.map(({ name: target }) => ({
            word: row.hosts.some(({ host }) => host === target)
              ? target
              : `${target} (needs a copy)`,
            act: {
              title: `Move ${name} to ${target}`,
              call: 'lease/switch',
              params: { name: held.title, to: target },
              word: `Move to ${target}`,
              done: `Moved ${name} to ${target}`,
            },
          }))}
        />
      )}
      <Menu
        label={`Initialize on a host: ${name}`}
        word="Initialize on…"
        not={not ?? (hosts.length === 0 ? `No host has the role ${role}` : undefined)}
        entries={hosts.map(({ name: on }) => ({
          word: on,
          act: {
            title: `Initialize ${name} from the files on ${on}`,
            call: 'storage/begin',
            params: { name, on },
            word: `Initialize on ${on}`,
            done: `Initialized ${name} on ${on}`,
          },
        }))}
      />
    </div>
  );
}

function HostRows({ row, copy }: { readonly row: StorageRow; readonly copy: StorageCopyRow }) {
  const { host, asides, bytes, verifiedAt } = copy;
  const { tone, label, details } = replicaStatus(row, copy);
  const link = <NameLink href={at(['hosts', host])}>{host}</NameLink>;
  return (
    <>
      {row.id !== '' && (
        <Row
          cells={[
            link,
            <Badge tone={tone} label={label} />,
            withNote(<Reason text={details} />, ago('Verified', verifiedAt)),
            bytes > 0 && size(bytes),
          ]}
        />
      )}
      {copy.isLeft === true && (
        <Row
          cells={[
            link,
            <Badge tone="idle" label="Retained" />,
            <>
              The files remain in <code>{row.path}</code> and will be reused if the project is
              applied again.
            </>,
          ]}
        />
      )}
      {asides.map((aside) => (
        <QuarantinedData key={aside.name} of={row.name} host={host} aside={aside} />
      ))}
    </>
  );
}

interface QuarantinedDataProps {
  readonly of: string;
  readonly host: string;
  readonly aside: AsideRow;
}

function QuarantinedData({ of, host, aside }: QuarantinedDataProps) {
  const { name, at: since, bytes, path, reason } = aside;
  const params = { name: of, aside: name, host };
  const clone: Action = {
    title: `Start a scratch project on a copy of ${name}`,
    call: 'storage/clone',
    params,
    word: 'Start scratch project',
    done: `Starting a scratch project on a copy of ${name}`,
  };
  const ask: Action = {
    title: `Permanently delete the quarantined data ${name} of ${of} from ${host}`,
    call: 'storage/discard',
    params,
    word: `Delete ${name}`,
    typed: name,
    done: `Deleted ${name} of ${of} from ${host}`,
  };
  const restore: Action = {
    title: `Restore ${of} from the quarantined data ${name} on ${host}`,
    call: 'storage/restore',
    params,
    word: `Restore ${name}`,
    done: `Restored ${of} from ${name} on ${host}`,
  };
  return (
    <Row
      cells={[
        <NameLink href={at(['hosts', host])}>{host}</NameLink>,
        <Badge tone="warn" label="Quarantined" />,
        <>
          <code>{name}</code>
          <small>
            Quarantined <Age of={since} /> ago: {reason}
          </small>
          <small>{path}</small>
        </>,
        bytes !== null && size(bytes),
        <div class="buttons">
          <OperatorButton opens={<QuarantinedFiles of={params} />}>Files…</OperatorButton>
          <ActionButton of={clone}>Clone…</ActionButton>
          <ActionButton of={restore}>Restore…</ActionButton>
          <ActionButton of={ask}>Delete…</ActionButton>
        </div>,
      ]}
    />
  );
}

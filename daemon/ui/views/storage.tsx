/** The Storage view. For each storage, it shows the primary host, the replication lag and any quarantined data. */
import { useComputed } from '@preact/signals';
import type {
  AsideRow,
  StorageCopyRow,
  StorageRow,
} from '../../operations/storage/storage-answers.ts';
import { useAnswer } from '../data/answer.ts';
import { nowMs } from '../data/clock.ts';
import { whyNot } from '../data/rights.ts';
import { size } from '../data/size.ts';
import { store } from '../data/store.ts';
import { consider, notice } from '../deeds/deed.ts';
import { Age } from '../parts/age.tsx';
import { Badge } from '../parts/badge.tsx';
import { DataTable, Row } from '../parts/data-table.tsx';
import { Filter } from '../parts/filter.tsx';
import { matches } from '../parts/matches.ts';
import { Menu } from '../parts/menu.tsx';
import { Problem } from '../parts/problem.tsx';
import { Reason } from '../parts/reason.tsx';
import { RightButton } from '../parts/right-button.tsx';
import { ServiceLinks } from '../parts/service-links.tsx';
import { Sign } from '../parts/sign.tsx';
import { Words } from '../parts/words.tsx';
import { at, route } from '../route.ts';
import { replicaStatus, whyNotBegin } from '../storage/copy-words.ts';
import { Snapshots } from '../storage/snapshots.tsx';

/** The polling interval. The live stream does not include the replication status. */
const lookEveryMs = 10_000;
const columns = ['Host', 'Status', 'Details', 'Size', 'Actions'];

export default function Storage() {
  // Also refresh after an action completes, which changes the notification.
  const turn = useComputed(() => `${Math.floor(nowMs.value / lookEveryMs)} ${notice.value?.text}`);
  const { answer, problem } = useAnswer<readonly StorageRow[]>('storage/ls', {}, turn.value);
  const rows = answer.value;
  const wanted = route.value.query.get('find') ?? '';
  const shown = (rows ?? []).filter((row) => matches(wanted, wordsOf(row)));
  return (
    <>
      <div class="over-list">
        <h1>Storage</h1>
        {rows !== null && rows.length > 0 && (
          <Filter label="Filter storage" hint="name, path, host, service" />
        )}
      </div>
      <Problem text={problem.value} />
      {rows === null && problem.value === null && <p class="muted">Loading…</p>}
      {rows?.length === 0 && <None />}
      {shown.map((row) => (
        <Card key={row.id === '' ? row.path : row.id} row={row} refresh={turn.value} />
      ))}
      {rows !== null && rows.length > 0 && shown.length === 0 && (
        <p class="muted">No storage matches the filter.</p>
      )}
    </>
  );
}

function wordsOf({ name, path, role, services, hosts }: StorageRow): readonly string[] {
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
      <a class="button" href={at(['services', 'new'])}>
        Add service
      </a>
    </section>
  );
}

function Card({ row, refresh }: { readonly row: StorageRow; readonly refresh: string }) {
  const { name, id, path, role, services, hosts, method, lostWrites } = row;
  const isWanted = id !== '';
  const heading = `storage-${id === '' ? path : id}`;
  return (
    <section class="card storage" aria-labelledby={heading}>
      <div class="over-list">
        <h2 id={heading}>{name}</h2>
        <span class="muted">
          {isWanted ? (
            <>
              <code>{path}</code> · Role: {role}
              {method !== undefined && ` · Replicated with ${method}`}
            </>
          ) : (
            'No longer in the configuration'
          )}
        </span>
        {isWanted && <Deeds row={row} />}
      </div>
      {isWanted && <UsedBy services={services} />}
      {lostWrites !== undefined && (
        <p class="warning">
          <Sign tone="warn" word="Warning" />{' '}
          <span>
            <Words text={`${name} ${lostWrites.text}; ${lostWrites.todo}.`} />
          </span>
        </p>
      )}
      <DataTable label={`Hosts of ${name}`} columns={columns} class="replicas">
        {hosts.map((copy) => (
          <Copy key={copy.host} row={row} copy={copy} />
        ))}
      </DataTable>
      {method === 'snapshots' && <Snapshots name={name} refresh={refresh} />}
    </section>
  );
}

function UsedBy({ services }: Pick<StorageRow, 'services'>) {
  if (services.length === 0) return <p class="muted">Not used by any service.</p>;
  return (
    <p>
      Used by <ServiceLinks names={services} />
    </p>
  );
}

function Deeds({ row }: { readonly row: StorageRow }) {
  const { name, role, lease } = row;
  const held = store.leases.all().find(({ title }) => title === lease);
  const not = whyNot('operator') ?? whyNotBegin(row);
  const hosts = store.hosts.all().filter(({ roles }) => roles.includes(role));
  return (
    <div class="buttons">
      {held !== undefined && (
        <a class="button" href={at(['leases'], { lease: held.name })}>
          View lease
        </a>
      )}
      {row.method !== undefined && <Convert name={name} method={row.method} />}
      {not === undefined && hosts.length > 0 ? (
        <Menu
          label={`Initialize on a host: ${name}`}
          word="Initialize on…"
          entries={hosts.map(({ name: on }) => ({
            word: on,
            act: () =>
              consider({
                title: `Initialize ${name} from the files on ${on}`,
                call: 'storage/begin',
                params: { name, on },
                word: `Initialize on ${on}`,
                done: `Initialized ${name} on ${on}`,
              }),
          }))}
        />
      ) : (
        <button type="button" disabled title={not ?? `No host has the role ${role}`}>
          Initialize on…
        </button>
      )}
    </div>
  );
}

function Convert({ name, method }: { readonly name: string; readonly method: string }) {
  const to = method === 'rsync' ? 'snapshots' : 'rsync';
  const ask = (): void =>
    consider({
      title: `Convert ${name} to ${to}`,
      call: 'storage/convert',
      params: { name, to },
      word: `Convert to ${to}`,
      done: `Converted ${name} to ${to}`,
    });
  return <RightButton onClick={ask}>Convert to {to}…</RightButton>;
}

function Copy({ row, copy }: { readonly row: StorageRow; readonly copy: StorageCopyRow }) {
  const { host, asides, bytes } = copy;
  const { tone, label, details } = replicaStatus(row, copy);
  const link = (
    <a class="name" href={at(['hosts', host])}>
      {host}
    </a>
  );
  return (
    <>
      {row.id !== '' && (
        <Row
          cells={[
            link,
            <Badge tone={tone} label={label} />,
            <Reason text={details} />,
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
        <Aside key={aside.name} of={row.name} host={host} aside={aside} />
      ))}
    </>
  );
}

interface AsideProps {
  readonly of: string;
  readonly host: string;
  readonly aside: AsideRow;
}

function Aside({ of, host, aside: { name, at: since, bytes } }: AsideProps) {
  const ask = (): void =>
    consider({
      title: `Permanently delete the quarantined data ${name} of ${of} from ${host}`,
      call: 'storage/discard',
      params: { name: of, aside: name, host },
      word: `Delete ${name}`,
      typed: name,
      done: `Deleted ${name} of ${of} from ${host}`,
    });
  const restore = (): void =>
    consider({
      title: `Restore ${of} from the quarantined data ${name} on ${host}`,
      call: 'storage/restore',
      params: { name: of, aside: name, host },
      word: `Restore ${name}`,
      done: `Restored ${of} from ${name} on ${host}`,
    });
  return (
    <Row
      cells={[
        <a class="name" href={at(['hosts', host])}>
          {host}
        </a>,
        <Badge tone="warn" label="Quarantined" />,
        <>
          <code>{name}</code>
          <small>
            Quarantined <Age of={since} /> ago
          </small>
        </>,
        bytes !== null && size(bytes),
        <div class="buttons">
          <RightButton onClick={restore}>Restore…</RightButton>
          <RightButton onClick={ask}>Delete…</RightButton>
        </div>,
      ]}
    />
  );
}

/** The table of a service's instances, with their hosts and status. */
import type { InstanceRow } from '../../operations/services/service-answers.ts';
import { store } from '../data/store.ts';
import { Age } from '../parts/age.tsx';
import { Badge } from '../parts/badge.tsx';
import { shortenCause } from '../parts/cause.ts';
import { DataTable, Row } from '../parts/data-table.tsx';
import { Reason } from '../parts/reason.tsx';
import { statusLabel, toneOfWork } from '../parts/tone.ts';
import { at } from '../route.ts';

const columns = ['Instance', 'Status', 'Host', 'Details', 'Since', 'Restarts', 'Last exit'];

export function Instances({ service }: { readonly service: string }) {
  const rows = store.instances
    .all()
    .filter((row) => row.service === service)
    .toSorted((a, b) => a.instance.localeCompare(b.instance, 'en', { numeric: true }));
  if (rows.length === 0) {
    // The instance list arrives later than the service's summary, so use the summary to tell "still loading" from "no
    // instances".
    const isPlaced = store.services.row(service)?.marks.some(({ host }) => host !== null) === true;
    return <p class="muted">{isPlaced ? 'Loading instances…' : 'No instances on any host.'}</p>;
  }
  return (
    <DataTable label="Instances" columns={columns} class="instances">
      {rows.map((row) => (
        <Instance key={`${row.instance} ${row.host}`} row={row} />
      ))}
    </DataTable>
  );
}

function Instance({ row }: { readonly row: InstanceRow }) {
  const { instance, host, condition, cause, since, restarts, lastEnd, epoch } = row;
  return (
    <Row
      cells={[
        <b>{instance}</b>,
        <Badge tone={toneOfWork(condition)} label={statusLabel(condition)} />,
        <a href={at(['hosts', host])}>{host}</a>,
        <>
          {cause !== null && <Reason text={shortenCause(cause, row)} />}
          {epoch !== null && <small>Lease holder (epoch {epoch})</small>}
        </>,
        since === null ? 'Never started' : <Age of={since} />,
        restarts,
        lastEnd !== null && (
          <>
            {lastEnd.text}
            {lastEnd.atMs > 0 && (
              <small>
                <Age of={new Date(lastEnd.atMs).toISOString()} /> ago
              </small>
            )}
          </>
        ),
      ]}
    />
  );
}

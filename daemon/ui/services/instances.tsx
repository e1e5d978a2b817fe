/** The table of a service's instances, with their hosts and status. */
import type { InstanceRow } from '../../operations/services/service-answers.ts';
import { store } from '../data/store.ts';
import { Age } from '../parts/age.tsx';
import { causeBeside } from '../parts/cause.ts';
import { Sign } from '../parts/sign.tsx';
import { toneOfWork } from '../parts/tone.ts';
import { Words } from '../parts/words.tsx';
import { at } from '../route.ts';

export function Instances({ service }: { readonly service: string }) {
  const rows = store.instances
    .all()
    .filter((row) => row.service === service)
    .toSorted((a, b) => a.instance.localeCompare(b.instance, 'en', { numeric: true }));
  if (rows.length === 0) {
    // The instance rows arrive after the service row, which already shows whether any instance has a host.
    const isPlaced = store.services.row(service)?.marks.some(({ host }) => host !== null) === true;
    return <p class="muted">{isPlaced ? 'Loading instances…' : 'No instances on any host.'}</p>;
  }
  return (
    <table class="instances">
      <thead>
        <tr>
          <th>Instance</th>
          <th>Host</th>
          <th>State</th>
          <th>Since</th>
          <th class="number">Restarts</th>
          <th>Last end</th>
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <Instance key={`${row.instance} ${row.host}`} row={row} />
        ))}
      </tbody>
    </table>
  );
}

function Instance({ row }: { readonly row: InstanceRow }) {
  const { instance, host, condition, cause, since, restarts, lastEnd, epoch } = row;
  return (
    <tr>
      <td data-word="Instance">{instance}</td>
      <td data-word="Host">
        <a href={at(['hosts', host])}>{host}</a>
      </td>
      <td data-word="State">
        <Sign tone={toneOfWork(condition)} /> {condition}
        {epoch !== null && <span class="muted"> · holds the lease, epoch {epoch}</span>}
        {cause !== null && (
          <p class="muted">
            <Words text={causeBeside(cause, row)} />
          </p>
        )}
      </td>
      <td data-word="Since">{since === null ? 'never ran' : <Age of={since} />}</td>
      <td data-word="Restarts" class="number">
        {restarts}
      </td>
      <td data-word="Last end">
        {lastEnd === null ? (
          <span class="muted">none</span>
        ) : (
          <>
            {lastEnd.text}
            {lastEnd.atMs > 0 && (
              <span class="muted">
                {' '}
                · <Age of={new Date(lastEnd.atMs).toISOString()} /> ago
              </span>
            )}
          </>
        )}
      </td>
    </tr>
  );
}

/** The page of one service, with its status, actions, instances and logs. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { InstanceRow } from '../../answers/service.ts';
import { useInstancesOf } from '../data/live.ts';
import { store } from '../data/store.ts';
import { Age, ago } from '../parts/age.tsx';
import { WorkBadge, MessageText, Reason, Problem } from '../parts/status.tsx';
import { Edits } from '../parts/edits.tsx';
import { UsageGraphs } from '../parts/load.tsx';
import { sentence, shortenCause } from '../parts/format.ts';
import { at } from '../route.ts';
import { useDetails, type Details } from '../services/details.ts';
import { unpublishedPorts, formatPort } from '../services/open-ports.ts';
import { CompletedRollout, Progress } from '../services/progress.tsx';
import { Runs } from '../services/runs.tsx';
import { ServiceButtons } from '../services/service-buttons.tsx';
import { countsOf } from '../services/status-format.ts';
import { shownCondition, statusLabel } from '../parts/tone.ts';
import { PageHead, Table, withNote } from '../parts/page.tsx';
import { projectOf, projectName } from '../services/list-order.ts';
import { useSites } from '../projects/summary.tsx';
import { LogSection } from './service-log.tsx';

export default function Service({ name }: { readonly name: string }) {
  const row = store.services.row(name);
  const details = useDetails(name, row).value;
  useInstancesOf({ service: name });
  if (row === undefined) return <ServiceNotFound name={name} />;
  const { todo, image, role, change } = row;
  // If a rollout explains the service's status, the explanation is shown in the rollout section and not repeated here.
  const cause = row.cause === change?.cause ? null : row.cause;
  const last = change === undefined ? details?.change : undefined;
  return (
    <>
      <PageHead under="Services" title={name}>
        <span class="state">
          <WorkBadge condition={shownCondition(row)} /> {countsOf(row)}
        </span>
        <ServiceButtons row={row} details={details} />
      </PageHead>
      {change !== undefined && <Progress change={change} />}
      {details?.job !== undefined && <Runs job={name} />}
      <section class="card about" aria-label="Service details">
        {cause !== null && (
          <p>
            <MessageText text={sentence(cause)} />
            {todo !== null && <MessageText text={` ${sentence(todo)}`} />}
          </p>
        )}
        <p class="facts muted">
          <span>
            Image: <code>{image}</code>
          </span>
          {projectOf(row) !== '' && (
            <span>
              Project: <a href={at(['projects', row.source])}>{projectName(row.source)}</a>
            </span>
          )}
          <span>Role: {role}</span>
          {details !== null && (
            <span>
              Internal address: <code>{internalAddress(details)}</code>
            </span>
          )}
          {details !== null && details.ports.length > 0 && (
            <span>
              {details.ports.length === 1 ? 'Port:' : 'Ports:'}{' '}
              {details.ports.map(formatPort).join(', ')}
            </span>
          )}
          {details?.secrets !== undefined && (
            <span>
              <a href={at(['secrets'], { find: name })}>Secrets</a>:{' '}
              {details.secrets.map((one) => one.name).join(', ')}
            </span>
          )}
        </p>
        {details !== null && <Access details={details} />}
        <Instances service={name} />
        <div>
          <h2>Last edit</h2>
          <Edits object={`service ${name}`} max={1} />
          {last?.state === 'done' && (
            <CompletedRollout change={last} image={image} isUp={row.state === 'up'} />
          )}
        </div>
      </section>
      <LogSection service={name} />
      <UsageGraphs service={name} />
    </>
  );
}

/** Shows the sites of a service, or explains why browsers cannot reach it. */
function Access({ details }: { readonly details: Details }) {
  const { name } = details;
  const { data, problem } = useSites();
  const sites = data?.filter(({ service }) => service === name);
  if (sites === undefined) return <Problem text={problem} />;
  if (sites.length > 0)
    return sites.map((site) => (
      <p key={site.name}>
        Site: <a href={at(['sites'], { site: site.name })}>{site.name}</a> (
        {statusLabel(site.state)})
      </p>
    ));
  const ports = unpublishedPorts(details.ports);
  if (ports.length === 0) return null;
  const numbers = ports.map(({ container }) => container).join(', ');
  return (
    <p class="muted">
      {ports.length === 1 ? `Port ${numbers} is` : `Ports ${numbers} are`} not published, so only
      services in the cluster can reach {ports.length === 1 ? 'it' : 'them'}. To allow browser
      access, <a href={at(['sites', 'new'], { service: name })}>give {name} a domain</a>, or{' '}
      <a href={at(['services', name, 'edit'])}>edit {name}</a> and add these port settings:{' '}
      <code>host: 8080, expose: public, reach: cluster</code>.
    </p>
  );
}

/** How long to wait for a newly added service to appear in the live updates before reporting it as not found. */
const appearMsMax = 2_000;

function ServiceNotFound({ name }: { readonly name: string }) {
  const isSure = useSignal(false);
  useEffect(() => {
    const timer = setTimeout(() => (isSure.value = true), appearMsMax);
    return () => clearTimeout(timer);
  }, []);
  if (!isSure.value) return <p class="muted">Loading…</p>;
  return (
    <section class="card empty">
      <h1>Service not found: {name}</h1>
      <p>The service may have been removed.</p>
      <a href={at(['services'])}>All services</a>
    </section>
  );
}

/** Formats a service's internal address with all of its ports, such as 'mail.prod.internal:25'. */
function internalAddress({ address, ports }: Details): string {
  const numbers = ports.map(({ number, container }) => number ?? container);
  return numbers.length === 0 ? address : `${address}:${numbers.join(', ')}`;
}

function Instances({ service }: { readonly service: string }) {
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
    <Table label="Instances" class="instances" rows={rows} by={['instance', 'host']}>
      {instanceCells}
    </Table>
  );
}

function instanceCells(row: InstanceRow) {
  const { instance, host, condition, cause, since, restarts, lastEnd, epoch } = row;
  return {
    Instance: <b>{instance}</b>,
    Status: <WorkBadge condition={condition} />,
    Host: <a href={at(['hosts', host])}>{host}</a>,
    Details: (
      <>
        {cause !== null && <Reason text={shortenCause(cause, row)} />}
        {epoch !== null && <small>Lease holder (epoch {epoch})</small>}
      </>
    ),
    Since: since === null ? 'Never started' : <Age of={since} />,
    Restarts: restarts,
    'Last exit':
      lastEnd !== null &&
      withNote(lastEnd.text, lastEnd.atMs > 0 && ago('', new Date(lastEnd.atMs).toISOString())),
  };
}

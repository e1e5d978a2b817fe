/** The page of one service, with its status, actions, instances and logs. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { open } from '../data/live.ts';
import { store } from '../data/store.ts';
import { Badge } from '../parts/badge.tsx';
import { Edits } from '../parts/edits.tsx';
import { useLinkTarget } from '../parts/link-target.ts';
import { serviceLines } from '../parts/load-lines.ts';
import { Load } from '../parts/load.tsx';
import { sentence } from '../parts/sentence.ts';
import { statusLabel, toneOfWork } from '../parts/tone.ts';
import { MessageText } from '../parts/message-text.tsx';
import { at } from '../route.ts';
import { useDetails } from '../services/details.ts';
import { Instances } from '../services/instances.tsx';
import { unpublishedPorts, formatPort } from '../services/open-ports.ts';
import { CompletedRollout, Progress } from '../services/progress.tsx';
import { Runs } from '../services/runs.tsx';
import { ServiceButtons } from '../services/service-buttons.tsx';
import { countsOf } from '../services/status-format.ts';
import { ServiceLog } from './service-log.tsx';

export function Service({ name }: { readonly name: string }) {
  const row = store.services.row(name);
  const details = useDetails(name, row).value;
  useEffect(() => {
    open({ service: name });
    return () => open({});
  }, [name]);
  if (row === undefined) return <ServiceNotFound name={name} />;
  const { condition, todo, image, role, change } = row;
  // If a rollout explains the service's status, the explanation is shown in the rollout section and not repeated here.
  const cause = row.cause === change?.cause ? null : row.cause;
  const last = change === undefined ? details?.change : undefined;
  return (
    <>
      <div class="over-list">
        <h1>
          <a href={at(['services'])}>Services</a> / {name}
        </h1>
        <span class="state">
          <Badge tone={toneOfWork(condition)} label={statusLabel(condition)} /> {countsOf(row)}
        </span>
        <ServiceButtons row={row} details={details} />
      </div>
      {change !== undefined && <Progress change={change} />}
      {details?.job !== undefined && <Runs job={name} />}
      <section class="card about" aria-label="Service details">
        {cause !== null && <CauseAndNextStep cause={cause} todo={todo} />}
        <p class="facts muted">
          <span>
            Image: <code>{image}</code>
          </span>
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
        </p>
        {details !== null && (
          <UnpublishedPorts name={name} ports={unpublishedPorts(details.ports)} />
        )}
        <Instances service={name} />
        <Load
          ask="service/load"
          params={JSON.stringify({ service: name })}
          linesOf={serviceLines}
        />
        <div>
          <h2>Last change</h2>
          <Edits object={`service ${name}`} max={1} />
          {last?.state === 'done' && <CompletedRollout change={last} image={image} />}
        </div>
      </section>
      <LogSection service={name} />
    </>
  );
}

interface CauseAndNextStepProps {
  readonly cause: string;
  readonly todo: string | null;
}

function CauseAndNextStep({ cause, todo }: CauseAndNextStepProps) {
  return (
    <p>
      <MessageText text={sentence(cause)} />
      {todo !== null && (
        <>
          {' '}
          <MessageText text={sentence(todo)} />
        </>
      )}
    </p>
  );
}

interface UnpublishedPortsProps {
  readonly name: string;
  readonly ports: ReturnType<typeof unpublishedPorts>;
}

/** Explains why a service with only unpublished ports has no Open button. */
function UnpublishedPorts({ name, ports }: UnpublishedPortsProps) {
  if (ports.length === 0) return null;
  const numbers = ports.map(({ container }) => container).join(', ');
  return (
    <p class="muted">
      {ports.length === 1 ? `Port ${numbers} is` : `Ports ${numbers} are`} not published, so only
      services in the cluster can reach {ports.length === 1 ? 'it' : 'them'}. To allow browser
      access, <a href={at(['services', name, 'edit'])}>edit {name}</a> and add these port settings:{' '}
      <code>host: 8080, expose: public, reach: cluster</code>.
    </p>
  );
}

function LogSection({ service }: { readonly service: string }) {
  return (
    <section id="log" class="card" ref={useLinkTarget('log')} tabIndex={-1} aria-label="Logs">
      <ServiceLog service={service} />
    </section>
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
function internalAddress({
  address,
  ports,
}: {
  address: string;
  ports: readonly { number: number | null; container: number }[];
}): string {
  const numbers = ports.map(({ number, container }) => number ?? container);
  return numbers.length === 0 ? address : `${address}:${numbers.join(', ')}`;
}

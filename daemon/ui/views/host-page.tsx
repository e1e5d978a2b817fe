/**
 * The page of one host, with its details, instances and actions. For an offline host, it shows the last reported state.
 */
import { useEffect } from 'preact/hooks';
import type { LiveDrain, LiveHost } from '../../live/topics.ts';
import type { InstanceRow } from '../../operations/services/service-answers.ts';
import { open } from '../data/live.ts';
import { whyNot } from '../data/rights.ts';
import { store } from '../data/store.ts';
import { consider } from '../deeds/deed.ts';
import { drain, drainNow, drainUntilBoot, undrain } from '../deeds/host-deeds.ts';
import { Age } from '../parts/age.tsx';
import { Badge } from '../parts/badge.tsx';
import { causeBeside } from '../parts/cause.ts';
import { DataTable, Row } from '../parts/data-table.tsx';
import { HostBadge } from '../parts/host-state.tsx';
import { Load } from '../parts/load.tsx';
import { hostLines } from '../parts/load-lines.ts';
import { machineOf } from '../parts/machine.ts';
import { Menu } from '../parts/menu.tsx';
import type { MenuEntry } from '../parts/menu.tsx';
import { Reason } from '../parts/reason.tsx';
import { RightButton } from '../parts/right-button.tsx';
import { Sign } from '../parts/sign.tsx';
import { statusLabel, toneOfWork } from '../parts/tone.ts';
import { at, go, route, setQuery } from '../route.ts';
import { HostAddress } from './host-address.tsx';
import { HostRoles } from './host-roles.tsx';

const instanceColumns = ['Instance', 'Status', 'Details', 'Image', 'Since'];
const drainColumns = ['Instance', 'Status', 'Details'];

export function HostPage({ name }: { readonly name: string }) {
  useEffect(() => {
    open({ host: name });
    return () => open({});
  }, [name]);
  const host = store.hosts.all().find((one) => one.name === name);
  if (host === undefined)
    return (
      <section class="card empty">
        <h1>Host not found: {name}</h1>
        <p>The host may have been renamed or removed.</p>
        <a href={at(['hosts'])}>All hosts</a>
      </section>
    );
  return <Known host={host} />;
}

function Known({ host }: { readonly host: LiveHost }) {
  const dialog = whyNot('operator') === undefined ? route.value.query.get('do') : null;
  const { name, state, roles, addresses, system, version, silentSince, meta } = host;
  const about = [
    addresses[0],
    ...machineOf(host),
    system,
    version === null ? null : `Trellis ${version}`,
  ].filter((part) => part !== null && part !== undefined);
  return (
    <>
      <div class="over-list">
        <h1>
          <a href={at(['hosts'])}>Hosts</a> / {name}
        </h1>
        <span class="state">
          <HostBadge host={host} />
        </span>
        <div class="buttons">
          <RightButton onClick={() => setQuery({ do: 'roles' })}>Roles</RightButton>
          <DrainButton host={host} />
          <Menu label={`More actions for ${name}`} entries={entriesFor(host)} />
        </div>
      </div>
      <section class="card about">
        <p>{about.join(' · ')}</p>
        {silentSince === null && (
          <Load ask="host/load" params={JSON.stringify({ host: name })} linesOf={hostLines} />
        )}
        <p>
          {roles.length === 0
            ? 'This host has no roles, so it runs no services.'
            : `Roles: ${roles.join(', ')}`}
        </p>
        {Object.keys(meta).length > 0 && (
          <p class="facts muted">
            {Object.entries(meta).map(([key, value]) => (
              <code key={key}>
                {key}={value}
              </code>
            ))}
          </p>
        )}
        {silentSince !== null && (
          <p class="warning">
            <Sign tone="warn" />
            <span>
              {state === 'dead'
                ? 'Check the host’s power and network connection. Services that can run elsewhere move to other hosts, and return automatically when this host is back online.'
                : 'The host may just be slow. Its services are not moved until it is considered offline.'}{' '}
              The data below was reported <Age of={silentSince} /> ago.
            </span>
          </p>
        )}
      </section>
      {host.drain !== undefined && <Drained name={name} drain={host.drain} />}
      <Instances host={host} />
      {dialog === 'reconnect' && <HostAddress name={name} onClose={() => setQuery({ do: null })} />}
      {dialog === 'roles' && <HostRoles host={host} onClose={() => setQuery({ do: null })} />}
    </>
  );
}

function DrainButton({ host: { name, state } }: { readonly host: LiveHost }) {
  const isDrained = state === 'draining' || state === 'drained';
  const ask = (): void => consider(isDrained ? undrain(name) : drain(name));
  return <RightButton onClick={ask}>{isDrained ? 'Undrain' : 'Drain'}</RightButton>;
}

interface DrainedProps {
  readonly name: string;
  readonly drain: LiveDrain;
}

/** Shows the status of a drain and the instances that remain on the host. */
function Drained({ name, drain: { since, endsWithBoot, left } }: DrainedProps) {
  const isHeld = left.some(({ reason }) => reason.endsWith(hurry));
  return (
    <section class="card about" aria-labelledby="drained">
      <h2 id="drained">{left.some(({ stays }) => !stays) ? 'Draining' : 'Drained'}</h2>
      <p>
        No new instances are placed on {name} until {endsWithBoot ? 'it reboots' : 'you undrain it'}
        .
        {since !== null && (
          <span class="muted">
            {' '}
            The drain started <Age of={since} /> ago.
          </span>
        )}
      </p>
      {left.length > 0 && (
        <DataTable label="Remaining instances" columns={drainColumns}>
          {left.map(({ instance, reason, stays }) => (
            <Row
              key={instance}
              cells={[
                <b>{instance}</b>,
                <Badge tone={stays ? 'warn' : 'busy'} label={stays ? 'Not moving' : 'Draining'} />,
                <Reason text={reason.endsWith(hurry) ? reason.slice(0, -hurry.length) : reason} />,
              ]}
            />
          ))}
        </DataTable>
      )}
      {isHeld && (
        <div class="buttons">
          <RightButton onClick={() => consider(drainNow(name, { endsWithBoot }))}>
            Move now
          </RightButton>
        </div>
      )}
    </section>
  );
}

/** The suffix that the daemon adds to a reason when `--now` would skip the wait. The web UI shows a button instead. */
const hurry = ' (--now)';

function entriesFor({ name, state, isSelf }: LiveHost): readonly MenuEntry[] {
  const isAway = state === 'dead';
  const isDrained = state === 'draining' || state === 'drained';
  const notSelf =
    store.hosts.all().length === 1
      ? 'This is the only host'
      : 'You are connected to this host; open the web UI on another host';
  const notDrained = isDrained ? 'The host is already drained' : undefined;
  return [
    {
      word: 'Drain until next reboot',
      not: whyNot('operator') ?? (isAway ? 'The host is offline' : notDrained),
      act: () => consider(drainUntilBoot(name)),
    },
    {
      word: 'Reconnect at a new address…',
      not: whyNot('operator') ?? (isAway ? undefined : 'The host is online'),
      act: () => setQuery({ do: 'reconnect' }),
    },
    {
      word: 'Remove…',
      not: whyNot('operator') ?? (isSelf ? notSelf : undefined),
      act: () =>
        consider({
          title: `Permanently remove ${name}`,
          call: 'host/remove',
          params: { host: name, ...(isAway ? {} : { force: true }) },
          word: `Remove ${name}`,
          typed: name,
          done: `Removed ${name}`,
          onDone: () => go(at(['hosts'])),
        }),
    },
  ];
}

function Instances({ host: { silentSince, instances } }: { readonly host: LiveHost }) {
  const rows = store.instances.all();
  return (
    <section class="card" aria-labelledby="instances">
      <h2 id="instances">{silentSince === null ? 'Instances' : 'Last known instances'}</h2>
      {rows.length === 0 && (
        <p class="muted">{instances > 0 ? 'Loading instances…' : 'No instances.'}</p>
      )}
      {rows.length > 0 && (
        <DataTable label="Instances" columns={instanceColumns}>
          {rows.map((row) => (
            <InstanceLine key={`${row.instance}/${row.host}`} row={row} />
          ))}
        </DataTable>
      )}
    </section>
  );
}

/** Describes where an instance from an unreachable host is running now. Returns null if the host is reachable. */
function placeNow({ service, instance, host, condition }: InstanceRow): string | null {
  if (condition !== 'unknown') return null;
  const marks = store.services.row(service)?.marks ?? [];
  const now = marks.find(({ slot }) => slot === instance);
  const isElsewhere = now !== undefined && now.host !== null && now.host !== host;
  if (isElsewhere && up.has(now.condition)) return `Now running on ${now.host}`;
  return isElsewhere && now.condition === 'starting'
    ? `Starting on ${now.host}`
    : 'The host is unreachable, so the status is unknown';
}

const up: ReadonlySet<string> = new Set(['running', 'done', 'unhealthy', 'outdated']);

function InstanceLine({ row }: { readonly row: InstanceRow }) {
  const { service, instance, condition, cause, image, since, epoch } = row;
  const reason = placeNow(row) ?? (cause === null ? null : causeBeside(cause, row));
  return (
    <Row
      cells={[
        <a class="name" href={at(['services', service])}>
          {instance}
        </a>,
        <Badge tone={toneOfWork(condition)} label={statusLabel(condition)} />,
        <>
          {reason !== null && <Reason text={reason} />}
          {epoch !== null && <small>Exclusive (epoch {epoch})</small>}
        </>,
        <code>{image}</code>,
        since !== null && <Age of={since} />,
      ]}
    />
  );
}

/** The page of one host, with its details, instances and actions. For an offline host, it shows the last reported state. */
import { useSignal } from '@preact/signals';
import { count } from '../../../crdt/listed.ts';
import type { LiveDrain, LiveHost } from '../../answers/live.ts';
import type { InstanceRow } from '../../answers/service.ts';
import { ActionButton, OperatorButton, Button } from '../parts/buttons.tsx';
import { confirmAction, type Action } from '../actions/action.ts';
import {
  drain,
  drainNow,
  drainUntilBoot,
  undrain,
  reconnect,
  addRole,
  removeRole,
  acknowledgeNote,
} from '../actions/host-actions.ts';
import { useInstancesOf } from '../data/live.ts';
import { missingPermission } from '../data/permissions.ts';
import { size, shortenCause, sentence } from '../parts/format.ts';
import { store, currentRoles } from '../data/store.ts';
import { Age, ago } from '../parts/age.tsx';
import { Badge, Paragraph, Reason, Warning, WorkBadge } from '../parts/status.tsx';
import { Card, PageHead, Table } from '../parts/page.tsx';
import { Dialog } from '../parts/dialog.tsx';
import { ActionForm, bound, Field, submitting } from '../parts/forms.tsx';
import { HostBadge } from '../parts/host-state.tsx';
import { UsageGraphs } from '../parts/load.tsx';
import { Menu, type MenuEntry } from '../parts/menu.tsx';
import { isDrained, statusLabel } from '../parts/tone.ts';
import { at, go, route, setQuery } from '../route.ts';
import type { HostNote } from '../../answers/host.ts';
import type { Params } from '../client/api.ts';
import { NameLink } from '../parts/links.tsx';
import { HostSite } from './host-site.tsx';

export default function HostPage({ name }: { readonly name: string }) {
  useInstancesOf({ host: name });
  const host = store.hosts.all().find((one) => one.name === name);
  if (host === undefined)
    return (
      <section class="card empty">
        <h1>Host not found: {name}</h1>
        <p>The host may have been renamed or removed.</p>
        <a href={at(['hosts'])}>All hosts</a>
      </section>
    );
  return <HostDetails host={host} />;
}

function HostDetails({ host }: { readonly host: LiveHost }) {
  const dialog = missingPermission('operator') === undefined ? route.value.query.get('do') : null;
  const { name, state, roles, addresses, system, version, silentSince, meta } = host;
  const about = [
    addresses[0],
    host.cores === null ? null : count(host.cores, 'core'),
    host.memoryBytes === null ? null : size(host.memoryBytes),
    system,
    version === null ? null : `Trellis ${version}`,
  ].filter((part) => part !== null && part !== undefined);
  return (
    <>
      <PageHead under="Hosts" title={name}>
        <span class="state">
          <HostBadge host={host} />
        </span>
        <div class="buttons">
          <OperatorButton onClick={() => setQuery({ do: 'roles' })}>Roles</OperatorButton>
          <OperatorButton opens={<HostSite host={host} />}>Site</OperatorButton>
          <ActionButton of={isDrained(state) ? undrain(name) : drain(name)}>
            {isDrained(state) ? 'Undrain' : 'Drain'}
          </ActionButton>
          <Menu label={`More actions for ${name}`} entries={entriesFor(host)} />
        </div>
      </PageHead>
      <section class="card about">
        <p>{about.join(' · ')}</p>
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
          <Warning>
            {state === 'dead'
              ? 'Check the host’s power and network connection. Services that can run elsewhere move to other hosts, and return automatically when this host is back online.'
              : 'The host may just be slow. Its services are not moved until it is considered offline.'}{' '}
            The data below was reported <Age of={silentSince} /> ago.
          </Warning>
        )}
      </section>
      {host.notes?.map((note) => (
        <Note key={note.label} name={name} note={note} />
      ))}
      {host.drain !== undefined && <Drained name={name} drain={host.drain} />}
      <Instances host={host} />
      <UsageGraphs host={name} />
      {dialog === 'reconnect' && <HostAddress name={name} />}
      {dialog === 'roles' && <HostRoles host={host} />}
    </>
  );
}

function Note({ name, note }: { readonly name: string; readonly note: HostNote }) {
  const { label, text, todo, ack } = note;
  return (
    <Card title={statusLabel(label)} class="about">
      <Paragraph text={`${sentence(text)} ${sentence(todo)}`} />
      {ack !== undefined && (
        <div class="buttons">
          <ActionButton of={acknowledgeNote(name, ack)} />
        </div>
      )}
    </Card>
  );
}

/** Shows the status of a drain and the instances that remain on the host. */
function Drained({ name, drain }: { readonly name: string; readonly drain: LiveDrain }) {
  const { since, endsWithBoot, left } = drain;
  const isHeld = left.some(({ code }) => code === 'window');
  const settledTitle = left.length > 0 ? 'Partly drained' : 'Drained';
  return (
    <Card
      id="drained"
      title={left.some(({ stays }) => !stays) ? 'Draining' : settledTitle}
      class="about"
    >
      <p>
        No new instances are placed on {name} until {endsWithBoot ? 'it reboots' : 'you undrain it'}
        .{since !== null && <span class="muted"> {ago('The drain started', since)}.</span>}
      </p>
      <Table label="Remaining instances" rows={left} by="instance">
        {({ instance, reason, stays, code }) => ({
          Instance: <b>{instance}</b>,
          Status: (
            <Badge tone={stays ? 'warn' : 'busy'} label={stays ? 'Not moving' : 'Draining'} />
          ),
          Details: (
            <Reason text={code === 'window' ? reason.slice(0, -nowSuffix.length) : reason} />
          ),
        })}
      </Table>
      {isHeld && (
        <div class="buttons">
          <ActionButton of={drainNow(name, { endsWithBoot })} />
        </div>
      )}
    </Card>
  );
}

/**
 * The suffix that the daemon adds to a "waiting" message when the CLI flag `--now` would skip the wait. The web UI
 * removes it and shows a button instead.
 */
const nowSuffix = ' (--now)';

function entriesFor({ name, state, isSelf }: LiveHost): readonly MenuEntry[] {
  const not = missingPermission('operator');
  const isOffline = state === 'dead';
  const notSelf =
    store.hosts.all().length === 1
      ? 'This is the only host'
      : 'You are connected to this host; open the web UI on another host';
  const notDrained = isDrained(state) ? 'The host is already drained' : undefined;
  const removal = (how: Omit<Params<'host/remove'>, 'host'>): Action => ({
    title: `Permanently remove ${name}`,
    call: 'host/remove',
    params: { host: name, ...how },
    word: `Remove ${name}`,
    typed: name,
    done: `Removed ${name}`,
    onDone: () => go(at(['hosts'])),
  });
  const remove = (how: Omit<Params<'host/remove'>, 'host'>): Action => ({
    ...removal(how),
    withDataLoss: {
      ...removal({ ...how, force: true }),
      title: `Remove ${name} and abandon its data`,
      word: `Abandon the data and remove ${name}`,
    },
  });
  return [
    {
      word: 'Drain until next reboot',
      not: not ?? (isOffline ? 'The host is offline' : notDrained),
      act: drainUntilBoot(name),
    },
    {
      word: 'Reconnect at a new address…',
      not: not ?? (isOffline ? undefined : 'The host is online'),
      act: () => setQuery({ do: 'reconnect' }),
    },
    {
      word: 'Drain and remove…',
      not: not ?? (isSelf ? notSelf : isOffline ? 'The host is offline' : undefined),
      act: remove({ drain: true }),
    },
    {
      word: 'Remove…',
      not: not ?? (isSelf ? notSelf : undefined),
      act: remove(isOffline ? {} : { force: true }),
    },
  ];
}

function Instances({ host: { silentSince, instances } }: { readonly host: LiveHost }) {
  const rows = store.instances.all();
  const empty = instances > 0 ? 'Loading instances…' : 'No instances.';
  return (
    <Card id="instances" title={silentSince === null ? 'Instances' : 'Last known instances'}>
      <Table label="Instances" rows={rows} empty={empty} by={['instance', 'host']}>
        {instanceCells}
      </Table>
    </Card>
  );
}

/** Describes where an instance from an unreachable host is running now. Returns null if the host is reachable. */
function currentLocation({ service, instance, host, condition }: InstanceRow): string | null {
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

function instanceCells(row: InstanceRow) {
  const { service, instance, condition, cause, image, since, epoch } = row;
  const reason = currentLocation(row) ?? (cause === null ? null : shortenCause(cause, row));
  return {
    Instance: <NameLink href={at(['services', service])}>{instance}</NameLink>,
    Status: <WorkBadge condition={condition} />,
    Details: (
      <>
        {reason !== null && <Reason text={reason} />}
        {epoch !== null && <small>Exclusive (epoch {epoch})</small>}
      </>
    ),
    Image: <code>{image}</code>,
    Since: since !== null && <Age of={since} />,
  };
}

/** Asks for the new address of a host that is offline. */
function HostAddress({ name }: { readonly name: string }) {
  const address = useSignal('');
  const action = reconnect(name, address.value.trim());
  return (
    <ActionForm action={action} title={`Reconnect to ${name}`} onClose={closeDialog}>
      <Field label="New IP address" text={address} />
    </ActionForm>
  );
}

/** A dialog that adds and removes a host's roles, which determine the services that it runs. */
function HostRoles({ host }: { readonly host: LiveHost }) {
  const added = useSignal('');
  const used = store.services.all().map(({ role }) => role);
  const known = [...new Set([...used, ...currentRoles()])].toSorted();
  const submit = (): void => closeAndConfirm(addRole(host.name, added.value.trim()));
  return (
    <Dialog title={`Roles of ${host.name}`} onClose={closeDialog}>
      <ul class="choices">
        {known.map((role) => {
          const has = host.roles.includes(role);
          const action = has ? removeRole(host.name, role) : addRole(host.name, role);
          return (
            <li key={role}>
              <span>{role}</span>
              <Button onClick={() => closeAndConfirm(action)}>{has ? 'Remove' : 'Add'}</Button>
            </li>
          );
        })}
      </ul>
      <form class="inline" onSubmit={submitting(submit)}>
        <label>
          New role
          <input
            required
            pattern="[a-z0-9][a-z0-9\-]*"
            title="Lowercase letters, digits and hyphens"
            {...bound(added)}
          />
        </label>
        <button type="submit">Add</button>
      </form>
    </Dialog>
  );
}

function closeDialog(): void {
  setQuery({ do: null });
}

function closeAndConfirm(action: Action): void {
  closeDialog();
  confirmAction(action);
}

/** The table of hosts with their status and resource usage, which the overview and the host list share. */
import { count } from '../../../crdt/listed.ts';
import type { LiveHost } from '../../answers/live.ts';
import type { LoadSeries, HostLoadAnswer } from '../../answers/load.ts';
import { sleep, useAbortable } from '../data/requests.ts';
import { ApiError, callApi } from '../data/api.ts';
import { size } from '../parts/format.ts';
import { store } from '../data/store.ts';
import { Table } from '../data/table.ts';
import { isPageActive } from '../data/visibility.ts';
import { DataTable, Row } from '../parts/page.tsx';
import { HostBadge } from '../parts/host-state.tsx';
import { lastOf } from '../../answers/usage.ts';
import { StatusIcon } from '../parts/status.tsx';
import { toneOfHost } from '../parts/tone.ts';
import { at } from '../route.ts';
import { NameLink } from '../parts/links.tsx';

const columns = ['Host', 'Status', 'Roles', 'Instances', 'CPU', 'Memory', 'Disk'];
/**
 * Fetching resource usage takes one request per host, so it is fetched only for this many hosts. The others show only
 * their capacity.
 */
const measuredMax = 50;
/** Usage of at least this percentage is highlighted. */
const highPercent = 90;

const formatCores = (cores: number): string => count(cores, 'core');

/** Sorts unreachable hosts first, and then by name. */
export function byHealth(a: LiveHost, b: LiveHost): number {
  const rank = ({ state }: LiveHost): number => Number(toneOfHost(state) === 'warn');
  return rank(b) - rank(a) || a.name.localeCompare(b.name, 'en', { numeric: true });
}

export function HostTable({ hosts }: { readonly hosts: readonly LiveHost[] }) {
  const measured = hosts
    .filter(({ silentSince, state }) => silentSince === null && state !== 'left')
    .slice(0, measuredMax);
  useHostUsage(measured.map(({ name }) => name));
  return (
    <DataTable label="Hosts" columns={columns} class="hosts">
      {hosts.map((host) => (
        <HostRow key={host.id} id={host.id} isMeasured={measured.includes(host)} />
      ))}
    </DataTable>
  );
}

function HostRow({ id, isMeasured }: { readonly id: string; readonly isMeasured: boolean }) {
  const host = store.hosts.row(id);
  if (host === undefined) return null;
  const { name, roles, instances, addresses, isSelf, cores, memoryBytes } = host;
  const usage = isMeasured ? hostUsage.row(name) : undefined;
  return (
    <Row
      cells={[
        <>
          <NameLink href={at(['hosts', name])}>{name}</NameLink>
          {isSelf && <span class="muted"> (this host)</span>}
          <small>{addresses[0]}</small>
        </>,
        <HostBadge host={host} />,
        roles.join(', ') || <span class="muted">None</span>,
        instances,
        <Meter used={usage?.cores} total={usage?.total.cores || cores} format={formatCores} />,
        <Meter
          used={usage?.memoryBytes}
          total={usage?.total.memoryBytes || memoryBytes}
          format={size}
        />,
        <Meter used={usage?.diskBytes} total={usage?.total.diskBytes || null} format={size} />,
      ]}
    />
  );
}

interface MeterProps {
  readonly used: LoadSeries | undefined;
  /** The host's capacity, or null if it is unknown. */
  readonly total: number | null;
  readonly format: (total: number) => string;
}

/** Shows usage as a bar and as text, such as '45% of 8 cores'. If the usage is unknown, it shows only the capacity. */
function Meter({ used, total, format }: MeterProps) {
  const now = lastOf(used ?? []);
  if (total === null) return <span class="muted">No data</span>;
  if (now === null) return <span class="muted">{format(total)}</span>;
  const percent = Math.min(100, Math.round((100 * now) / total));
  return (
    <span class={`meter tone-${percent >= highPercent ? 'warn' : 'busy'}`}>
      <span>
        {percent >= highPercent && <StatusIcon tone="warn" word="High" />} {percent}%{' '}
        <span class="muted">of {format(total)}</span>
      </span>
      <i>
        <i style={{ width: `${percent}%` }} />
      </i>
    </span>
  );
}

const refreshMs = 30_000;
const timeoutMs = 5_000;

/** The most recent usage by host name. A host has no row if its last request failed. */
const hostUsage = new Table<HostLoadAnswer>();

/** Polls the usage of the named hosts, which the live stream does not include, while the tab is visible. */
function useHostUsage(names: readonly string[]): void {
  const isActive = isPageActive.value;
  const poll = async (signal: AbortSignal): Promise<void> => {
    while (isActive && !signal.aborted) {
      // Browsers open only a few connections to a server, so query one host at a time.
      for (const name of names) if (!signal.aborted) await refresh(name, signal);
      await sleep(refreshMs, signal);
    }
  };
  useAbortable(poll, [names.join(' '), isActive]);
}

async function refresh(host: string, signal: AbortSignal): Promise<void> {
  try {
    const usage = await callApi('host/load', { host }, { signal, idleMsMax: timeoutMs });
    hostUsage.take({ [host]: usage }, [], false);
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ApiError)) throw error;
    hostUsage.take({}, [host], false);
  }
}

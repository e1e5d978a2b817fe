/**
 * The overview: a cluster summary, the problems that need attention, the resource usage of the hosts, and recent
 * activity.
 */
import { useSignal } from '@preact/signals';
import type { Finding } from '../../live/topics.ts';
import { cluster, store } from '../data/store.ts';
import { DataTable } from '../parts/data-table.tsx';
import { Marks } from '../parts/marks.tsx';
import { QuorumStatus } from '../parts/quorum-status.tsx';
import { statusLabel, toneOfHost, toneOfWork } from '../parts/tone.ts';
import { at } from '../route.ts';
import { counts, totalsOf } from '../services/status-format.ts';
import { findingColumns, FindingRow } from './finding-row.tsx';
import { FirstSteps } from './first-steps.tsx';
import { byHealth, HostTable } from './host-table.tsx';
import { RecentActivity } from './recent-activity.tsx';

const findingsShown = 7;
const hostsShown = 8;

export function Overview() {
  return (
    <>
      <h1 class="unseen">Overview</h1>
      <Totals />
      <NeedsAttention />
      <FirstSteps />
      <HostResources />
      <RecentActivity />
    </>
  );
}

function NeedsAttention() {
  const isAll = useSignal(false);
  const all = store.findings.all().toSorted(byUrgency);
  const open = all.filter(({ acknowledged }) => acknowledged === null);
  const seen = all.filter(({ acknowledged }) => acknowledged !== null);
  return (
    <section class="card" aria-labelledby="needs-attention">
      <h2 id="needs-attention">
        {open.length === 0 ? 'Nothing needs attention' : `Needs attention (${open.length})`}
      </h2>
      {all.length > 0 && (
        <DataTable label="Findings" columns={findingColumns} class="findings">
          {open.slice(0, isAll.value ? undefined : findingsShown).map((finding) => (
            <FindingRow key={finding.id} finding={finding} />
          ))}
          {seen.slice(0, findingsShown).map((finding) => (
            <FindingRow key={finding.id} finding={finding} />
          ))}
        </DataTable>
      )}
      {open.length > findingsShown && (
        <button type="button" aria-expanded={isAll} onClick={() => (isAll.value = !isAll.value)}>
          {isAll.value ? 'Show fewer' : `Show ${open.length - findingsShown} more`}
        </button>
      )}
    </section>
  );
}

function byUrgency(a: Finding, b: Finding): number {
  return (
    a.rank - b.rank || (b.since ?? '').localeCompare(a.since ?? '') || a.id.localeCompare(b.id)
  );
}

function Totals() {
  const services = store.services.all();
  const hosts = store.hosts.all();
  const { quorum } = cluster() ?? {};
  const offline = hosts.filter(({ state }) => toneOfHost(state) === 'warn').length;
  const serviceTotals = services.length === 0 ? 'No services yet' : totalsOf(services);
  const hostTotals = counts([hosts.length - offline, 'online'], [offline, 'offline']);
  return (
    <section class="totals" aria-label="Summary">
      <a class="card" href={at(['services'])}>
        <h2>Services</h2>
        <Marks
          label={serviceTotals}
          marks={services.map(({ name, condition, cause }) => ({
            id: name,
            tone: toneOfWork(condition),
            text: `${name}: ${cause ?? condition}`,
          }))}
        />
        <span>{serviceTotals}</span>
      </a>
      <a class="card" href={at(['hosts'])}>
        <h2>Hosts</h2>
        <Marks
          label={hostTotals}
          marks={hosts.map(({ id, name, state }) => ({
            id,
            tone: toneOfHost(state),
            text: `${name}: ${statusLabel(state)}`,
          }))}
        />
        <span>{hostTotals}</span>
      </a>
      {quorum !== undefined && quorum.mode !== 'none' && (
        <div class="card">
          <h2>Failover</h2>
          <QuorumStatus quorum={quorum} />
        </div>
      )}
    </section>
  );
}

function HostResources() {
  const hosts = store.hosts.all().toSorted(byHealth);
  return (
    <section class="card" aria-labelledby="host-resources">
      <div class="over-list">
        <h2 id="host-resources">Host resources</h2>
        {hosts.length > hostsShown && <a href={at(['hosts'])}>View all {hosts.length} hosts</a>}
      </div>
      <HostTable hosts={hosts.slice(0, hostsShown)} />
    </section>
  );
}

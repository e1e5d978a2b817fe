/**
 * The Leases page. For each exclusive service (one that may run on only one host at a time), it shows which host holds
 * the lease to run it, the failover order and the quorum status.
 */
import type { LiveRows } from '../../answers/live.ts';
import type { CandidateRow, LeaseHistoryRow } from '../../answers/lease.ts';
import type { Action } from '../actions/action.ts';
import { useAnswer } from '../data/requests.ts';
import { nowMs } from '../data/clock.ts';
import { duration } from '../parts/format.ts';
import { missingPermission } from '../data/permissions.ts';
import { cluster, store } from '../data/store.ts';
import { Clock } from '../parts/age.tsx';
import { Badge, Problem, Reason } from '../parts/status.tsx';
import { DataTable, Empty, Row, Table, withNote } from '../parts/page.tsx';
import { Menu } from '../parts/menu.tsx';
import { QuorumStatus } from '../parts/quorum-status.tsx';
import { ServiceLinks } from '../parts/links.tsx';
import { statusLabel, type Tone } from '../parts/tone.ts';
import { at, route, setQuery } from '../route.ts';
import { noHolder } from '../../../crdt/older-reasons.ts';
import { Button } from '../parts/buttons.tsx';

type Lease = LiveRows['leases'];

const columns = ['Lease', 'Status', 'Holder', 'Failover order', 'Details', 'Actions'];
const termsShown = 12;

export default function Leases() {
  const known = store.leases
    .all()
    .filter(({ services, holder }) => services.length > 0 || holder !== null);
  // If the only lease is the internal one that elects the scheduling host, show an empty list, because no service uses
  // a lease.
  const rows = known.every(isPlanner) ? [] : known;
  return (
    <>
      <h1>Leases</h1>
      <Voters />
      {rows.length === 0 && (
        <Empty title="No exclusive services">
          A service with <code>exclusive: true</code>, such as a database, runs only on the host
          that holds its lease. If that host fails, another host takes over within seconds, but
          never before the first one has stopped the service.
        </Empty>
      )}
      {rows.length > 0 && (
        <DataTable label="Leases" columns={columns} class="leases" isCard>
          {rows.toSorted(byUrgency).map(({ name }) => (
            <LeaseRow key={name} name={name} />
          ))}
        </DataTable>
      )}
    </>
  );
}

/** Whether this is the internal lease that elects the host that reschedules services automatically. */
function isPlanner({ name }: Lease): boolean {
  return name.startsWith('planner/');
}

function byUrgency(a: Lease, b: Lease): number {
  return (
    Number(toneOf(a) !== 'bad') - Number(toneOf(b) !== 'bad') ||
    Number(isPlanner(a)) - Number(isPlanner(b)) ||
    a.title.localeCompare(b.title, 'en')
  );
}

function Voters() {
  const quorum = cluster()?.quorum;
  if (quorum === undefined || quorum.mode === 'none') return null;
  const voters = store.leases.all()[0]?.voters ?? [];
  return (
    <section class="card quorum" aria-label="Quorum">
      <QuorumStatus quorum={quorum} />
      {voters.length > 1 && <p class="muted">Voters: {voters.toSorted().join(', ')}</p>}
    </section>
  );
}

function LeaseRow({ name }: { readonly name: string }) {
  const isOpen = route.value.query.get('lease') === name;
  const row = store.leases.row(name);
  if (row === undefined) return null;
  const { title, holder, epoch, state, candidates, trouble, services } = row;
  const ready = new Set(
    store.hosts.all().flatMap((host) => (host.state === 'ready' ? host.name : [])),
  );
  const others = candidates.filter((host) => host !== holder && ready.has(host));
  const not =
    missingPermission('operator') ?? (holder === null ? 'The lease has no holder' : undefined);
  const problems = trouble.filter((line) => line !== noHolder);
  return (
    <Row
      expanded={isOpen && <Details row={row} />}
      cells={[
        <>
          <b>{title}</b>
          {services.length > 0 && (
            <small>
              Used by <ServiceLinks names={services} />
            </small>
          )}
          {isPlanner(row) && <small>Reschedules services when hosts join or fail</small>}
        </>,
        <Badge tone={toneOf(row)} label={holder === null ? 'No holder' : statusLabel(state)} />,
        holder !== null &&
          withNote(<a href={at(['hosts', holder])}>{holder}</a>, `Epoch\u00a0${epoch}`),
        others.join(', ') || 'None',
        problems.length > 0 && <Reason text={problems.join('; ')} />,
        <div class="buttons">
          <Button
            aria-expanded={isOpen}
            aria-label={`History of ${title}`}
            onClick={() => setQuery({ lease: isOpen ? null : name })}
          >
            History
          </Button>
          <Menu
            label={`Hand over ${title}`}
            word="Hand over"
            not={not ?? (others.length === 0 ? 'No other host can take over' : undefined)}
            entries={others.map((to) => ({ word: `To ${to}`, act: handOver(title, to) }))}
          />
          <Menu
            label={`More actions for ${title}`}
            entries={[{ word: 'Release', not, act: release(title) }]}
          />
        </div>,
      ]}
    />
  );
}

function release(title: string): Action {
  return {
    title: `Release the lease of ${title}`,
    call: 'lease/release',
    params: { name: title },
    word: 'Release lease',
    done: `Released the lease of ${title}`,
  };
}

/**
 * Returns the status color of a lease. A lease without a holder is not always a problem, since that is normal for a
 * stopped service.
 */
function toneOf({ holder, trouble, state }: Lease): Tone {
  if (holder === null) return trouble.length > 0 ? 'bad' : 'idle';
  if (state !== 'active') return 'busy';
  return trouble.length > 0 ? 'warn' : 'ok';
}

function handOver(title: string, to: string): Action {
  return {
    title: `Hand over ${title} to ${to}`,
    call: 'lease/switch',
    params: { name: title, to },
    word: `Hand over to ${to}`,
    done: `Handed over ${title} to ${to}`,
  };
}

/** Shows a lease's history and the hosts that could take it over, and reloads them whenever the lease changes. */
function Details({ row }: { readonly row: Lease }) {
  const asked = { name: row.title };
  const { answer, problem } = useAnswer('lease/show', asked, JSON.stringify(row));
  const { history = [], candidates = [] } = answer.value ?? {};
  const next = candidates
    .filter(({ isHolder, mayTake }) => mayTake && !isHolder)
    .toSorted((a, b) => (a.place ?? Infinity) - (b.place ?? Infinity));
  return (
    <>
      <Problem text={problem.value} />
      <Timeline history={history} />
      <Table label={`Candidates for ${row.title}`} rows={candidates} by="host">
        {(candidate) => candidateCells(candidate, next.indexOf(candidate) + 1)}
      </Table>
    </>
  );
}

/** `position` is the host's position in the failover order, where 1 is next. */
function candidateCells({ host, isHolder, mayTake, reasons }: CandidateRow, position: number) {
  const tone = isHolder ? 'ok' : mayTake ? 'idle' : 'warn';
  const label = isHolder ? 'Holder' : mayTake ? 'Standby' : 'Ineligible';
  const details = mayTake
    ? `Number ${position} in the failover order`
    : reasons.map(({ text }) => text).join('; ');
  return {
    Candidate: <b>{host}</b>,
    Status: <Badge tone={tone} label={label} />,
    Details: !isHolder && <Reason text={details} />,
  };
}

/**
 * A timeline of the hosts that have held the lease. Longer periods are drawn wider, but each is wide enough for its
 * host name.
 */
function Timeline({ history }: { readonly history: readonly LeaseHistoryRow[] }) {
  const starts = [...Map.groupBy(history, ({ epoch }) => epoch).values()].map((rows) => rows[0]!);
  const terms = starts.slice(-termsShown);
  if (terms.length === 0) return null;
  return (
    <ol class="turns" aria-label="Lease history">
      {terms.map(({ epoch, host, at: from }, i) => {
        const next = terms[i + 1];
        const heldMs = (next === undefined ? nowMs.peek() : Date.parse(next.at)) - Date.parse(from);
        return (
          <li key={epoch} style={{ flexGrow: Math.log2(2 + heldMs / 60_000) }}>
            <b>{host}</b>
            <small>
              <Clock of={from} />
              {next === undefined ? ' to now' : `, ${duration(heldMs)}`}
            </small>
          </li>
        );
      })}
    </ol>
  );
}

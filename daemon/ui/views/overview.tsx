/**
 * The overview: a cluster summary, the problems that need attention, the resource usage of the hosts, and recent
 * activity.
 */
import { useSignal } from '@preact/signals';
import type { Finding } from '../../live/topics.ts';
import { cluster, store } from '../data/store.ts';
import { Marks } from '../parts/marks.tsx';
import { sentence } from '../parts/sentence.ts';
import { toneOfHost, toneOfWork } from '../parts/tone.ts';
import { at } from '../route.ts';
import { counts, totalsOf } from '../services/state-words.ts';
import { FindingRow } from './finding-row.tsx';
import { FirstSteps } from './first-steps.tsx';
import { Lately } from './lately.tsx';

const findingsShown = 7;

export function Overview() {
  return (
    <>
      <h1 class="unseen">Overview</h1>
      <NeedsYou />
      <FirstSteps />
      <Totals />
      <Lately />
    </>
  );
}

function NeedsYou() {
  const isAll = useSignal(false);
  const all = store.findings.all().toSorted(byUrgency);
  const open = all.filter(({ acknowledged }) => acknowledged === null);
  const seen = all.filter(({ acknowledged }) => acknowledged !== null);
  return (
    <section class="card" aria-labelledby="needs-you">
      <h2 id="needs-you">
        {open.length === 0 ? 'Nothing needs you' : `Needs you (${open.length})`}
      </h2>
      <ul class="findings">
        {open.slice(0, isAll.value ? undefined : findingsShown).map((finding) => (
          <FindingRow key={finding.id} finding={finding} />
        ))}
        {seen.slice(0, findingsShown).map((finding) => (
          <FindingRow key={finding.id} finding={finding} />
        ))}
      </ul>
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
  const away = hosts.filter(({ state }) => toneOfHost(state) === 'warn').length;
  const serviceWords = services.length === 0 ? 'none yet' : totalsOf(services);
  const hostWords = counts([hosts.length - away, 'here'], [away, 'away']);
  return (
    <section class="card totals" aria-label="How it is">
      <a href={at(['services'])}>
        <h2>Services</h2>
        <Marks
          label={serviceWords}
          marks={services.map(({ name, condition, cause }) => ({
            id: name,
            tone: toneOfWork(condition),
            text: `${name}: ${cause ?? condition}`,
          }))}
        />
        <span>{serviceWords}</span>
      </a>
      <a href={at(['hosts'])}>
        <h2>Hosts</h2>
        <Marks
          label={hostWords}
          marks={hosts.map(({ id, name, state }) => ({
            id,
            tone: toneOfHost(state),
            text: `${name}: ${state}`,
          }))}
        />
        <span>{hostWords}</span>
      </a>
      {quorum !== undefined && quorum.mode !== 'none' && (
        <p class="muted">
          {sentence(
            quorum.ifOneMoreGoes,
            hosts.map(({ name }) => name),
          )}
        </p>
      )}
    </section>
  );
}

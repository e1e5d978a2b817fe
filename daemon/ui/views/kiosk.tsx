/**
 * The full-screen status page for wall displays. It shows the unacknowledged problems and every host and service on one
 * screen, without scrolling.
 */
import type { ComponentChildren } from 'preact';
import type { LiveService } from '../../answers/live.ts';
import { nowMs } from '../data/clock.ts';
import { duration } from '../parts/format.ts';
import { hasEnded } from '../data/session.ts';
import { cluster, store, openFindings } from '../data/store.ts';
import { Connection } from '../frame/connection.tsx';
import { Login } from '../frame/login.tsx';
import { Age, timeOfDay } from '../parts/age.tsx';
import { StatusIcon } from '../parts/status.tsx';
import { statusLabel, toneOfHost, shownCondition, toneOfWork, type Tone } from '../parts/tone.ts';

/** The maximum number of problems to show, so that the hosts and services still fit on the screen. */
const findingsShown = 5;
/** With more hosts and services than this, the healthy ones are counted rather than listed. */
const namesMax = 240;

export function Kiosk() {
  const known = cluster();
  const findings = openFindings().toSorted((a, b) => a.rank - b.rank);
  const tone = known?.ok === false ? 'busy' : 'ok';
  return (
    <div class="kiosk" role="main">
      <h1>
        {known === undefined ? 'Trellis' : `${known.name} / ${known.env}`}
        <time>{timeOfDay(new Date(nowMs.value))}</time>
      </h1>
      <Connection isOnWall />
      <ul class="urgent">
        {findings.length === 0 && known !== undefined && (
          <li class={`tone-${tone}`}>
            <StatusIcon tone={tone} /> <b>{tone === 'ok' ? 'No problems' : 'No new problems'}</b>
          </li>
        )}
        {findings.slice(0, findingsShown).map(({ id, severity, subject, text, since }) => (
          <li key={id} class={`tone-${severity}`}>
            <StatusIcon tone={severity} /> <b>{subject}</b> <span>{text}</span>
            {since !== null && <span>{duration(nowMs.value - Date.parse(since))}</span>}
          </li>
        ))}
        {findings.length > findingsShown && <li>{findings.length - findingsShown} more</li>}
      </ul>
      <Everything />
      {hasEnded.value && <Login />}
    </div>
  );
}

function Everything() {
  const hosts = store.hosts.all().map((host) => ({
    id: host.id,
    tone: toneOfHost(host.state),
    name: host.name,
    state: (
      <span>
        {statusLabel(host.state)}
        {host.silentSince !== null && [' for ', <Age of={host.silentSince} />]}
        {host.engineFault === 'hung' && ', engine not responding'}
      </span>
    ),
  }));
  const services = store.services.all().map((service) => ({
    id: service.name,
    tone: toneOfWork(shownCondition(service)),
    name: service.name,
    state: <span>{shortState(service)}</span>,
  }));
  const isFull = hosts.length + services.length > namesMax;
  return (
    <>
      <Group title="Hosts" things={hosts} isFull={isFull} />
      <Group title="Services" things={services} isFull={isFull} />
    </>
  );
}

function shortState({ condition, running, desired }: LiveService): string {
  return ['standby', 'stopped', 'done'].includes(condition)
    ? statusLabel(condition)
    : `${running} of ${desired}`;
}

interface Thing {
  readonly id: string;
  readonly tone: Tone;
  readonly name: string;
  readonly state: ComponentChildren;
}

interface GroupProps {
  readonly title: string;
  readonly things: readonly Thing[];
  /** Whether there are too many items to list, in which case the healthy ones are only counted. */
  readonly isFull: boolean;
}

/** Lists hosts or services. Those that are intentionally inactive come last and are grayed out. */
function Group({ title, things, isFull }: GroupProps) {
  const sorted = things.toSorted((a, b) => Number(a.tone === 'idle') - Number(b.tone === 'idle'));
  const shown = isFull ? sorted.filter(({ tone }) => tone !== 'ok' && tone !== 'idle') : sorted;
  if (things.length === 0) return null;
  return (
    <section class="everything" aria-label={title}>
      <h2>{title}</h2>
      <ul>
        {shown.map(({ id, tone, name, state }) => (
          <li key={id} class={tone === 'idle' ? 'muted' : ''}>
            <StatusIcon tone={tone} /> <b>{name}</b> {state}
          </li>
        ))}
        {isFull && <li>{things.length - shown.length} others have no problems</li>}
      </ul>
    </section>
  );
}

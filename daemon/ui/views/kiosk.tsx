/** For a display on a wall: what needs somebody, then every host and service, all at once. Nobody touches it, so nothing scrolls. */
import type { ComponentChildren } from 'preact';
import type { LiveService } from '../../live/topics.ts';
import { nowMs } from '../data/clock.ts';
import { duration } from '../data/duration.ts';
import { hasEnded } from '../data/session.ts';
import { cluster, store } from '../data/store.ts';
import { Connection } from '../frame/connection.tsx';
import { Login } from '../frame/login.tsx';
import { HostState } from '../parts/host-state.tsx';
import { Sign } from '../parts/sign.tsx';
import { toneOfHost, toneOfWork } from '../parts/tone.ts';
import type { Tone } from '../parts/tone.ts';

/** The first ones say what to do; more would push the rest off the wall. */
const findingsShown = 5;
/** Beyond it those that are as they should be are only counted. */
const namesMax = 240;

export function Kiosk() {
  const known = cluster();
  const findings = store.findings
    .all()
    .filter(({ acknowledged }) => acknowledged === null)
    .toSorted((a, b) => a.rank - b.rank);
  return (
    <div class="kiosk" role="main">
      <h1>
        {known === undefined ? 'Trellis' : `${known.name} / ${known.env}`}
        <time>
          {new Date(nowMs.value).toLocaleTimeString('en-GB', {
            hour: '2-digit',
            minute: '2-digit',
          })}
        </time>
      </h1>
      <Connection isOnWall />
      <ul class="urgent">
        {findings.length === 0 && known !== undefined && (
          <li class="tone-ok">
            <Sign tone="ok" /> <b>Nothing needs anybody</b>
          </li>
        )}
        {findings.slice(0, findingsShown).map(({ id, severity, subject, text, since }) => (
          <li key={id} class={`tone-${severity}`}>
            <Sign tone={severity} /> <b>{subject}</b> <span>{text}</span>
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
    state: <HostState host={host} />,
  }));
  const services = store.services.all().map((service) => ({
    id: service.name,
    tone: toneOfWork(service.condition),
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
  if (condition === 'standby') return 'stands by';
  return condition === 'stopped' || condition === 'done' ? condition : `${running} of ${desired}`;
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
  /** There is no room for everything: things that are as they should be are only counted. */
  readonly isFull: boolean;
}

/** Things that rest on purpose come last, and in grey. */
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
            <Sign tone={tone} /> <b>{name}</b> {state}
          </li>
        ))}
        {isFull && <li>{things.length - shown.length} others are as they should be</li>}
      </ul>
    </section>
  );
}

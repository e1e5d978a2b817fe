/** Shows where a project runs and where its standbys are, and whether it survives the loss of a host. */
import copy from 'icon:copy';
import server from 'icon:server';
import { toObstacles } from '../../answers/protection.ts';
import type { ProjectRow } from '../../answers/project.ts';
import { Icon } from '../parts/icon.tsx';
import { Paragraphs } from '../parts/status.tsx';
import { ProtectionBadge } from './summary.tsx';

const hostsShown = 4;

export function Placement({ hosts, protection }: ProjectRow) {
  if (protection === undefined) return null;
  const { state, standbys, reasons, limits = [], survivesSite } = protection;
  const obstacles = toObstacles([...reasons, ...limits]).slice(0, 3);
  return (
    <section class="card placement" aria-label="Failover">
      <div class="over-list">
        <h2 class="eyebrow">Failover</h2>
        <ProtectionBadge protection={protection} />
      </div>
      <div class="picture">
        <Hosts names={hosts} label="Running" shapes={server} />
        {standbys.length > 0 && hosts.length > 0 && <i />}
        <Hosts names={standbys} label="Standby" shapes={copy} />
      </div>
      <Paragraphs texts={obstacles.map(({ message, remedy }) => `${message} ${remedy}`)} hasCode />
      {state === 'protected' && (
        <p class="muted">
          Survives the loss of a host{survivesSite === true && ' or a site'}. The latest writes, and
          files outside volumes, can be lost.
        </p>
      )}
    </section>
  );
}

function Hosts({
  names,
  label,
  shapes,
}: {
  names: readonly string[];
  label: string;
  shapes: string;
}) {
  if (names.length === 0) return null;
  return (
    <ul class={label.toLowerCase()} aria-label={label}>
      {names.slice(0, hostsShown).map((name) => (
        <li key={name}>
          <Icon shapes={shapes} />
          <b>{name}</b>
          <small>{label}</small>
        </li>
      ))}
      {names.length > hostsShown && <li>{names.length - hostsShown} more</li>}
    </ul>
  );
}

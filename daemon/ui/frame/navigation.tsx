/** The main navigation. It is a sidebar on wide screens, a column of icons on narrow ones, and a bottom bar on phones. */
import activity from 'icon:activity';
import boxes from 'icon:boxes';
import ellipsis from 'icon:ellipsis';
import keyRound from 'icon:key-round';
import layoutDashboard from 'icon:layout-dashboard';
import listChecks from 'icon:list-checks';
import map from 'icon:map';
import plus from 'icon:plus';
import server from 'icon:server';
import { cluster, openFindings, store } from '../data/store.ts';
import { Icon } from '../parts/icon.tsx';
import { at, route } from '../route.ts';
import { pluginPages } from '../../../plugins/generated/ui.ts';

interface Section {
  readonly path: readonly string[];
  readonly word: string;
  readonly shapes: string;
  /** Whether the section is moved into the 'More' menu on phones. */
  readonly isSeldom?: boolean;
  readonly count?: () => number;
}

const sections: readonly Section[] = [
  { path: [], word: 'Overview', shapes: layoutDashboard, count: () => openFindings().length },
  { path: ['services'], word: 'Services', shapes: boxes },
  { path: ['hosts'], word: 'Hosts', shapes: server },
  ...pluginPages.map(({ path, title, icon }) => ({
    path: [path],
    word: title,
    shapes: icon,
    isSeldom: true,
  })),
  { path: ['leases'], word: 'Leases', shapes: keyRound, isSeldom: true },
  { path: ['changes'], word: 'Changes', shapes: listChecks, count: () => openChanges() },
  { path: ['map'], word: 'Map', shapes: map, isSeldom: true },
  { path: ['activity'], word: 'Activity', shapes: activity, isSeldom: true },
];

const additions: readonly Section[] = [
  { path: ['services', 'new'], word: 'Add service', shapes: plus },
  { path: ['hosts', 'invite'], word: 'Invite host', shapes: plus },
];

export function Navigation() {
  return (
    <nav aria-label="Sections">
      {sections.map((section) => link(section, section.isSeldom === true ? 'seldom' : ''))}
      <More />
      <hr />
      {additions.map((section) => link(section, 'more'))}
    </nav>
  );
}

function link({ path, word, shapes, count }: Section, kind: string) {
  const isHere = path.length < 2 && route.value.path[0] === path[0];
  const open = count?.() ?? 0;
  return (
    <a key={word} href={at(path)} class={kind} aria-current={isHere ? 'page' : undefined}>
      <Icon shapes={shapes} />
      <span>{word}</span>
      {open > 0 && <b>{open}</b>}
    </a>
  );
}

/** The 'More' menu on phones, which lists the sections that do not fit in the bottom bar. */
function More() {
  const others = [...sections.filter(({ isSeldom }) => isSeldom === true), ...additions];
  return (
    <details class="rest" key={route.value.path.join('/')}>
      <summary>
        <Icon shapes={ellipsis} />
        <span>More</span>
      </summary>
      <div>{others.map((section) => link(section, ''))}</div>
    </details>
  );
}

function openChanges(): number {
  return store.conflicts.all().length + ((cluster()?.stepsWaiting ?? 0) > 0 ? 1 : 0);
}

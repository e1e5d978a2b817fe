/** The main navigation. It is a sidebar on wide screens, a column of icons on narrow ones, and a bottom bar on phones. */
import activity from 'icon:activity';
import boxes from 'icon:boxes';
import database from 'icon:database';
import layoutDashboard from 'icon:layout-dashboard';
import server from 'icon:server';
import settings from 'icon:settings';
import type { Page, Section } from '../plugin-page.ts';
import { allowedPages, currentPage, sectionOf } from './pages.ts';
import { at, route } from '../route.ts';
import { Icon } from '../parts/icon.tsx';
import { Tabs } from '../parts/links.tsx';
import { openFindings, store, cluster } from '../data/store.ts';

const icons: Readonly<Record<Section, string>> = {
  Overview: layoutDashboard,
  Projects: boxes,
  Hosts: server,
  Data: database,
  Activity: activity,
  Settings: settings,
};

export function Navigation() {
  const [allowed, current] = [allowedPages(), currentPage()];
  return (
    <nav aria-label="Sections">
      {Object.entries(icons).map(([section, shapes]) => {
        const pages = allowed.filter(({ group }) => group === section);
        const first = pages.find((page) => openItems(page) > 0) ?? pages[0];
        if (first === undefined) return null;
        const isHere = current !== undefined && sectionOf(current) === section;
        return (
          <a key={section} href={at([first.path])} aria-current={isHere ? 'true' : undefined}>
            <Icon shapes={shapes} />
            <span>{section}</span>
            {openItems(first) > 0 && <b>{openItems(first)}</b>}
          </a>
        );
      })}
    </nav>
  );
}

/** Links to the other pages of the current section. The page of a single object has none. */
export function SectionTabs() {
  const current = currentPage();
  const pages = allowedPages().filter(({ group }) => group === current?.group);
  if (current === undefined || pages.length < 2 || route.value.path.length > 1) return null;
  const links = pages.map(({ path, title }) => [at([path]), title] as const);
  return <Tabs label={`Pages of ${current.group}`} links={links} current={at([current.path])} />;
}

function openItems({ path }: Page): number {
  if (path === '') return openFindings().length;
  if (path !== 'changes') return 0;
  return store.conflicts.all().length + ((cluster()?.stepsWaiting ?? 0) > 0 ? 1 : 0);
}

/** The list of pages, from which the navigation, Settings and the search are built. */
import { pluginPages } from '../../../plugins/generated/ui.ts';
import { settingsGroups, type Page, type Section } from '../plugin-page.ts';
import { hasPermission, ownProjects } from '../data/permissions.ts';
import { route } from '../route.ts';

const pages: readonly Page[] = [
  { path: '', title: 'Overview', group: 'Overview', about: 'Problems and totals' },
  { path: 'projects', title: 'Projects', group: 'Projects', about: 'Stacks', access: 'project' },
  {
    path: 'services',
    title: 'Services',
    group: 'Projects',
    about: 'Containers',
    access: 'project',
  },
  { path: 'hosts', title: 'Hosts', group: 'Hosts', about: 'Servers' },
  { path: 'map', title: 'Map', group: 'Hosts', about: 'A diagram of the cluster' },
  { path: 'leases', title: 'Leases', group: 'Hosts', about: 'Failover' },
  { path: 'activity', title: 'Activity', group: 'Activity', about: 'Events' },
  {
    path: 'changes',
    title: 'Plan',
    group: 'Activity',
    about: 'Pending changes, conflicts, history',
  },
  { path: 'settings', title: 'Settings', group: 'Settings', about: '', access: 'login' },
  {
    path: 'operators',
    title: 'Operators',
    group: 'Access',
    about: 'Users, permissions and logins',
  },
  {
    path: 'me',
    title: 'Your account',
    group: 'Access',
    about: 'Second factor, theme and sessions',
    access: 'login',
  },
  ...pluginPages,
];

export function allowedPages(): readonly Page[] {
  return pages.filter(({ access = 'viewer' }) => {
    if (access === 'project') return hasPermission('viewer') || ownProjects().length > 0;
    return access === 'login' || hasPermission(access);
  });
}

/** Returns the page of the URL. An operator who is limited to projects starts at their list. */
export function currentPage(): Page | undefined {
  const path = route.value.path[0] ?? (hasPermission('viewer') ? '' : 'projects');
  return pages.find((page) => page.path === path);
}

export function sectionOf({ group }: Page): Section {
  return settingsGroups.some((one) => one === group) ? 'Settings' : (group as Section);
}

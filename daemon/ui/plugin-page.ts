/** What a plugin's `ui.ts` adds to the web UI: one page, and optionally a section of each project's page. */
import type { ComponentType } from 'preact';

/** The entries of the navigation. */
export type Section = 'Overview' | 'Projects' | 'Hosts' | 'Data' | 'Activity' | 'Settings';

export const settingsGroups = [
  'Access',
  'Deployment',
  'Network',
  'Monitoring',
  'Infrastructure',
] as const;

export type ProjectTab =
  | 'overview'
  | 'logs'
  | 'variables'
  | 'deployments'
  | 'data'
  | 'usage'
  | 'edit'
  | 'settings';

export interface ProjectProps {
  readonly project: string;
}

export type Loader<Props> = () => Promise<{ readonly default: ComponentType<Props> }>;

export interface Page {
  /** The first segment of the page's URL path. */
  readonly path: string;
  readonly title: string;
  /** The section that has the page as a tab, or its heading in Settings. */
  readonly group: Section | (typeof settingsGroups)[number];
  /** What the page is for. Settings shows it, and the search reads it. */
  readonly about: string;
  /** Who may open the page. The default is `viewer`, and `project` adds operators who are limited to projects. */
  readonly access?: 'login' | 'project' | 'viewer' | 'admin';
}

export interface PluginPage extends Page {
  /** Imports the page when it is first opened. */
  readonly load: Loader<Partial<ProjectProps>>;
  /** Adds another way to log in. */
  readonly inLoginForm?: Loader<object>;
  /** `source` is the end of the current deployment's card, and says where the project comes from. */
  readonly inProject?: Partial<Record<ProjectTab | 'source', Loader<ProjectProps>>>;
  readonly inNewProject?: ProjectSource;
}

/** A choice of the form that creates a project. */
export interface ProjectSource {
  /** The value of `by` in the URL. */
  readonly by: string;
  readonly title: string;
  readonly about: string;
  readonly access?: 'operator' | 'admin';
  readonly load: Loader<object>;
}

export function definePage(page: PluginPage): PluginPage {
  return page;
}

/** The search behind the command palette. It finds views, services, hosts, and actions such as 'restart site'. */
import type { LiveHost, LiveService } from '../../answers/live.ts';
import type { Action } from '../actions/action.ts';
import { drain, undrain } from '../actions/host-actions.ts';
import type { Page } from '../plugin-page.ts';
import { matches } from '../parts/matches.ts';
import { statusLabel, isDrained } from '../parts/tone.ts';
import { mayScale, projectName, projectOf } from '../services/list-order.ts';
import { projectAction, rollback, serviceAction } from '../services/service-actions.ts';

const foundMax = 12;
/** The minimum number of characters needed to match an action's verb. A single letter would match too many. */
const verbCharsMin = 2;

export interface SearchResult {
  readonly word: string;
  readonly kind: string;
  /** The view to open, or the action to preview. */
  readonly opens:
    | { readonly path: readonly string[]; readonly query?: Readonly<Record<string, string>> }
    | Action;
  readonly also?: readonly string[];
  /** If set, the reason why the action is disabled. */
  readonly not?: string | undefined;
}

const places: readonly SearchResult[] = [
  offer('Invite host', { path: ['hosts', 'invite'] }),
  {
    ...offer('New project', { path: ['services', 'new'] }),
    also: ['add service', 'template', 'git'],
  },
  page(
    'Preferences',
    { path: ['me'], query: { to: 'look' } },
    'dark light theme colors keyboard shortcuts',
  ),
  page('Wall displays', { path: ['me'], query: { to: 'displays' } }, 'kiosk'),
];

type Service = Pick<
  LiveService,
  'name' | 'condition' | 'enabled' | 'exclusive' | 'source' | 'role' | 'ports'
>;

export interface Known {
  /** The pages that the operator may open. */
  readonly pages: readonly Page[];
  readonly services: readonly Service[];
  readonly hosts: readonly Pick<LiveHost, 'name' | 'state' | 'roles'>[];
  /** The reason why the logged-in operator cannot run actions, or undefined if they can. */
  readonly not: string | undefined;
}

/** Returns the search results. Names that start with the search text come first, and actions come last. */
export function find(text: string, known: Known): readonly SearchResult[] {
  const wanted = text.trim().toLowerCase();
  const begins = ({ word }: SearchResult): boolean => word.toLowerCase().startsWith(wanted);
  const things: readonly SearchResult[] = [
    ...places.filter(({ opens }) =>
      known.pages.some(({ path }) => 'path' in opens && opens.path[0] === path),
    ),
    ...[...new Set(known.services.map(projectOf))].filter(Boolean).map((source) => ({
      word: projectName(source),
      kind: 'Project',
      opens: { path: ['projects', source] },
    })),
    ...known.services.map(({ name, condition, ports }) => ({
      word: name,
      kind: `Service, ${condition}`,
      also: ports.flatMap(({ host, container }) => [`${container}`, `${host ?? ''}`]),
      opens: { path: ['services', name] },
    })),
    ...known.hosts.map(({ name, state }) => ({
      word: name,
      kind: `Host, ${statusLabel(state).toLowerCase()}`,
      opens: { path: ['hosts', name] },
    })),
    ...known.pages.map(({ path, title, about }) => page(title, { path: [path] }, about)),
    ...rolesIn(known),
  ];
  return [...things, ...matchingActions(wanted, known)]
    .filter(({ word, kind, also = [] }) => matches(wanted, [word, kind, ...also]))
    .toSorted((a, b) => Number(begins(b)) - Number(begins(a)))
    .slice(0, foundMax);
}

/** Returns a result for each role. It opens the role's services, or its hosts if the role has no services. */
function rolesIn({ services, hosts }: Known): readonly SearchResult[] {
  const used = new Set(services.map(({ role }) => role));
  const all = new Set([...used, ...hosts.flatMap(({ roles }) => roles)]);
  return [...all].toSorted().map((role) => ({
    word: `Role ${role}`,
    kind: used.has(role) ? 'Services with this role' : 'Hosts with this role',
    opens: used.has(role)
      ? { path: ['services'], query: { role } }
      : { path: ['hosts'], query: { find: role } },
  }));
}

/**
 * Returns the actions that match the search text. Every service and host has several actions, so none are listed until
 * the user starts typing a verb such as 'restart'.
 */
function matchingActions(wanted: string, known: Known): readonly SearchResult[] {
  const [verb = '', ...names] = wanted.split(/\s+/);
  if (verb.length < verbCharsMin) return [];
  const { not } = known;
  const actions = [
    ...known.services.flatMap(serviceActions),
    ...[...new Set(known.services.map(projectOf))].flatMap((source) => projectActions(source)),
    ...known.hosts.flatMap((host) => hostActions(host)),
  ];
  return actions
    .filter(({ word }) => {
      const [first = '', ...others] = word.toLowerCase().split(' ');
      return first.startsWith(verb) && matches(names.join(' '), others);
    })
    .map((action) =>
      not === undefined || action.kind === readOnlyKind ? action : { ...action, not },
    );
}

/** The category label of read-only actions in search results. These actions need only the viewer permission. */
const readOnlyKind = 'View';

function serviceActions(service: Service): readonly SearchResult[] {
  const { name, enabled } = service;
  const path = ['services', name];
  const commands = enabled ? (['restart', 'stop'] as const) : (['start'] as const);
  return [
    ...commands.map((command) => serviceAction(command, name)).map((one) => offer(one.title, one)),
    offer(`Roll back ${name}`, rollback(name)),
    ...(mayScale(service) ? [offer(`Scale ${name}`, { path, query: { do: 'scale' } })] : []),
    offer(`Edit ${name}`, { path: [...path, 'edit'] }),
    { word: `Logs of ${name}`, kind: readOnlyKind, opens: { path, query: { to: 'log' } } },
  ];
}

function projectActions(source: string): readonly SearchResult[] {
  if (source === '') return [];
  const name = projectName(source);
  return (['restart', 'stop', 'start'] as const).map((command) => {
    const action = projectAction(command, { source, name });
    return offer(action.title, action);
  });
}

function hostActions({ name, state }: Known['hosts'][number]): readonly SearchResult[] {
  return [
    isDrained(state)
      ? offer(`Undrain ${name}`, undrain(name))
      : offer(`Drain ${name}`, drain(name)),
    offer(`Roles of ${name}`, { path: ['hosts', name], query: { do: 'roles' } }),
  ];
}

function offer(word: string, opens: SearchResult['opens']): SearchResult {
  return { word, kind: 'Action', opens };
}

function page(word: string, opens: SearchResult['opens'], keywords: string): SearchResult {
  return { word, kind: 'Page', also: [keywords], opens };
}

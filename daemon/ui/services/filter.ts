/** Filters the service list. All filters are stored in the URL, so that a filtered list can be shared. */
import type { LiveService } from '../../answers/live.ts';
import { matches } from '../parts/matches.ts';
import { hasProblem, projectName, projectOf } from './list-order.ts';

export interface Filter {
  /** The search text. Each word must occur in the service's name, role, project, image, status or hosts. */
  readonly find: string;
  /** A service condition such as 'failing', or `anyProblem` to match any problem. */
  readonly state: string;
  readonly role: string;
  readonly project: string;
  readonly host: string;
}

/** The filter value that matches every service with a problem. See `hasProblem`. */
export const anyProblem = 'wrong';
/** The URL value for services that do not belong to a project. */
const noProject = '-';

export const filterNames = ['find', 'state', 'role', 'project', 'host'] as const;

export function filterOf(query: URLSearchParams): Filter {
  const entries = filterNames.map((name) => [name, query.get(name) ?? '']);
  return Object.fromEntries(entries) as Filter;
}

export function isFiltering(filter: Filter): boolean {
  return filterNames.some((name) => filter[name] !== '');
}

export function projectInAddress(source: string): string {
  return source === '' ? noProject : source;
}

export function matchesFilter(service: LiveService, filter: Filter): boolean {
  const { state, role, project, host } = filter;
  if (state === anyProblem ? !hasProblem(service) : state !== '' && service.condition !== state)
    return false;
  if (role !== '' && service.role !== role) return false;
  if (project !== '' && projectInAddress(projectOf(service)) !== project) return false;
  if (host !== '' && !service.marks.some((mark) => mark.host === host)) return false;
  return matches(filter.find, [
    service.name,
    service.role,
    service.image,
    service.condition,
    projectName(projectOf(service)),
    ...new Set(service.marks.map((mark) => mark.host ?? '')),
  ]);
}

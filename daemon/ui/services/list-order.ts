/**
 * Sorts the service list: services with problems first, then each project by name. Rows do not move while the list is
 * open, so that a click never lands on the wrong service. Instead, the list shows how many rows are out of order.
 */
import { count } from '../../../crdt/listed.ts';
import type { LiveService } from '../../answers/live.ts';
import { toneOfWork, type Tone } from '../parts/tone.ts';

export interface Group {
  /**
   * The project, as in `LiveService.source`. It is '' for services without a project, and null for the group of
   * services with problems, which exists only if there are several projects.
   */
  readonly source: string | null;
  /**
   * The names of the services in the group. Empty if all of a project's services are listed under "Unhealthy" instead,
   * in which case the project's heading is still shown.
   */
  readonly services: readonly string[];
}

const urgencies: Readonly<Record<Tone, number>> = {
  bad: 0,
  warn: 1,
  unknown: 2,
  busy: 3,
  ok: 4,
  idle: 4,
};

/** Compares names in natural order, so that 'web-2' comes before 'web-10'. */
const { compare } = new Intl.Collator('en', { numeric: true });

type Sorted = Pick<LiveService, 'name' | 'condition' | 'source'>;

/** Returns a service's project, or '' if the service was created by a CLI command. */
export function projectOf({ source }: Pick<LiveService, 'source'>): string {
  return source === 'command' ? '' : source;
}

/** Returns a service's Compose project, or null if it was not created from a Compose file. */
export function composeProjectOf({
  source,
  isCompose,
}: Pick<LiveService, 'source' | 'isCompose'>): string | null {
  return isCompose ? source : null;
}

/** Whether to offer scaling. For a Compose service, the preview explains if it cannot leave its project's host. */
export function mayScale(service: Pick<LiveService, 'isCompose' | 'exclusive'>): boolean {
  return !service.exclusive || service.isCompose === true;
}

/** Returns the display name of a project, such as 'site.yaml' for a file path. */
export function projectName(source: string): string {
  return source.split('/').findLast((part) => part !== '') ?? 'Standalone services';
}

export function arrange(services: readonly Sorted[]): readonly Group[] {
  const sorted = services.toSorted(
    (a, b) => urgencyOf(a) - urgencyOf(b) || compare(a.name, b.name),
  );
  const isOne = new Set(services.map(projectOf)).size === 1;
  const groups = new Map<Group['source'], string[]>();
  for (const service of sorted) {
    const project = projectOf(service);
    if (project !== '' && !groups.has(project)) groups.set(project, []);
    const source = isOne || !hasProblem(service) ? project : null;
    const group = groups.get(source);
    if (group === undefined) groups.set(source, [service.name]);
    else group.push(service.name);
  }
  return [...groups]
    .map(([source, names]) => ({ source, services: names }))
    .toSorted(
      (a, b) =>
        Number(b.source === null) - Number(a.source === null) ||
        compare(projectName(a.source ?? ''), projectName(b.source ?? '')) ||
        compare(a.source ?? '', b.source ?? ''),
    );
}

function urgencyOf({ condition }: Pick<LiveService, 'condition'>): number {
  return urgencies[toneOfWork(condition)];
}

/** Whether a service has a problem. A service that is starting or stopping does not count. */
export function hasProblem(service: Pick<LiveService, 'condition'>): boolean {
  return urgencyOf(service) < urgencies.busy;
}

/** Summarizes a project for its heading, including the services that are listed under "Unhealthy" instead of below it. */
export function projectSummary(
  services: readonly Sorted[],
  source: string,
): { readonly text: string; readonly tone: Tone | null } {
  const own = services.filter((service) => projectOf(service) === source);
  const unhealthy = own.filter(hasProblem);
  const text = count(own.length, 'service');
  if (unhealthy.length === 0) return { text, tone: null };
  const isBad = unhealthy.some(({ condition }) => toneOfWork(condition) === 'bad');
  return { text: `${text}, ${unhealthy.length} unhealthy`, tone: isBad ? 'bad' : 'warn' };
}

export interface Settled {
  readonly groups: readonly Group[];
  /** The number of rows that would move or disappear if the list were sorted again. */
  readonly moved: number;
}

/** Keeps the displayed order, and appends new services to the end of their groups. */
export function keepOrder(shown: readonly Group[], wanted: readonly Group[]): Settled {
  const known = new Set(shown.flatMap(({ services }) => services));
  const fresh = new Map(
    wanted.map(({ source, services }) => [source, services.filter((name) => !known.has(name))]),
  );
  const sources = new Set(shown.map(({ source }) => source));
  const groups = [
    ...shown.map(({ source, services }) => ({
      source,
      services: [...services, ...(fresh.get(source) ?? [])],
    })),
    ...wanted
      .filter(({ source }) => !sources.has(source))
      .filter(({ source, services }) => services.length === 0 || fresh.get(source)?.length !== 0)
      .map(({ source }) => ({ source, services: fresh.get(source) ?? [] })),
  ];
  const places = new Map(wanted.flatMap(({ services }) => services).map((name, i) => [name, i]));
  const now = groups.flatMap(({ services }) => services.map((name) => places.get(name) ?? null));
  const there = now.filter((place) => place !== null);
  return { groups, moved: now.length - longestIncreasingLength(there) };
}

/** Returns the length of the longest increasing subsequence, which is the number of rows that do not need to move. */
function longestIncreasingLength(places: readonly number[]): number {
  // For each length, the smallest value that ends an increasing subsequence of that length.
  const ends: number[] = [];
  for (const place of places) {
    ends[ends.findLastIndex((end) => end < place) + 1] = place;
  }
  return ends.length;
}

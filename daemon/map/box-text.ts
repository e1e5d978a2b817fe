/**
 * Builds the text of the boxes on the cluster map. Each box reserves space for the longest text that is possible with
 * the configured hosts and services, regardless of what is currently online or running, so status changes never shift
 * the layout.
 */
import type { MapBox, MapBounds } from '../answers/map.ts';
import type { Font, Measure } from './helvetica.ts';
import {
  boxId,
  isHost,
  isService,
  type MapInput,
  type KnownHost,
  type KnownLease,
  type KnownService,
  type KnownStorage,
  type MapItem,
  type KnownWorkload,
} from './input.ts';
import type { Lane } from './lanes.ts';
import { compareNames } from './order.ts';
import { nameFont, iconWidth, textFont, textWidth } from './sizes.ts';
import { listed, visibleText, wrapped, namesMax } from './text.ts';
import {
  hostCounts,
  hostStatusText,
  needsAttention,
  serviceStatusText,
  storageStatusText,
  toneOf,
  workCounts,
  worstOf,
} from './status-text.ts';

export interface BoxText extends Omit<MapBox, keyof MapBounds | 'lane'> {
  /** The number of lines reserved for the box's details. */
  readonly linesMax: number;
}

/**
 * The maximum number of lines for a list of names in a box. A host's list of services has a higher limit, because users
 * care about it most.
 */
const listLinesMax = 3;
const runsLinesMax = 5;

/** One item of text in a box on the map, such as a host's address, with the number of lines reserved for it. */
interface Detail {
  readonly lines: readonly string[];
  /** Defaults to the number of lines, for text that does not change at runtime. */
  readonly linesMax?: number;
}

interface RoleHosts {
  readonly count: number;
  /** The host name that is widest when drawn. */
  readonly widest: string;
}

const noHosts: RoleHosts = { count: 0, widest: '' };

export class BoxTexts {
  readonly #known: MapInput;
  readonly #measure: Measure;
  readonly #roleHosts: ReadonlyMap<string, RoleHosts>;
  /** The service names, indexed by role and by the host that they run on. */
  readonly #ofRole: ReadonlyMap<string, readonly string[]>;
  readonly #onHost: ReadonlyMap<string, readonly string[]>;
  readonly #linesByRoles = new Map<string, number>();

  /** Names are listed in the order in which they appear in `known`. */
  constructor(known: MapInput, measure: Measure) {
    this.#known = known;
    this.#measure = measure;
    const byRole = [...indexed(known.hosts, ({ roles }) => roles)];
    this.#roleHosts = new Map(byRole.map(([role, names]) => [role, this.#summarizeHosts(names)]));
    this.#ofRole = indexed(known.services, ({ role }) => [role]);
    this.#onHost = indexed(known.services, ({ on }) => on);
  }

  of(thing: MapItem): BoxText {
    const content = isHost(thing)
      ? this.#host(thing)
      : isService(thing)
        ? this.#service(thing)
        : this.#storage(thing);
    const { name } = thing;
    const body: readonly Detail[] = content.body;
    return {
      id: boxId(thing),
      name,
      tone: toneOf(thing),
      title: this.#lines(name, textWidth, nameFont),
      isAbsent: isHost(thing) && thing.state === 'dead',
      ...content.head,
      facts: body.map(({ lines }) => lines).filter(({ length }) => length > 0),
      linesMax: body.reduce((sum, { lines, linesMax = lines.length }) => sum + linesMax, 0),
    };
  }

  /**
   * Builds a single box that summarizes a collapsed group of hosts or services. It shows counts and the names of those
   * that need attention.
   */
  ofLane({ name, members }: Lane<MapItem>): BoxText {
    const hosts = members.filter(isHost);
    const work = members.filter((member): member is KnownWorkload => !isHost(member));
    const calm = new Set(['ready', 'drained']);
    const failing = members
      .filter((one) => (isHost(one) ? !calm.has(one.state) : needsAttention(toneOf(one))))
      .map((one) => one.name);
    const ready = hosts.filter(({ state }) => state === 'ready').length;
    const isHosts = work.length === 0;
    const state = isHosts
      ? this.#counts(hostCounts(hosts), `${ready} of ${hosts.length} ready`)
      : this.#counts(workCounts(work), `${failing.length} of ${work.length} failing`);
    const before = isHosts ? 'not ready: ' : 'failing: ';
    return {
      id: `lane/${name}`,
      kind: isHosts ? 'hosts' : 'services',
      name,
      count: members.length,
      state,
      tone: worstOf(members.map(toneOf)),
      isAbsent: false,
      title: this.#lines(name, textWidth, nameFont),
      facts: failing.length === 0 ? [] : [this.#list(before, failing)],
      linesMax: listLinesMax,
    };
  }

  #host(host: KnownHost) {
    const { name, address, roles, state } = host;
    const label = roles.length === 1 ? 'role ' : 'roles ';
    const runsMax = this.#runsMax(roles);
    const running = this.#onHost.get(name) ?? [];
    const idle = state === 'dead' ? 'services unknown' : 'no services';
    return {
      head: { kind: 'host', state: hostStatusText(host, this.#known.at), address, roles } as const,
      body: [
        { lines: this.#lines(address ?? 'address unknown') },
        { lines: roles.length === 0 ? ['no roles'] : this.#list(label, roles) },
        this.#changing('runs ', running, runsMax, idle),
      ],
    };
  }

  #service(service: KnownService) {
    const { on, hostsMax, uses, storage, lease } = service;
    const roleHosts = this.#roleHosts.get(service.role) ?? noHosts;
    const onMax = this.#linesForHosts('on ', roleHosts, hostsMax);
    return {
      head: { kind: 'service', state: serviceStatusText(service) } as const,
      body: [
        this.#changing('on ', on, onMax, 'not on any host'),
        ...this.#next(lease, roleHosts),
        ...(uses.length === 0 ? [] : [{ lines: this.#list('uses ', uses) }]),
        ...(storage === null ? [] : [{ lines: this.#lines(`uses storage ${storage}`) }]),
      ],
    };
  }

  #storage(storage: KnownStorage) {
    const { kind, activeOn, others, lease } = storage;
    const roleHosts = this.#roleHosts.get(storage.role) ?? noHosts;
    const isCopied = kind === 'copied';
    const before = isCopied ? 'in sync on ' : 'files also on ';
    const having = others
      .filter((one) => (isCopied ? one.isInSync : one.hasFiles))
      .map(({ host }) => host);
    const havingMax = this.#linesForHosts(before, roleHosts, roleHosts.count - 1);
    const user = activeOn === null ? [] : [activeOn];
    const userMax = this.#linesForHosts('in use on ', roleHosts, 1);
    return {
      head: { kind: 'storage', state: storageStatusText(storage) } as const,
      body: [
        this.#changing('in use on ', user, userMax, 'not in use'),
        this.#changing(before, having, havingMax, ''),
        ...this.#next(lease, roleHosts),
      ],
    };
  }

  #next(lease: KnownLease | null, roleHosts: RoleHosts): readonly Detail[] {
    if (lease === null) return [];
    const linesMax = this.#linesForHosts('failover to ', roleHosts, roleHosts.count);
    const none = lease.holder === null ? 'no eligible host' : 'no failover host';
    return [this.#changing('failover to ', lease.next, linesMax, none)];
  }

  /** Returns the count for each state if that fits on one line, and otherwise the brief text. */
  #counts(counts: string, brief: string): string {
    return this.#lines(counts, textWidth - iconWidth).length === 1 ? counts : brief;
  }

  /** Formats a list of names that can change at runtime. `none` is the short text to show when the list is empty. */
  #changing(before: string, names: readonly string[], linesMax: number, none: string): Detail {
    if (names.length > 0) return { lines: this.#list(before, names, linesMax), linesMax };
    return { lines: none === '' ? [] : [none], linesMax };
  }

  /** Returns the number of lines needed to list every service that could run on a host with these roles. */
  #runsMax(roles: readonly string[]): number {
    const key = roles.join(' ');
    const known = this.#linesByRoles.get(key);
    if (known !== undefined) return known;
    const possible = new Set(roles.flatMap((role) => this.#ofRole.get(role) ?? []));
    const names = [...possible].toSorted(compareNames);
    const linesMax = Math.min(runsLinesMax, this.#linesOf('runs ', names));
    this.#linesByRoles.set(key, linesMax);
    return linesMax;
  }

  /** Returns the number of lines needed to list up to `most` hosts of a role, assuming the widest name for each. */
  #linesForHosts(before: string, { widest, count }: RoleHosts, most: number): number {
    const names = Array<string>(Math.max(0, Math.min(namesMax, count, most))).fill(widest);
    return Math.min(listLinesMax, this.#linesOf(before, names));
  }

  #linesOf(before: string, names: readonly string[]): number {
    return this.#lines(before + names.slice(0, namesMax).join(', ')).length;
  }

  #summarizeHosts(names: readonly string[]): RoleHosts {
    const widths = names.map((name) => this.#measure(visibleText(name), textFont));
    const widest = names[widths.indexOf(Math.max(...widths))] ?? '';
    return { count: names.length, widest };
  }

  #lines(text: string, width = textWidth, font: Font = textFont): string[] {
    return wrapped(visibleText(text), { width, font, measure: this.#measure });
  }

  #list(before: string, names: readonly string[], linesMax = listLinesMax): string[] {
    const room = { width: textWidth, font: textFont, measure: this.#measure, linesMax };
    return listed(before, names, room);
  }
}

/** Groups the names of items by key. An item may have several keys. */
function indexed<T extends { readonly name: string }>(
  things: readonly T[],
  keysOf: (thing: T) => readonly string[],
): ReadonlyMap<string, readonly string[]> {
  const pairs = things.flatMap((thing) => keysOf(thing).map((key) => ({ key, name: thing.name })));
  const groups = [...Map.groupBy(pairs, ({ key }) => key)];
  return new Map(groups.map(([key, group]) => [key, group.map(({ name }) => name)]));
}

/**
 * Builds the typed view of an environment from the raw fields of its replicated configuration. The same fields give the
 * same view on every host. Unusable objects are listed as problems, and the rest stay in effect.
 *
 * A change touches one or two of up to 10,000 objects, so parsed objects are cached and only the touched ones are read
 * again. Data derived from all objects (names, port numbers, conflicts) is recomputed only if a relevant field changed.
 */
import { formatPortClash, clusterPortClashes } from './addresses/cluster-ports.ts';
import { compareText } from './codec.ts';
import { containerErrors, hasCheckedSettings } from './containers/container-errors.ts';
import { settingsOf } from './containers/container-settings.ts';
import { cyclesOf } from './cycles.ts';
import type { ObjectId } from './ids.ts';
import type { LeafOwner, LeafSource } from './document/leaf-source.ts';
import { hasHostPreference } from './kinds/placement.ts';
import { exclusiveErrors, hasDetachedMounts } from './exclusive-errors.ts';
import { objectKinds, objectsOf, tableOf } from './kinds/kinds.ts';
import type { ConfigObject, ObjectKind, ObjectMaps } from './kinds/kinds.ts';
import { isProblem, objectFromLeaves } from './kinds/object.ts';
import { combined, type Problem } from './document/problem.ts';
import type { EnvView } from './model.ts';
import type { Service } from './objects.ts';
import { isHostAddress } from './addresses/host-address.ts';
import { loopbackKey } from './addresses/host-claims.ts';
import { sitePortsLevel, unlistedPortsOf } from './containers/image-ports.ts';
import { firstLevel, narrowPortsLevel, serviceAddressLevel } from './levels.ts';
import { chosenNumber, freeNumber, resolveNumbers } from './addresses/numbers.ts';
import { pointerOf } from './document/leaves.ts';
import { addressIndexRange } from './addresses/service-address.ts';
import { fileProblems } from './files/problems.ts';
import { readSettings, type Settings } from './settings.ts';
import { pluginSchemas } from '../plugins/generated/schema.ts';
import { inheritProjects } from './projects/project.ts';
import { referencesOfService } from './projects/users.ts';
import { imageOf } from './stored-images.ts';

export function buildEnvView(env: string, reader: LeafSource): EnvView {
  return new EnvViewCache(env).update(reader, 'all');
}

const builders = new WeakMap<EnvView, EnvViewCache>();

/** Builds the view of `reader`, which differs from the configuration behind `view` only in the `touched` parts. */
export function changedView(
  view: EnvView,
  reader: LeafSource,
  touched: Iterable<LeafOwner>,
): EnvView {
  return (
    builders.get(view)?.forkAt(view)?.update(reader, touched) ?? buildEnvView(view.env, reader)
  );
}

/**
 * A parsed configuration object, or the error that makes it unusable. `shape` summarizes the fields that can affect
 * other objects.
 */
type Readable =
  | { readonly kind: ObjectKind; readonly object: ConfigObject; readonly shape: string }
  | { readonly kind: 'problem'; readonly problem: Problem; readonly shape: string };

/**
 * Builds the typed view of an environment's configuration incrementally, by caching parsed objects. Use one cache per
 * document.
 */
export class EnvViewCache {
  readonly #env: string;
  /** The parsed objects, excluding deleted ones. */
  readonly #objects = new Map<ObjectId, Readable>();
  #settings: Settings = readSettings(new Map());
  #view: EnvView | null = null;

  constructor(env: string) {
    this.#env = env;
  }

  /**
   * Updates and returns the typed view of the configuration. `touched` lists what may have changed (object IDs, 'names'
   * or 'settings'), or is 'all' to reread everything. Listing too much is only slow, but listing too little gives a
   * stale view. Unchanged parts keep their object identity.
   */
  update(reader: LeafSource, touched: 'all' | Iterable<LeafOwner>): EnvView {
    const previous = this.#view;
    const owners =
      touched === 'all' || this.#view === null ? this.#everything(reader) : [...touched];
    let isReshaped = this.#view === null;
    for (const owner of owners) {
      if (owner === 'settings') this.#settings = readSettings(reader.leaves('settings'));
      if (owner === 'settings' || owner === 'names') isReshaped = true;
      else if (this.#read(owner, reader)) isReshaped = true;
    }
    this.#view =
      isReshaped || this.#view === null
        ? this.#assemble(reader)
        : this.#refresh(this.#view, owners);
    builders.set(this.#view, this);
    if (previous !== null) inheritProjects(this.#view, previous);
    return this.#view;
  }

  /** Returns an independent copy of the cache, or null if it has been updated since it built `view`. */
  forkAt(view: EnvView): EnvViewCache | null {
    if (view !== this.#view) return null;
    const fork = new EnvViewCache(this.#env);
    for (const [id, object] of this.#objects) fork.#objects.set(id, object);
    [fork.#settings, fork.#view] = [this.#settings, view];
    return fork;
  }

  #everything(reader: LeafSource): LeafOwner[] {
    this.#objects.clear();
    this.#view = null;
    return ['names', 'settings', ...reader.objectIds()];
  }

  /** Rereads one object and returns whether the change can affect other objects. */
  #read(id: ObjectId, reader: LeafSource): boolean {
    const before = this.#objects.get(id);
    const after = readObject(id, reader);
    if (after === null) this.#objects.delete(id);
    else this.#objects.set(id, after);
    return before?.shape !== after?.shape || this.#isOtherImage(before, after);
  }

  /**
   * Whether a service switched to or from an image that exposes ports. Those ports get cluster port numbers too, so the
   * numbers must then be recomputed.
   */
  #isOtherImage(before: Readable | undefined, after: Readable | null): boolean {
    const images = [before, after].map((one) =>
      one?.kind === 'service' ? imageOf(one.object as Service, this.#settings.images) : undefined,
    );
    return images[0] !== images[1] && images.some((image) => (image?.ports ?? []).length > 0);
  }

  #refresh(view: EnvView, owners: readonly LeafOwner[]): EnvView {
    const changed = new Map<ObjectKind, Map<string, ConfigObject>>();
    for (const owner of owners) {
      const found = this.#objects.get(owner as ObjectId);
      if (found === undefined || found.kind === 'problem') continue;
      const { kind, object } = found;
      const map = changed.get(kind) ?? new Map(objectsOf(view, kind));
      if (map.get(object.name)?.id !== owner) continue;
      changed.set(kind, map.set(object.name, object));
    }
    const sections = [...changed].map(([kind, map]) => [tableOf(kind).section, map] as const);
    return { ...view, ...Object.fromEntries(sections) };
  }

  #assemble(reader: LeafSource): EnvView {
    const problems: Problem[] = [];
    const all = [...this.#objects.values()];
    for (const object of all) if (object.kind === 'problem') problems.push(object.problem);
    const objects = Object.fromEntries(
      objectKinds.map((kind) => {
        const own = all.flatMap((one) => (one.kind === kind ? [one.object] : []));
        return [tableOf(kind).section, byName(kind, own, reader, problems)] as const;
      }),
    ) as ObjectMaps;
    const { services } = objects;
    const numbers = this.#numbers(objects, problems);
    const { needs: level = firstLevel } = this.#settings;
    const isWide = level < narrowPortsLevel;
    checkHostPorts(services, problems, isWide);
    for (const clash of clusterPortClashes(services.values(), { isWide }))
      problems.push(combined(clash.other, formatPortClash(clash)));
    checkReferences(services, problems);
    checkDependencyCycles(services, problems);
    checkExclusive(objects, problems);
    checkContainers(services, problems);
    problems.push(...fileProblems(objects));
    for (const schema of pluginSchemas)
      problems.push(...(schema.problems?.({ ...this.#settings, ...objects }) ?? []));
    problems.sort(
      (a, b) =>
        compareText(a.kind, b.kind) ||
        compareText(a.detail, b.detail) ||
        compareText(a.object ?? '', b.object ?? ''),
    );
    const { numbers: _numbers, addresses: _addresses, ...settings } = this.#settings;
    return {
      env: this.#env,
      ...objects,
      ...settings,
      numbers,
      ...this.#addresses(services),
      problems,
    };
  }

  #numbers(objects: ObjectMaps, problems: Problem[]): ReadonlyMap<string, number> {
    const { services } = objects;
    const keys: string[] = [];
    const chosen = new Map<string, number>();
    for (const service of services.values()) {
      for (const port of service.ports) {
        const key = `${service.name}/${port.name}`;
        const number = chosenNumber(port, service.publish?.[port.name]);
        keys.push(key);
        if (number !== null) chosen.set(key, number);
      }
    }
    const recorded = this.#settings.numbers;
    const { numbers, moved, without } = resolveNumbers(recorded, keys, { chosen });
    const report = (key: string, detail: string): void => {
      problems.push(combined(services.get(key.split('/')[0] ?? ''), detail));
    };
    for (const { key, other, number } of moved) {
      const now = `${key} now uses ${numbers.get(key) ?? 'none'}`;
      report(key, `cluster port ${number} was assigned to both ${other} and ${key}; ${now}`);
    }
    for (const key of without)
      report(
        key,
        `cannot assign a cluster port to ${key}: all ports from 20000 to 29999 are in use`,
      );
    return this.#withUnlistedPorts(objects, numbers);
  }

  /**
   * Assigns cluster port numbers to ports that only an image or a site names. These numbers are never stored, and only
   * use what the listed ports leave free.
   */
  #withUnlistedPorts(
    { services, sites }: ObjectMaps,
    numbers: ReadonlyMap<string, number>,
  ): ReadonlyMap<string, number> {
    const { needs = firstLevel, images } = this.#settings;
    const backends = needs < sitePortsLevel ? [] : [...sites.values()];
    const taken = new Set(numbers.values());
    const all = new Map(numbers);
    for (const service of services.values()) {
      for (const port of unlistedPortsOf(service, imageOf(service, images), backends)) {
        const key = `${service.name}/${port.name}`;
        const number = freeNumber(key, taken);
        if (number === null) continue;
        taken.add(number);
        all.set(key, number);
      }
    }
    return all.size === numbers.size ? numbers : all;
  }

  #addresses(services: ReadonlyMap<string, Service>): Pick<EnvView, 'addresses'> {
    const { needs = firstLevel, addresses: recorded } = this.#settings;
    if (needs < serviceAddressLevel) return {};
    const { numbers } = resolveNumbers(recorded, services.keys(), { range: addressIndexRange });
    const taken = new Set(numbers.values());
    const all = new Map(numbers);
    // A removed service keeps its IP address, because its containers run until the next plan is committed and it may be
    // added again.
    for (const [name, place] of recorded)
      if (!all.has(name) && !taken.has(place)) all.set(name, place);
    return { addresses: all };
  }
}

/** Reads one object. Returns null if it is deleted or of a kind from a newer release. */
function readObject(id: ObjectId, reader: LeafSource): Readable | null {
  const leaves = reader.leaves(id);
  if (leaves.size === 0 || leaves.get('/deleted') === true) return null;
  const storedKind = leaves.get('/kind') ?? null;
  const kind = objectKinds.find((one) => one === storedKind);
  if (kind === undefined) {
    if (typeof storedKind === 'string') return null;
    return poison({ kind: 'poison', object: id, detail: `object ${id} has no kind` });
  }
  const object = objectFromLeaves(kind, id, leaves);
  return isProblem(object) ? poison(object) : { kind, object, shape: shapeOf(kind, object) };
}

/**
 * Summarizes the fields that can affect other objects. Most kinds have few objects, so all of their fields are
 * included.
 */
function shapeOf(kind: ObjectKind, object: ConfigObject): string {
  if (kind === 'service') return shapeOfService(object as Service);
  return kind === 'role' ? `role ${object.name}` : JSON.stringify(object);
}

/**
 * Summarizes the fields of a service that can affect other objects. Other fields, such as the image and usually the
 * count, can change without rechecking all other services.
 */
function shapeOfService(service: Service): string {
  const refs = referencesOfService(service);
  const { name, role, ports, publish, dependsOn, placement } = service;
  const isFixed = ports.some((port) => port.host !== undefined);
  const place = isFixed ? [role, runsEverywhere(service), placement.where] : null;
  const { isExclusive, follows, lease, count } = service;
  const isPlain = isExclusive === undefined && follows === undefined && lease === undefined;
  const held =
    isPlain && !hasHostPreference(placement) ? null : [isExclusive, follows, lease, count];
  const volumes = follows === undefined ? [service.source, service.mounts, service.keeps] : null;
  const shape = [name, ports, dependsOn, refs, place, publish, volumes];
  const own = hasCheckedSettings(service) ? [...shape, settingsOf(service), service.health] : shape;
  return JSON.stringify(held === null ? own : [...own, held, role, placement]);
}

function poison(problem: Problem): Readable {
  return { kind: 'problem', problem, shape: JSON.stringify(problem) };
}

/**
 * Indexes objects by name, in sorted order. If several have the same name, the one that the stored name index points to
 * wins, or else the one with the lowest ID.
 */
function byName<T extends ConfigObject>(
  kind: ObjectKind,
  objects: readonly T[],
  reader: LeafSource,
  problems: Problem[],
): ReadonlyMap<string, T> {
  const out = new Map<string, T>();
  const sorted = objects.toSorted((a, b) => compareText(a.name, b.name) || compareText(a.id, b.id));
  for (const [name, claimants] of Map.groupBy(sorted, (object) => object.name)) {
    const indexed = claimants.length > 1 ? reader.leaf('names', pointerOf(kind, name)) : null;
    const winner = claimants.find((object) => object.id === indexed) ?? (claimants[0] as T);
    out.set(name, winner);
    for (const loser of claimants) {
      if (loser === winner) continue;
      const detail = `${kind} ${name} exists twice: ${winner.id} is active and ${loser.id} is ignored`;
      const duplicate = loser.source === winner.source && { duplicateOf: winner.id };
      problems.push({ kind: 'duplicate-name', object: loser.id, detail, ...duplicate });
    }
  }
  return out;
}

/**
 * Reports references to missing services and ports, which would leave a container's settings incomplete. A missing role
 * is allowed, since it just has no hosts yet.
 */
function checkReferences(services: ReadonlyMap<string, Service>, problems: Problem[]): void {
  for (const service of services.values()) {
    const own = referencesOfService(service);
    if (own.length === 0) continue;
    const missing = new Set<string>();
    for (const ref of own) {
      const target = services.get(ref.service);
      if (target === undefined) {
        missing.add(`service ${ref.service}`);
      } else if (ref.port !== undefined && !target.ports.some((port) => port.name === ref.port)) {
        missing.add(`port ${ref.port} of service ${ref.service}`);
      }
    }
    for (const what of missing) {
      const detail = `service ${service.name} refers to ${what}, which does not exist`;
      problems.push(combined(service, detail));
    }
  }
}

function checkDependencyCycles(services: ReadonlyMap<string, Service>, problems: Problem[]): void {
  const dependents = [...services.values()].filter(({ dependsOn }) => dependsOn.length > 0);
  const edges = new Map(
    dependents.map((one) => [one.name, one.dependsOn.map(({ service }) => service)]),
  );
  for (const cycle of cyclesOf(edges)) {
    const detail = `services ${cycle.join(', ')} depend on each other in a cycle`;
    problems.push(combined(services.get(cycle[0] ?? ''), detail));
  }
}

/** Reports contradictions among the services that use leases, storage or host preferences. */
function checkExclusive({ services, storage }: ObjectMaps, problems: Problem[]): void {
  const concerned = [...services.values()].filter(
    ({ isExclusive, follows, lease, placement }) =>
      isExclusive === true ||
      follows !== undefined ||
      lease !== undefined ||
      hasHostPreference(placement),
  );
  for (const { object, words } of exclusiveErrors(concerned, storage)) {
    const found = object.kind === 'service' ? services : storage;
    problems.push(combined(found.get(object.name), `${object.kind} ${object.name}: ${words}`));
  }
  for (const service of services.values()) {
    if (!hasDetachedMounts(service, storage)) continue;
    const detail = `service ${service.name} has volumes in storage ${service.source}, but does not follow it`;
    problems.push(combined(service, detail));
  }
}

function checkContainers(services: ReadonlyMap<string, Service>, problems: Problem[]): void {
  const all = [...services.values()];
  if (!all.some(hasCheckedSettings)) return;
  for (const { service, field, words } of containerErrors(all))
    problems.push(combined(services.get(service), `service ${service}: ${field} ${words}`));
}

/**
 * Reports two services that publish the same host port if one of them runs on every host of the role, leaving no host
 * for the other. In other cases the planner puts them on different hosts.
 */
function checkHostPorts(
  services: ReadonlyMap<string, Service>,
  problems: Problem[],
  isWide: boolean,
): void {
  const claims = new Map<string, Service[]>();
  for (const service of services.values()) {
    for (const port of service.ports) {
      // Ports bound to an IP address are checked across the environment by `cluster-ports.ts`.
      const reach = service.publish?.[port.name];
      if (port.host === undefined || isHostAddress(reach)) continue;
      const number = `${port.host}/${port.protocol}`;
      const isApart = reach === 'loopback' && !isWide;
      const key = `${isApart ? loopbackKey(number) : number} on hosts of role ${service.role}`;
      const others = claims.get(key);
      if (others === undefined) claims.set(key, [service]);
      else others.push(service);
    }
  }
  for (const [key, claimants] of claims) {
    if (claimants.length < 2) continue;
    const everywhere = claimants.find(runsEverywhere);
    if (everywhere === undefined) continue;
    for (const other of claimants) {
      if (other === everywhere || !mayMeet(everywhere, other)) continue;
      const detail = `services ${everywhere.name} and ${other.name} both need port ${key}`;
      problems.push(combined(other, detail));
    }
  }
}

function runsEverywhere({ count, isExclusive }: Service): boolean {
  return isExclusive !== true && count.perRole === undefined && (count.perHost?.min ?? 0) > 0;
}

function mayMeet(a: Service, b: Service): boolean {
  return Object.entries(a.placement.where).every(
    ([key, value]) => (b.placement.where[key] ?? value) === value,
  );
}

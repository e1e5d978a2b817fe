/** Decides which services may connect to a project, and which hosts open its published ports. See ADR 64. */
import { isHostAddress } from '../addresses/host-address.ts';
import { compareText } from '../codec.ts';
import { joinedIn } from '../containers/shared-namespaces.ts';
import type { LeafPut } from '../document/leaves.ts';
import { projectSettingPut, settingsOf } from '../file/project-settings.ts';
import type { ServiceReference } from '../file/templates.ts';
import { boundariesLevel, levelOf } from '../levels.ts';
import { memoized } from '../memoized.ts';
import type { EnvView } from '../model.ts';
import type { PortReach, Service } from '../objects.ts';
import type { PlanInputs } from '../plan.ts';
import { projectsOf, type Project } from './project.ts';
import { referencesOfService } from './users.ts';

/** Selects the callers that may use every port, which excludes a dependency on one port. */
export const everyPort = '';
/** Selects the callers of at least one port. */
export const somePort = '*';

interface Membership {
  readonly caller: Service;
  readonly network: string;
}

interface Use {
  readonly caller: Service;
  readonly reference: ServiceReference;
}

export class Isolation {
  readonly #services: ReadonlyMap<string, Service>;
  /** The isolated project of each service that has one. */
  readonly #owners: ReadonlyMap<string, Project>;
  readonly #byNetwork: ReadonlyMap<string, readonly Membership[]>;
  readonly #byMember: ReadonlyMap<string, readonly Membership[]>;
  /** The references to each service. */
  readonly #uses: ReadonlyMap<string, readonly Use[]>;
  readonly #callers = new Map<string, readonly string[]>();

  constructor({ services, changes = [] }: PlanInputs, projects: readonly Project[]) {
    this.#services = new Map(services.map((one) => [one.name, one]));
    this.#owners = new Map(
      projects.flatMap((project) => project.services.map(({ name }) => [name, project])),
    );
    // A previous version keeps its connections while it runs: during a rollout, and after an automatic rollback.
    const previous = changes.flatMap(({ former, isFirst, isDone, isBack }) =>
      isFirst !== true && (isDone !== true || isBack === true) ? former : [],
    );
    const versions = [...services, ...previous];
    const memberships = versions.flatMap((caller) =>
      Object.keys(caller.networks ?? {}).map((network) => ({ caller, network })),
    );
    this.#byNetwork = Map.groupBy(memberships, ({ network }) => network);
    this.#byMember = Map.groupBy(memberships, ({ caller }) => caller.name);
    this.#uses = Map.groupBy(
      versions.flatMap((caller) =>
        referencesOfService(caller).map((reference) => ({ caller, reference })),
      ),
      ({ reference }) => reference.service,
    );
  }

  /** Whether only its callers may connect to a service. One in the host's network is as open as its host. */
  covers(service: Service): boolean {
    return this.#owners.has(service.name) && this.#withAddress(service).networks !== undefined;
  }

  /**
   * Whether a host with these roles opens a published port although the service does not run there. An address names its
   * host, so any role will do. Witnesses, held hosts and spare hosts have none.
   */
  isForwardedBy(service: Service, reach: PortReach, roles: readonly string[]): boolean {
    if (reach === 'loopback') return false;
    if (!this.#owners.has(service.name)) return true;
    return isHostAddress(reach) ? roles.length > 0 : roles.includes(service.role);
  }

  /**
   * Returns the sorted names of the services that may connect to a port under isolation or the firewall policy `declared`:
   * the service itself, those on its networks, and those that declare a dependency on it.
   */
  callersOf(service: Service, port: string): readonly string[] {
    const key = `${service.name}/${port}`;
    if (!this.#callers.has(key)) this.#callers.set(key, this.#findCallers(service, port));
    return this.#callers.get(key)!;
  }

  #findCallers(service: Service, port: string): readonly string[] {
    const peers = (this.#byMember.get(this.#withAddress(service).name) ?? []).flatMap(
      ({ network }) => this.#byNetwork.get(network)!,
    );
    const dependents = (this.#uses.get(service.name) ?? []).filter(
      (use) =>
        (port === somePort || (use.reference.port ?? port) === port) &&
        this.#grantsAccess(use, service),
    );
    const all = [service, ...[...peers, ...dependents].map(({ caller }) => caller)];
    const names = all.flatMap((one) => [one.name, this.#withAddress(one).name]);
    return [...new Set(names)].toSorted(compareText);
  }

  /** Within a project, `depends_on` only orders the start, as in Docker Compose. */
  #grantsAccess({ caller, reference }: Use, service: Service): boolean {
    if (!this.covers(service)) return caller.dependsOn.some((one) => one === reference);
    return this.#owners.get(caller.name) !== this.#owners.get(service.name);
  }

  /** Returns the service whose network namespace this one uses, which is usually the service itself. */
  #withAddress(service: Service): Service {
    return this.#services.get(joinedIn(service.networkMode) ?? '') ?? service;
  }
}

/**
 * Returns the isolation of a plan's projects. It follows the configuration at once, because raising the feature level need
 * not commit a plan. `confirmed` previews the isolation of projects that still await it.
 */
export function isolationOf(
  inputs: PlanInputs,
  view: EnvView,
  confirmed: readonly string[] = [],
): Isolation {
  return confirmed.length > 0 ? derive(inputs, view, confirmed) : currentIsolation(inputs)(view);
}

const currentIsolation = memoized((inputs: PlanInputs) =>
  memoized((view: EnvView) => derive(inputs, view, [])),
);

function derive(inputs: PlanInputs, view: EnvView, confirmed: readonly string[]): Isolation {
  const isIsolated = ({ name }: Project): boolean =>
    levelOf(view.needs) >= boundariesLevel &&
    (!settingsOf(view, name).awaitsIsolation || confirmed.includes(name));
  return new Isolation(inputs, composeProjects(inputs).filter(isIsolated));
}

/** Returns the deployed projects whose isolation has not been confirmed. */
export function awaitingIsolation(view: EnvView): readonly Project[] {
  return composeProjects(view).filter(({ settings }) => settings.awaitsIsolation);
}

/** Returns the writes that keep the projects of a configuration from below `boundariesLevel` as reachable as they were. */
export function postponeIsolation(view: EnvView): readonly LeafPut[] {
  return composeProjects(view).map(({ name }) =>
    projectSettingPut(name, ['awaitsIsolation'], true),
  );
}

function composeProjects(configuration: EnvView | PlanInputs): readonly Project[] {
  return [...projectsOf(configuration).values()].filter(({ storage }) => storage !== null);
}

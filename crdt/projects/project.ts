/** Derives the projects of an environment from its configuration, or from the inputs of a plan. See ADR 63. */
import { compareText } from '../codec.ts';
import { settingsOf, type ProjectSettings } from '../file/project-settings.ts';
import type { Named } from '../kinds/field.ts';
import type { ObjectOf } from '../kinds/kinds.ts';
import type { EnvView } from '../model.ts';
import type { ImageEntry, Service, Storage } from '../objects.ts';
import type { PlanInputs } from '../plan.ts';
import { isSameValue } from '../same-value.ts';
import { isProjectStorage } from './ownership.ts';
import { usesAmong, type ProjectUser } from './users.ts';
import { commandSource } from '../kinds/object.ts';
import { imageOf } from '../stored-images.ts';

/**
 * A Compose project, or the services of a desired-state file. The services that commands have created form one as well,
 * under the name `commandSource`. Lists keep the order of the configuration.
 */
export interface Project {
  readonly name: string;
  /** The storage with a Compose project's volumes and backup schedule. Null for a desired-state file. */
  readonly storage: Storage | null;
  /** The services, with their networks and published ports. */
  readonly services: readonly Service[];
  /** The sites that lead to the services, whichever file or command defined them. */
  readonly sites: readonly ObjectOf<'site'>[];
  /** The objects that the project's files define, without those that commands have added. */
  readonly declared: { readonly [K in (typeof declaredKinds)[number]]: readonly ObjectOf<K>[] };
  /** The secrets named PROJECT.NAME. */
  readonly secrets: readonly ObjectOf<'secret'>[];
  /** The stored versions of the images that the services run. */
  readonly images: readonly ImageEntry[];
  /** The stored variables. Plans contain neither them nor the repository. */
  readonly settings: ProjectSettings;
  readonly repository: ReturnType<NonNullable<EnvView['gitProjects']>['get']>;
  /** The other projects that join one of this project's networks or depend on one of its services. */
  readonly users: readonly ProjectUser[];
  /** The names of the projects that have this one among their users. */
  readonly uses: readonly string[];
}

export const declaredKinds = ['service', 'storage', 'site'] as const;

type Configuration = EnvView | PlanInputs;
type Projects = ReadonlyMap<string, Project>;

const derived = new WeakMap<Configuration, Projects>();
const inherited = new WeakMap<Configuration, Projects>();

/** Returns the named project. A name that is not in use gives a project that has nothing. */
export function projectOf(configuration: Configuration, name: string): Project {
  return projectsOf(configuration).get(name) ?? emptyProject(name);
}

/** Returns the project that a service or another object belongs to. */
export function ownerOf(configuration: Configuration, { source }: Pick<Named, 'source'>): Project {
  return projectOf(configuration, source);
}

/** Returns all projects by name, sorted. A project with only a repository or variables has no services yet. */
export function projectsOf(configuration: Configuration): Projects {
  if (!derived.has(configuration)) derived.set(configuration, derive(configuration));
  return derived.get(configuration)!;
}

/** Returns the projects and files that have services, sorted. Services that commands have created belong to none. */
export function deployedProjects(configuration: Configuration): readonly Project[] {
  return [...projectsOf(configuration).values()].filter(
    ({ name, services }) => services.length > 0 && name !== '' && name !== commandSource,
  );
}

export function isComposeProject(configuration: Configuration, name: string): boolean {
  return projectOf(configuration, name).storage !== null;
}

export function hasServices(configuration: Configuration, name: string): boolean {
  return projectOf(configuration, name).services.length > 0;
}

/** Lets the projects that are the same in `next` keep the identity that they have in `previous`. */
export function inheritProjects(next: Configuration, previous: Configuration): void {
  const known = derived.get(previous) ?? inherited.get(previous);
  if (known !== undefined) inherited.set(next, known);
}

function derive(configuration: Configuration): Projects {
  const view: Partial<EnvView> = 'problems' in configuration ? configuration : {};
  const all = [...configuration.services.values()];
  const services = bySource(all);
  const owners = new Map(all.map(({ name, source }) => [name, source]));
  const storage = bySource(listOf(configuration.storage));
  const declaredSites = bySource(listOf(configuration.sites));
  const sites = Map.groupBy(listOf(configuration.sites), ({ service }) => owners.get(service));
  const secrets = Map.groupBy(
    listOf(configuration.secrets),
    ({ name }) => /^[^.]+(?=\.)/.exec(name)?.[0],
  );
  const { users, uses } = usesAmong(all);
  const named = [services, storage, declaredSites, view.gitProjects, view.projectSettings];
  const names = new Set(named.flatMap((map) => [...(map?.keys() ?? [])]));
  const earlier = inherited.get(configuration);
  inherited.delete(configuration);
  return new Map(
    [...names].toSorted(compareText).map((name) => {
      const own = services.get(name) ?? [];
      const project: Project = {
        name,
        storage: storage.get(name)?.find(isProjectStorage) ?? null,
        services: own,
        sites: sites.get(name) ?? [],
        declared: {
          service: own,
          storage: storage.get(name) ?? [],
          site: declaredSites.get(name) ?? [],
        },
        secrets: secrets.get(name) ?? [],
        images: [...new Set(own.flatMap((one) => imageOf(one, configuration.images) ?? []))],
        settings: settingsOf(view, name),
        repository: view.gitProjects?.get(name),
        users: users.get(name) ?? [],
        uses: uses.get(name) ?? [],
      };
      const known = earlier?.get(name);
      return [name, known !== undefined && isSameProject(known, project) ? known : project];
    }),
  );
}

/** `isSameValue` would encode the maps of the settings, so they are compared as lists. */
function isSameProject(a: Project, b: Project): boolean {
  const comparable = ({ settings, ...rest }: Project): unknown => [
    rest,
    { ...settings, variables: [...settings.variables], overrides: null },
    [...settings.overrides].map(([service, entries]) => [service, ...entries]),
  ];
  return isSameValue(comparable(a), comparable(b));
}

function emptyProject(name: string): Project {
  const lists = { services: [], sites: [], secrets: [], images: [], users: [], uses: [] };
  const declared = { service: [], storage: [], site: [] };
  return {
    name,
    storage: null,
    declared,
    ...lists,
    settings: settingsOf({}, name),
    repository: undefined,
  };
}

function listOf<T>(objects: { values(): Iterable<T> } | undefined): readonly T[] {
  return [...(objects?.values() ?? [])];
}

function bySource<T extends Named>(objects: readonly T[]): ReadonlyMap<string, readonly T[]> {
  return Map.groupBy(objects, ({ source }) => source);
}

/** Tools and state that the readers of a Compose file's fields share. */
import { flagOf } from '../file/field-reader.ts';
import { join } from '../file/file-tree.ts';
import type { FileErrors, FileNode, MapEntry, Place } from '../file/file-tree.ts';
import type { ImageLook, SaidBuild } from './image-build.ts';
import { textOf } from './nodes.ts';
import type { PathScopes } from './path-scopes.ts';
import type { ProjectFiles } from './project-files.ts';
import type { DeclaredFile } from './top-files.ts';
import type { DeclaredNetwork } from './top-networks.ts';
import type { DeclaredVolume } from './top-volumes.ts';
import type { Variables } from './variables.ts';
import { warnAt } from './warnings.ts';
import type { ComposeWarning } from './warnings.ts';
import { rewrittenType, valueText } from './yaml-values.ts';

/** `image`: as its image says, which may be not at all. */
export type HealthCheck = 'own' | 'image' | 'none';

export interface Project {
  readonly name: string;
  /** Fields that a service may have. */
  readonly fieldNames: readonly string[];
  readonly errors: FileErrors;
  readonly warnings: ComposeWarning[];
  /** See `proxies/site-hints.ts`. */
  readonly siteHints: ComposeWarning[];
  /** Variables that are named without a default and have no value. */
  readonly unset: Set<string>;
  /** Variables that containers are to get under their own names, and that have no value. */
  readonly unpassed: Set<string>;
  /** Values for names that are left without one at 'services.db', say: an included project has some of its own. */
  variablesAt(path: string): Variables;
  readonly files: ProjectFiles;
  /** Name in the file to name in the cluster, of all services that are run. */
  readonly services: ReadonlyMap<string, string>;
  /** Of those that are not: profiles that nobody has asked for. */
  readonly idle: ReadonlyMap<string, readonly string[]>;
  /** Of those that are run: there are to be none of them. */
  readonly off: ReadonlySet<string>;
  /** Where the health check of each service that is run comes from. */
  readonly checks: ReadonlyMap<string, HealthCheck>;
  /** Images of the services that are run. */
  readonly images: ReadonlyMap<string, string>;
  /** Does an image bring a health check? Without those that nobody has looked at. */
  readonly imageChecks: ReadonlyMap<string, boolean>;
  /** Images of which it matters. */
  readonly checkedImages: Set<string>;
  /** Images to be made before the project is applied, as far as their services are read. */
  readonly builds: SaidBuild[];
  /** Images whose tags are looked up in another way than usual. */
  readonly looks: Map<string, ImageLook>;
  /** `container_name` to the service that has it. */
  readonly containers: ReadonlyMap<string, string>;
  /** Services in whose network, processes or memory others of them are. */
  readonly inhabited: ReadonlySet<string>;
  /** Further names that others give a service by `links`. */
  readonly links: ReadonlyMap<string, readonly string[]>;
  readonly volumes: ReadonlyMap<string, DeclaredVolume>;
  readonly pathScopes: PathScopes;
  readonly networks: ReadonlyMap<string, DeclaredNetwork>;
  readonly secrets: ReadonlyMap<string, DeclaredFile>;
  readonly configs: ReadonlyMap<string, DeclaredFile>;
  /** Paths and devices that belong to one host, and so does the project. */
  readonly bound: Set<string>;
  /** Directories among them that are not here, and that an engine would make. */
  readonly missing: Set<string>;
}

/** Fields of a service of the desired-state file. */
export type DesiredFields = Readonly<Record<string, unknown>>;
export type Named = readonly [name: string, fields: DesiredFields];

export class ServiceReading {
  readonly project: Project;
  /** As it stands in the file. */
  readonly entry: Pick<MapEntry, 'key' | 'at'>;
  readonly fields: ReadonlyMap<string, MapEntry>;
  readonly path: string;

  /** `path`: of fields below those of the service. */
  constructor(
    project: Project,
    entry: Pick<MapEntry, 'key' | 'at'>,
    fields: ReadonlyMap<string, MapEntry>,
    path = `services.${entry.key}`,
  ) {
    this.project = project;
    this.entry = entry;
    this.fields = fields;
    this.path = path;
  }

  /** As the file writes it. */
  get name(): string {
    return this.entry.key;
  }

  /** Name in the cluster. */
  get service(): string {
    return this.project.services.get(this.name) ?? this.name;
  }

  node(field: string): FileNode | undefined {
    const node = this.fields.get(field)?.value;
    return node === undefined || (node.kind === 'scalar' && node.value === null) ? undefined : node;
  }

  pathOf(...keys: readonly string[]): string {
    return keys.reduce(join, this.path);
  }

  error(at: Place, field: string, words: string): undefined {
    this.project.errors.add(at, this.pathOf(field), `${this.pathOf(field)} ${words}`);
    return undefined;
  }

  unsupported(at: Place, field: string, feature: string, todo?: string): undefined {
    const path = this.pathOf(field);
    const words = `${path}${feature === '' ? '' : ` (${feature})`}`;
    this.project.errors.notSupported(at, path, words, todo);
    return undefined;
  }

  warn(at: Place, field: string, words: string): void {
    const path = this.pathOf(field);
    warnAt(this.project.warnings, at, path, `${path} ${words}`);
  }

  /** Where a field stands; the service, if it does not. */
  at(field: string): Place {
    return this.fields.get(field)?.at ?? this.entry.at;
  }

  get variables(): Variables {
    return this.project.variablesAt(`services.${this.name}`);
  }

  /** Undefined: not there, empty as that of a variable may be, or reported. */
  text(field: string): string | undefined {
    const node = this.node(field);
    if (node === undefined) return undefined;
    if (node.kind !== 'scalar') return this.error(node, field, 'must be a text');
    return node.text === '' ? undefined : node.text;
  }

  flag(field: string): boolean | undefined {
    const node = this.node(field);
    if (node === undefined) return undefined;
    return flagOf(textOf(node) ?? '') ?? this.error(node, field, 'must be true or false');
  }

  /** One text, or a list of them. */
  texts(field: string): string[] | undefined {
    const node = this.node(field);
    if (node === undefined) return undefined;
    const items = node.kind === 'list' ? node.items : [node];
    const found = items.flatMap((item) => textOf(item) ?? []);
    return found.length === items.length
      ? found
      : this.error(node, field, 'must be a text or a list of texts');
  }

  /** A map, or a list of NAME=VALUE; null: a name without a value. */
  pairs(field: string): [string, string | null][] | undefined {
    const node = this.node(field);
    if (node === undefined) return undefined;
    if (node.kind === 'map')
      return node.entries.flatMap(({ key, value }): [string, string | null][] => {
        if (value.kind === 'scalar') {
          const type = rewrittenType(value);
          const words = `is passed on as written, but Docker Compose would reformat it as a ${type}; put the value in quotes`;
          if (type !== null) this.warn(value, join(field, key), words);
          return [[key, value.value === null ? null : valueText(value)]];
        }
        const isField = this.project.fieldNames.includes(key);
        const hint = isField ? `; if it is \`${key}\` of the service, indent it less` : '';
        this.error(value, join(field, key), `must be a text${hint}`);
        return [];
      });
    if (node.kind === 'list')
      return node.items.flatMap((item): [string, string | null][] => {
        const text = textOf(item);
        if (text === undefined) {
          this.error(item, field, 'must hold texts such as NAME=VALUE');
          return [];
        }
        const equals = text.indexOf('=');
        return equals < 0 ? [[text, null]] : [[text.slice(0, equals), text.slice(equals + 1)]];
      });
    return this.error(node, field, 'must be a map, or a list of NAME=VALUE');
  }
}

/** An object to spread: nothing when there is no value. */
export function given(name: string, value: unknown): DesiredFields {
  return value === undefined ? {} : { [name]: value };
}

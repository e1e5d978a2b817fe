/** State and helpers shared by the readers of Compose fields. */
import { flagOf, isNull } from '../file/field-reader.ts';
import { join, fieldsOf } from '../file/file-tree.ts';
import type { FileNode, MapEntry, Place, ScalarNode } from '../file/file-tree.ts';
import type { TagLookupPolicy, DeclaredBuild } from './image-build.ts';
import { scalarText, nodeAt, textsOf, textIn, itemsOf } from './nodes.ts';
import type { PathScopes } from './path-scopes.ts';
import type { DeclaredFile } from './top-files.ts';
import type { DeclaredNetwork } from './top-networks.ts';
import type { DeclaredVolume } from './top-volumes.ts';
import type { Variables } from './variables.ts';
import { warnAt, type ComposeWarning } from './warnings.ts';
import { variablesAt, type Loading } from './parse-file.ts';
import type { PrivateFile } from './project-files.ts';
import type { ProxyFacts } from './proxies/proxy-facts.ts';
import type { ProjectSecrets } from './secrets/project-secrets.ts';

export interface Project extends Loading {
  readonly name: string;
  readonly fieldNames: readonly string[];
  /** Suggested commands for reverse proxy routes; see `proxies/site-hints.ts`. */
  readonly siteHints: ComposeWarning[];
  readonly hasLabelSites: boolean;
  readonly proxy: ProxyFacts;
  /** The labels of every service, also of those that are not enabled, which may define Traefik middlewares. */
  readonly labels: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** The directories that `trellis adopt` has copied to the project's storage, and that are therefore not uploaded. */
  readonly adopted: readonly string[];
  /** The host directories of which the project's storage has a copy that replaces them. */
  readonly imported: readonly string[];
  /** Variables that should be passed through to containers but are not set. */
  readonly unpassed: Set<string>;
  /** Maps the Compose name of each enabled service to its cluster-wide name. */
  readonly services: ReadonlyMap<string, string>;
  /** The profiles of each service that is not enabled. */
  readonly idle: ReadonlyMap<string, readonly string[]>;
  /** Services that are scaled to zero. */
  readonly off: ReadonlySet<string>;
  /** The definitions of the enabled services. */
  readonly active: readonly MapEntry[];
  /** The image of each enabled service. */
  readonly images: ReadonlyMap<string, string>;
  /** Whether each inspected image defines a health check. */
  readonly imageChecks: ReadonlyMap<string, boolean>;
  /** Images that must be inspected for a health check. */
  readonly checkedImages: Set<string>;
  /** The images to build before applying the project, collected as services are read. */
  readonly builds: DeclaredBuild[];
  /** For images whose `pull_policy` is not the default, when to check the registry for a newer image. */
  readonly looks: Map<string, TagLookupPolicy>;
  /** Maps each `container_name` to its service. */
  readonly containers: ReadonlyMap<string, string>;
  /** The aliases that each service gets from other services' `links`. */
  readonly links: ReadonlyMap<string, readonly string[]>;
  readonly volumes: ReadonlyMap<string, DeclaredVolume>;
  readonly pathScopes: PathScopes;
  readonly networks: ReadonlyMap<string, DeclaredNetwork>;
  readonly secrets: ReadonlyMap<string, DeclaredFile>;
  readonly configs: ReadonlyMap<string, DeclaredFile>;
  /** Collects the secrets to store, or null if the cluster cannot store any. */
  readonly vault: ProjectSecrets | null;
  /** The configs whose contents include a secret variable. */
  readonly markedConfigs: ReadonlySet<string>;
  readonly privateFiles: PrivateFile[];
  readonly mounts: ComposeMount[];
  /** Host paths and devices that pin the project to one host. */
  readonly bound: Set<string>;
  /**
   * Bind-mounted host directories that pin the project to one host, do not exist on this host, and would be created by
   * Docker.
   */
  readonly missing: Set<string>;
}

/** The fields of a service in a desired-state file. The reader of a field returns undefined to leave it out. */
export type DesiredFields = Readonly<Record<string, unknown>>;
export type Named = readonly [name: string, fields: DesiredFields];

export interface ComposeService {
  /** The service's key in the Compose file. */
  readonly name: string;
  /** The service's definition in the Compose file. */
  readonly written: FileNode;
  /** The service's fields in the desired-state file. */
  readonly fields: DesiredFields;
}

export interface ComposeMount {
  /** The service's key in the Compose file. */
  readonly service: string;
  /** The volume or path, or '' for an anonymous volume. */
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
  /**
   * 'volume', 'directory' and 'file' are in the project's storage, and 'upload' is a read-only copy of local files.
   * 'pinned' is a path of one host, 'system' one that every host has, and 'local' and 'shared' are declared in
   * `x-trellis.paths`. 'share' is an NFS or CIFS volume.
   */
  readonly kind:
    | 'volume'
    | 'directory'
    | 'file'
    | 'upload'
    | 'pinned'
    | 'system'
    | 'local'
    | 'shared'
    | 'share'
    | 'memory';
}

export class ServiceReading {
  readonly project: Project;
  /** The service's key and position in the Compose file. */
  readonly entry: Pick<MapEntry, 'key' | 'at'>;
  readonly fields: ReadonlyMap<string, MapEntry>;
  readonly path: string;

  /** Pass `path` to read a nested section of the service, such as `build`. */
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

  /** The service's name in the Compose file. */
  get name(): string {
    return this.entry.key;
  }

  /** The service's name in the cluster. */
  get service(): string {
    return this.project.services.get(this.name) ?? this.name;
  }

  node(field: string): FileNode | undefined {
    const node = this.fields.get(field)?.value;
    return isNull(node) ? undefined : node;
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

  fieldError(field: string, words: string): undefined {
    return this.error(this.at(field), field, words);
  }

  fieldWarning(field: string, words: string): void {
    this.warn(this.at(field), field, words);
  }

  deploy(...keys: readonly string[]): FileNode | undefined {
    return nodeAt(this.node('deploy'), ...keys);
  }

  /**
   * Returns the known entries of the map `node`, which is the value of `field`, and reports the others. A key in
   * `outer` is reported as indented too far.
   */
  fieldsIn(
    node: FileNode,
    field: string,
    known: readonly string[],
    outer: readonly string[] = [],
  ): ReadonlyMap<string, MapEntry> | null {
    return fieldsOf(node, this.pathOf(field), this.project.errors, { known, outer });
  }

  at(field: string): Place {
    return this.fields.get(field)?.at ?? this.entry.at;
  }

  get variables(): Variables {
    return variablesAt(this.project, `services.${this.name}`);
  }

  /** Reads a string field. Returns undefined if it is missing, invalid, or empty, as after expanding an unset variable. */
  text(field: string): string | undefined {
    const node = this.node(field);
    if (node === undefined) return undefined;
    if (node.kind !== 'scalar') return this.error(node, field, 'must be a string');
    return node.text === '' ? undefined : node.text;
  }

  flag(field: string): boolean | undefined {
    const node = this.node(field);
    if (node === undefined) return undefined;
    return flagOf(scalarText(node) ?? '') ?? this.error(node, field, 'must be true or false');
  }

  /** Reads a field that is a string or a list of strings. */
  texts(field: string): string[] | undefined {
    const node = this.node(field);
    if (node === undefined) return undefined;
    const found = textsOf(node);
    return found.length === itemsOf(node).length
      ? found
      : this.error(node, field, 'must be a string or a list of strings');
  }

  /** Reads `ulimits`, with each limit as 'LIMIT' or 'SOFT:HARD'. */
  ulimits(): [name: string, limit: string][] | undefined {
    const node = this.node('ulimits');
    if (node === undefined) return undefined;
    if (node.kind !== 'map') return this.error(node, 'ulimits', 'must be a map');
    return node.entries.map(({ key, value }) => [
      key,
      value.kind === 'map'
        ? `${textIn(value, 'soft') ?? ''}:${textIn(value, 'hard') ?? ''}`
        : (scalarText(value) ?? ''),
    ]);
  }

  /** Reads a field that is a map or a list of NAME=VALUE. A name without a value maps to null. */
  pairs(field: string): [string, string | null][] | undefined {
    const node = this.node(field);
    if (node === undefined) return undefined;
    if (node.kind === 'map')
      return node.entries.flatMap(({ key, value }): [string, string | null][] => {
        if (value.kind === 'scalar') {
          const type = rewrittenType(value);
          const words = `is passed through as written, but Docker Compose would reformat it as a ${type}; put the value in quotes`;
          if (type !== null) this.warn(value, join(field, key), words);
          return [[key, value.value === null ? null : valueText(value)]];
        }
        const isField = this.project.fieldNames.includes(key);
        const hint = isField
          ? `; if you meant the service's \`${key}\` field, reduce its indentation`
          : '';
        this.error(value, join(field, key), `must be a string${hint}`);
        return [];
      });
    if (node.kind === 'list')
      return node.items.flatMap((item): [string, string | null][] => {
        const text = scalarText(item);
        if (text === undefined) {
          this.error(item, field, 'must contain strings such as NAME=VALUE');
          return [];
        }
        const equals = text.indexOf('=');
        return equals < 0 ? [[text, null]] : [[text.slice(0, equals), text.slice(equals + 1)]];
      });
    return this.error(node, field, 'must be a map or a list of NAME=VALUE strings');
  }
}

// Docker Compose parses unquoted values in `environment`, `labels` and similar maps as YAML, and then reformats them.
const integer = /^[-+]?(0x[\da-f_]+|0o[0-7_]+|0b[01_]+|\d[\d_]*)$/i;
const decimal = /^[-+]?(\.\d[\d_]*|\d[\d_]*(\.[\d_]*)?)(e[-+]?\d+)?$/i;
const date = /^\d{4}-\d\d?-\d\d?([Tt ]\d\d?:\d\d?:\d\d?\S*)?$/;

/** Returns a scalar as the container sees it. For example, `True` becomes `true`. */
function valueText({ value, text }: ScalarNode): string {
  return typeof value === 'boolean' ? String(value) : text;
}

/**
 * Returns the type that Docker Compose would reformat a value as, turning `1.10` into `1.1` or `022` into `18`. Returns
 * null if the text would not change.
 */
function rewrittenType({ value, text, isPlain }: ScalarNode): 'number' | 'date' | null {
  if (typeof value !== 'number' && isPlain !== true) return null;
  if (date.test(text)) return 'date';
  if (integer.test(text)) return /^(0|-?[1-9]\d{0,18})$/.test(text) ? null : 'number';
  if (!decimal.test(text)) return null;
  // Docker Compose is written in Go, which prints numbers below 0.0001 or from 1,000,000 up with an exponent, changing
  // their text.
  const size = Math.abs(Number(text));
  return String(Number(text)) === text && size >= 1e-4 && size < 1e6 ? null : 'number';
}

/** Returns undefined for an empty list or map, so that the field is left out. */
export function unlessEmpty<T extends object>(values: T | undefined): T | undefined {
  return Object.keys(values ?? {}).length === 0 ? undefined : values;
}

export function withoutUndefined(fields: DesiredFields): DesiredFields {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

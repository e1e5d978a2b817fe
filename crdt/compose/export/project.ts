/**
 * Exports services as a Compose file. Applying the result under the same project name changes nothing. Settings that
 * Compose cannot express are detected by parsing the result again, and are listed in comments at the top.
 */
import { stringify } from 'yaml';
import type { Service, Storage } from '../../objects.ts';
import { extensionKey } from '../parse-file.ts';
import { hostSpecificPaths } from '../pinning.ts';
import { clusterName } from '../project-name.ts';
import { printReplication } from '../replication.ts';
import { readCompose } from '../read.ts';
import type { ExportContext } from './data.ts';
import { withEscapedDollars } from './extension.ts';
import { objectsIn } from './objects.ts';
import { composeService } from './service.ts';
import { unlessEmpty, withoutUndefined, type DesiredFields } from '../reading.ts';
import { serviceKey } from '../../projects/ownership.ts';

export interface Exported {
  readonly project: string;
  readonly services: readonly Service[];
  /** The storage that holds the project's data, or undefined if the services did not come from a Compose file. */
  readonly storage: Storage | undefined;
  /** The `name` of each volume that has one, by key. */
  readonly volumeNames?: ReadonlyMap<string, string | null>;
  /** The sites that the project's file declares, in the syntax of the desired-state file. */
  readonly sites?: Readonly<Record<string, DesiredFields>> | undefined;
}

const secretsComment = `Secrets are not included. Trellis uses the stored values for external secrets, and for the variables under \`${extensionKey}.secrets\` that are not set.`;

export function exportContext(exported: Pick<Exported, 'project' | 'services'>): ExportContext {
  const keys = new Map(exported.services.map((one) => [one.name, keyOf(exported.project, one)]));
  return {
    project: exported.project,
    keyOf: (name) => keys.get(name) ?? name,
    volumes: new Map(),
    networks: new Map(),
    secrets: new Map(),
    variables: new Map(),
    variablePrefix: 'SECRET_',
  };
}

/** Quotes strings by YAML 1.1 rules, because Docker Compose reads `1_000` as a number and `2024-01-01` as a date. */
export function composeYaml(file: object): string {
  return stringify(file, {
    aliasDuplicateObjects: false,
    compat: 'yaml-1.1',
    lineWidth: 0,
    nullStr: '',
  });
}

export function composeText(exported: Exported): string {
  const { project, services, storage } = exported;
  // No values are exported, and the names are those that the user knows.
  const context = { ...exportContext(exported), variablePrefix: '' };
  const written = services.flatMap((service) => {
    if (services.some((first) => isReplicaOf(service, first))) return [];
    const copies = 1 + services.filter((other) => isReplicaOf(other, service)).length;
    return [[context.keyOf(service.name), composeService(service, context, copies)] as const];
  });
  for (const [key, name] of exported.volumeNames ?? [])
    if (name !== null && context.volumes.has(key)) context.volumes.set(key, { name });
  const networks = [...context.networks].filter(([, fields]) => Object.keys(fields).length > 0);
  const others = [...context.networks].filter(([key]) => key !== 'default');
  const declared = new Map([...others, ...networks]);
  const isCopied = storage?.copies !== 1 && (storage?.driver !== 'local' || !storage.isExclusive);
  const scopes = services.flatMap(({ pathScopes = {} }) => Object.entries(pathScopes));
  const sites = Object.entries(exported.sites ?? {}).map(
    ([name, site]) => [name, { ...site, service: context.keyOf(String(site['service'])) }] as const,
  );
  const own = withoutUndefined({
    copies: isCopied ? storage?.standbys : 0,
    ...printReplication(storage),
    // `apply` pins a project that uses the paths of one host.
    ...(services.flatMap(hostSpecificPaths).length > 0 && { placement: undefined }),
    sites: unlessEmpty(withEscapedDollars(Object.fromEntries(sites))),
    paths: scopes.length === 0 ? undefined : Object.fromEntries(scopes),
    secrets: unlessEmpty(Object.fromEntries(context.variables)),
  });
  const secrets = [...context.secrets].map(
    ([key, name]) => [key, { external: true, name }] as const,
  );
  const file = withoutUndefined({
    name: project,
    [extensionKey]: unlessEmpty(own),
    services: Object.fromEntries(written),
    networks: unlessEmpty(Object.fromEntries(declared)),
    volumes: unlessEmpty(Object.fromEntries(context.volumes)),
    secrets: unlessEmpty(Object.fromEntries(secrets)),
  });
  const text = composeYaml(file);
  const comments = [
    ...commentsOn(exported, readBack(text, exported)),
    ...(secrets.length + context.variables.size === 0 ? [] : [secretsComment]),
  ];
  return `${comments.map((line) => `# ${line}\n`).join('')}${text}`;
}

/** Returns a service's name in the Compose file. */
function keyOf(project: string, { name, networks = {} }: Service): string {
  const [written = ''] = Object.values(networks)[0] ?? [];
  if (clusterName(project, written) === name) return written;
  return serviceKey(project, name);
}

/**
 * Whether a service is an extra replica of another: 'shop-worker-2' is a replica of 'shop-worker' if their
 * configuration is identical.
 */
function isReplicaOf(one: Service, first: Service): boolean {
  const number = one.name.startsWith(`${first.name}-`) ? one.name.slice(first.name.length + 1) : '';
  return /^([2-9]|[12]\d|3[0-2])$/.test(number) && contentOf(one) === contentOf(first);
}

function contentOf(service: Service): string {
  const content = Object.entries(service).filter(
    ([field]) => field === 'source' || !bookkeepingFields.includes(field),
  );
  return JSON.stringify(content);
}

const placeholderBlob = { hash: '0'.repeat(64) };

function readBack(text: string, { project, storage }: Exported): ReturnType<typeof readCompose> {
  return readCompose({
    text,
    fileName: 'compose.yaml',
    directory: project,
    files: {
      text: () => null,
      inside: () => null,
      kind: (path) => (path.startsWith('.') ? 'empty directory' : 'other'),
      pack: () => placeholderBlob,
      packText: () => placeholderBlob,
    },
    variables: {},
    secrets: { secret: [], plain: ['*'], stored: {} },
    profiles: ['*'],
    projectName: project,
    role: storage?.role ?? 'main',
    mayMove: storage?.isExclusive ?? true,
  });
}

function commentsOn(exported: Exported, read: ReturnType<typeof readCompose>): readonly string[] {
  const { project, services, storage } = exported;
  const head =
    storage === undefined
      ? `Services exported as a Compose file. Applying it creates a separate project ${project}, without their data.`
      : `Project ${project} as a Compose file: applying it with \`trellis apply --project ${project}\` changes nothing.`;
  if ('errors' in read)
    return [
      head,
      ...read.errors.map(
        ({ message }) => `This file cannot be applied without changes: ${message}`,
      ),
    ];
  const now = new Map(objectsIn(read.ok.text).services.map((service) => [service.name, service]));
  const lost = services.flatMap((service) => {
    const known = now.get(service.name) ?? now.get(clusterName(project, service.name));
    const fields = differences({ ...service }, { ...known }, storage === undefined);
    return fields.length === 0 ? [] : [`  ${service.name}: ${fields.join(', ')}`];
  });
  const carried = services.filter(({ carries }) => carries !== undefined).map(({ name }) => name);
  return [
    head,
    ...(carried.length === 0
      ? []
      : [
          `Files mounted by ${carried.join(', ')} are stored in the cluster and referenced by hash under \`${extensionKey}\`: Docker Compose cannot access them.`,
        ]),
    ...(lost.length === 0
      ? []
      : ['These settings cannot be expressed in a Compose file and were omitted:', ...lost]),
  ];
}

/**
 * Fields whose defaults differ between Trellis files and Compose files. When a service that did not come from Compose
 * is exported, these are left out of the list of settings that could not be exported.
 */
const formatSpecificFields: readonly string[] = [
  'count',
  'follows',
  'imageVolumes',
  'mounts',
  'networks',
  'needs',
  'role',
];
const bookkeepingFields: readonly string[] = [
  'id',
  'name',
  'source',
  'restarts',
  'isEnabled',
  'runSince',
  'runAsked',
];

/** Lists the fields of a service that would change if the exported file were applied. */
function differences(before: DesiredFields, after: DesiredFields, isOther: boolean): string[] {
  const ignored = [...bookkeepingFields, ...(isOther ? formatSpecificFields : [])];
  return Object.keys({ ...before, ...after })
    .filter((field) => !ignored.includes(field))
    .filter((field) => comparableJson(before[field]) !== comparableJson(after[field]));
}

/** Serializes a value for comparison, ignoring the hash of a directory's initial contents. */
function comparableJson(value: unknown): string {
  return JSON.stringify(value ?? null).replaceAll(/[:,]begin=[0-9a-f]{64}/g, '');
}

/**
 * Reads `image`, `build` and `pull_policy`. The daemon has no access to source code, so the CLI first builds images
 * with the container engine's CLI, and the service refers to the result. This module produces the build arguments and
 * decides which tags to resolve again.
 */
import { parseDuration } from '../durations.ts';
import { fieldsOf, join, type FileNode } from '../file/file-tree.ts';
import type { ImageBuild, TagLookupPolicy, DeclaredBuild } from './image-build.ts';
import { entriesOf, itemsOf, textIn, scalarText, textsOf, mapAt } from './nodes.ts';
import { ServiceReading, type DesiredFields, type Project } from './reading.ts';
import { warnAt } from './warnings.ts';
import { parseDockerSize } from './docker-size.ts';
import { hostServiceOf } from '../containers/host-services.ts';

const dayMs = 86_400_000;

/** Reads a service's `image`, `build` and `pull_policy`, and records any required build or tag lookup in the project. */
export function imageOf(service: ServiceReading): DesiredFields {
  const { project } = service;
  const declared = service.text('image');
  if (hostServiceOf(declared) !== null) {
    const words =
      'must name a container image; define systemd units and external servers in a cluster file';
    service.error(service.node('image')!, 'image', words);
    // A valid name avoids further errors about fields that need a container.
    return { image: builtName(project.name, service.name) };
  }
  const policy = policyOf(service);
  const node = service.node('build');
  const image = declared ?? builtName(project.name, service.name);
  // If two services share an image, `pull_policy: always` on either one wins.
  if (policy !== 'build' && policy !== null && project.looks.get(image) !== 'always')
    project.looks.set(image, policy);
  if (node !== undefined) {
    const isFallback = declared !== undefined && policy !== 'build';
    const build = buildOf(service, node, { image, isFallback });
    if (build !== null) project.builds.push(build);
  }
  return { image: node === undefined ? declared : image };
}

/** Returns the image name that Docker Compose would use, so that images it already built on this host are found. */
export function builtName(project: string, service: string): string {
  return `${project}-${service}`.toLowerCase();
}

/** Reads `pull_policy`. Returns null for the default policy. */
function policyOf(service: ServiceReading): TagLookupPolicy | 'build' | null {
  const node = service.node('pull_policy');
  const text = node === undefined ? 'missing' : (scalarText(node) ?? '');
  if (text === 'missing' || text === 'if_not_present') return null;
  if (text === 'always' || text === 'never' || text === 'build') return text;
  if (text === 'daily') return dayMs;
  if (text === 'weekly') return 7 * dayMs;
  const every = text.startsWith('every_') ? everyMs(text.slice('every_'.length)) : null;
  if (every !== null || node === undefined) return every;
  const words =
    'must be always, missing, never, build, daily, weekly, or an interval such as every_12h';
  return service.error(node, 'pull_policy', words) ?? null;
}

/** Parses an interval such as '2w' or '3d12h'. Returns null if it is invalid or zero. */
function everyMs(text: string): number | null {
  const [, weeks = '0', rest = ''] = /^(?:(\d+)w)?(.*)$/.exec(text) ?? [];
  const ms = parseDuration(rest === '' ? 0 : rest);
  return ms === null || ms + Number(weeks) === 0 ? null : ms + Number(weeks) * 7 * dayMs;
}

export const buildFields = [
  'additional_contexts',
  'args',
  'cache_from',
  'context',
  'dockerfile',
  'dockerfile_inline',
  'extra_hosts',
  'labels',
  'network',
  'no_cache',
  'platforms',
  'pull',
  'secrets',
  'shm_size',
  'ssh',
  'tags',
  'target',
  'ulimits',
] as const;

/** Build options that are ignored because they do not affect the resulting image. */
const unused: readonly string[] = ['cache_to', 'no_cache_filter', 'provenance', 'sbom'];

const instead = { entitlements: 'remove it', isolation: 'remove it', privileged: 'remove it' };

/** Reads a service's `build` section. Returns null after reporting an error. */
function buildOf(
  service: ServiceReading,
  node: FileNode,
  { image, isFallback }: Pick<ImageBuild, 'image' | 'isFallback'>,
): DeclaredBuild | null {
  const path = service.pathOf('build');
  const { errors } = service.project;
  const before = errors.count;
  const rules = { known: [...buildFields, ...unused], outer: service.project.fieldNames, instead };
  const long = node.kind === 'scalar' ? mapAt(node, { context: node }) : node;
  const fields = fieldsOf(long, path, errors, rules);
  if (fields === null) return null;
  for (const field of unused) {
    const entry = fields.get(field);
    if (entry !== undefined) service.warn(entry.at, join('build', field), 'is ignored');
  }
  // Parse the fields under `build` with the same helpers as the fields of a service.
  const build = new ServiceReading(service.project, service.entry, fields, path);
  const context = build.text('context') ?? '.';
  const inline = build.text('dockerfile_inline');
  const dockerfile = build.text('dockerfile');
  const dockerfileNode = build.node('dockerfile');
  if (inline !== undefined && dockerfileNode !== undefined)
    build.error(dockerfileNode, 'dockerfile', 'and dockerfile_inline are mutually exclusive');
  const { secrets, flags: secretFlags } = secretsOf(build);
  const flags = [
    ...plainFlags(build),
    ...listFlags(build),
    ...secretFlags,
    ...platformFlags(service, build),
  ];
  const contexts = (build.pairs('additional_contexts') ?? []).map(
    ([name, value]) => [name, value ?? ''] as const,
  );
  if (errors.count > before) return null;
  return {
    service: service.service,
    image,
    isFallback,
    line: node.line,
    ...(node.file === undefined ? {} : { file: node.file }),
    context,
    dockerfile: dockerfile === undefined ? null : dockerfileIn(context, dockerfile),
    ...(inline === undefined ? {} : { inline }),
    flags,
    secrets,
    path,
    contexts,
    after: baseImageServices(service, contexts),
  };
}

/** Whether a build context is the URL of a repository or archive, which the build command downloads itself. */
export function isRemoteContext(context: string): boolean {
  return /^((https?|git|ssh):\/\/|git@|github\.com\/)/.test(context);
}

function dockerfileIn(context: string, dockerfile: string): string {
  if (dockerfile.startsWith('/') || isRemoteContext(context)) return dockerfile;
  return `${context.replace(/\/+$/, '')}/${dockerfile}`;
}

function each(flag: string, values: string | readonly string[] = []): string[] {
  return [values].flat().flatMap((value) => [flag, value]);
}

function plainFlags(build: ServiceReading): string[] {
  const node = build.node('shm_size');
  const bytes = parseDockerSize(build.text('shm_size') ?? '0');
  if (bytes === null && node !== undefined)
    build.error(node, 'shm_size', "must be a size such as '64m'");
  return [
    ...each('--target', build.text('target')),
    ...each('--network', build.text('network')),
    ...(node === undefined ? [] : ['--shm-size', String(bytes)]),
    ...(build.flag('no_cache') === true ? ['--no-cache'] : []),
    ...(build.flag('pull') === true ? ['--pull'] : []),
  ];
}

function listFlags(build: ServiceReading): string[] {
  const { variables } = build;
  const args = (build.pairs('args') ?? []).flatMap(([name, value]) => {
    const found = value ?? variables[name];
    return found === undefined ? [] : [`${name}=${found}`];
  });
  const labels = build.pairs('labels')?.map(([name, value]) => `${name}=${value ?? ''}`);
  return [
    ...each('--build-arg', args),
    ...each('--label', labels),
    ...each('--add-host', hostLines(build)),
    ...each('--cache-from', build.texts('cache_from')),
    ...each('--ssh', sshKeys(build)),
    ...each('--tag', build.texts('tags')),
    ...each(
      '--ulimit',
      build.ulimits()?.map((limit) => limit.join('=')),
    ),
  ];
}

/** Formats `extra_hosts` entries as 'old.test:10.0.0.7', which every version of the build command accepts. */
function hostLines(build: ServiceReading): string[] | undefined {
  const node = build.node('extra_hosts');
  if (node?.kind === 'map')
    return build.pairs('extra_hosts')?.map(([name, address]) => `${name}:${address}`);
  return build
    .texts('extra_hosts')
    ?.map((line) => line.replace(/^([^:=]+)[:=]\[?([^\]]*)\]?$/, '$1:$2'));
}

function sshKeys(build: ServiceReading): string[] | undefined {
  return build.node('ssh')?.kind === 'map'
    ? build.pairs('ssh')?.map(([id, key]) => (key === null ? id : `${id}=${key}`))
    : build.texts('ssh');
}

/** Reads build secrets. The ID that the Dockerfile uses for a secret is its `target`, or else its top-level name. */
function secretsOf(build: ServiceReading): Pick<ImageBuild, 'flags' | 'secrets'> {
  const texts: Record<string, string> = {};
  const flags = itemsOf(build.node('secrets')).flatMap((item): string[] => {
    const name = scalarText(item) ?? textIn(item, 'source') ?? '';
    const id = textIn(item, 'target') ?? name;
    const { from } = build.project.secrets.get(name) ?? {};
    if (from === undefined || 'fault' in from) {
      const undeclared = `refers to ${name || 'an unnamed secret'}, which is not declared in the top-level \`secrets\` section`;
      return build.error(item, 'secrets', from?.fault ?? undeclared) ?? [];
    }
    if ('path' in from) return ['--secret', [`id=${id}`, `src=${from.path}`].map(csv).join(',')];
    const variable = `BUILD_SECRET_${Object.keys(texts).length}`;
    texts[variable] = from.text;
    return ['--secret', [`id=${id}`, `env=${variable}`].map(csv).join(',')];
  });
  return { flags, secrets: texts };
}

function csv(text: string): string {
  return /[",]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/**
 * Selects a single build platform: the service's `platform`, the only entry in `build.platforms`, or this host's
 * platform.
 */
function platformFlags(service: ServiceReading, build: ServiceReading): string[] {
  const wanted = scalarText(service.node('platform'));
  if (wanted !== undefined) return ['--platform', wanted];
  const platforms = build.texts('platforms') ?? [];
  const node = build.node('platforms');
  if (platforms.length > 1 && node !== undefined)
    build.warn(
      node,
      'platforms',
      "lists several platforms, but the image is only built for this host's architecture",
    );
  return platforms.length === 1 ? ['--platform', platforms[0] ?? ''] : [];
}

/** Lists the services whose images this build may use as a base image. These are often services that it depends on. */
function baseImageServices(
  { project, fields }: ServiceReading,
  contexts: DeclaredBuild['contexts'],
): readonly string[] {
  const order = fields.get('depends_on')?.value;
  const names = order?.kind === 'list' ? textsOf(order) : entriesOf(order).map(({ key }) => key);
  const bases = contexts.map(([, value]) => value.replace(servicePrefix, ''));
  return [...names, ...bases].flatMap((name) => project.services.get(name) ?? []);
}

const servicePrefix = /^service:/;

/** Orders builds so that base images come first. A build shared by several services is listed once. */
export function inBuildOrder({ builds, services, warnings }: Project): readonly ImageBuild[] {
  const ordered = new Map<string, ImageBuild>();
  const seen = new Set<string>();
  const contextOf = (value: string): string => {
    const name = servicePrefix.test(value) && services.get(value.replace(servicePrefix, ''));
    const base = builds.find(({ service }) => service === name);
    return base === undefined ? value : `docker-image://${base.image}`;
  };
  const visit = ({ after, contexts, path, ...build }: DeclaredBuild): void => {
    if (seen.has(build.service)) return;
    seen.add(build.service);
    for (const other of builds) if (after.includes(other.service)) visit(other);
    const more = contexts.map(([name, value]) => `${name}=${contextOf(value)}`);
    const made = { ...build, flags: [...build.flags, ...each('--build-context', more)] };
    const { service: _service, line: _line, file: _file, ...content } = made;
    const key = JSON.stringify(content);
    if ([...ordered].some(([other, { image }]) => image === made.image && other !== key)) {
      const message = `${path} builds ${made.image} with different options than another service does: all services use the image that is built last`;
      warnAt(warnings, made, path, message);
    }
    if (!ordered.has(key)) ordered.set(key, made);
  };
  for (const build of builds) visit(build);
  return [...ordered.values()];
}

/**
 * Reads a service's `volumes` and `tmpfs`. All data of a project is kept in a single storage directory: named volumes,
 * anonymous volumes, and writable directories next to the Compose file. Single files and read-only directories are
 * uploaded to the cluster and sent to the hosts that run the service; a writable file is then copied into the storage.
 * Other host paths and NFS and CIFS shares are mounted directly.
 */
import { join, type FileNode } from '../file/file-tree.ts';
import { hash32 } from '../hash32.ts';
import { formatStoragePart, type StoragePart } from '../containers/mount-text.ts';
import { formatNetworkVolume } from '../containers/network-volume.ts';
import { isHostSpecific, missingPathWarning } from './host-paths.ts';
import { directoryContaining, importedPart } from './imported-paths.ts';
import { scopeOf, type PathScope } from './path-scopes.ts';
import { plainPath } from './paths.ts';
import { scalarText, nodeAt, textIn, itemsOf, entriesOf } from './nodes.ts';
import {
  unlessEmpty,
  type ComposeMount,
  type DesiredFields,
  type ServiceReading,
} from './reading.ts';
import type { ProjectFiles } from './project-files.ts';
import { modeText } from './file-modes.ts';
import { parseDockerSize } from './docker-size.ts';
import { singleFiles } from './written-files.ts';
import { shellQuote } from '../text.ts';

interface Mount {
  readonly at: FileNode;
  /** The volume name or host path, or '' for an anonymous volume. */
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
  /** Whether a new volume is initialized with the image's files at the mount point. */
  readonly isFilled: boolean;
  /** The subdirectory of the volume to mount, or '' for all of it. */
  readonly subpath: string;
  /** The propagation mode of a bind mount, such as 'rslave', or '' for the default. */
  readonly propagation: string;
  /** Whether a missing source directory is created. */
  readonly isMade: boolean;
}

/**
 * The source of a mount: the project's storage, a file uploaded to the cluster, a host path, a network share or a
 * tmpfs.
 */
type MountBacking =
  | StoragePart
  | { readonly carried: string; readonly kept?: string }
  | { readonly outside: string; readonly scope?: readonly [path: string, PathScope] }
  | { readonly networkVolume: string }
  | { readonly memory: string };

/**
 * Host files that are treated like project files when bind-mounted: their current contents are uploaded, so the
 * container sees the same file on every host.
 */
const sharedFiles: readonly string[] = ['/etc/localtime', '/etc/timezone'];
const engineSocket = '/var/run/docker.sock';

export function volumesOf(service: ServiceReading): DesiredFields {
  const tmpfs = [...(service.texts('tmpfs') ?? [])];
  const mounts: Record<string, string> = {};
  const carries: Record<string, string> = {};
  const keeps: Record<string, string> = {};
  const hostPaths: Record<string, string> = {};
  const pathScopes: Record<string, string> = {};
  const networkVolumes: Record<string, string> = {};
  if (service.flag('use_api_socket') === true) hostPaths[engineSocket] = engineSocket;
  for (const mount of mountsOf(service, tmpfs)) {
    const target = mount.target.replace(/(?<=.)\/+$/, '');
    if (!target.startsWith('/') || target.includes(':')) {
      service.error(mount.at, 'volumes', `${JSON.stringify(target)} is not an absolute path`);
      continue;
    }
    if (
      [mounts, carries, hostPaths, networkVolumes].some((taken) => Object.hasOwn(taken, target))
    ) {
      service.error(mount.at, 'volumes', `${target} is mounted twice`);
      continue;
    }
    const placed = resolveMount(service, { ...mount, target });
    if (placed === undefined) continue;
    const { isReadOnly } = mount;
    const described = describeMount(mount, placed);
    service.project.mounts.push({ service: service.name, target, isReadOnly, ...described });
    if ('carried' in placed) {
      carries[target] = placed.carried;
      if (placed.kept !== undefined) keeps[target] = placed.kept;
    } else if ('outside' in placed) {
      hostPaths[target] = placed.outside;
      if (placed.scope !== undefined) pathScopes[placed.scope[0]] = placed.scope[1];
    } else if ('networkVolume' in placed) networkVolumes[target] = placed.networkVolume;
    else if ('memory' in placed) tmpfs.push([target, placed.memory].filter(Boolean).join(':'));
    else mounts[target] = formatStoragePart(placed);
  }
  return {
    // Always keep the image's `VOLUME` directories in the project's storage, even if the service lists no mounts, so
    // that their data moves with the project.
    imageVolumes: true,
    mounts: unlessEmpty(mounts),
    carries: unlessEmpty(carries),
    keeps: unlessEmpty(keeps),
    hostPaths: unlessEmpty(hostPaths),
    pathScopes: unlessEmpty(pathScopes),
    networkVolumes: unlessEmpty(networkVolumes),
    tmpfs: unlessEmpty(tmpfs),
  };
}

function describeMount(mount: Mount, backing: MountBacking): Pick<ComposeMount, 'source' | 'kind'> {
  const source = mount.source.replace(/(?<=.)\/+$/, '');
  if ('carried' in backing)
    return { source, kind: backing.kept === undefined || mount.isReadOnly ? 'upload' : 'file' };
  if ('networkVolume' in backing) return { source, kind: 'share' };
  if ('memory' in backing) return { source, kind: 'memory' };
  if ('part' in backing)
    return { source, kind: backing.part.startsWith('files/') ? 'directory' : 'volume' };
  const [path = ''] = backing.outside.split(':');
  return { source: path, kind: backing.scope?.[1] ?? (isHostSpecific(path) ? 'pinned' : 'system') };
}

function mountsOf(service: ServiceReading, tmpfs: string[]): Mount[] {
  const read = (item: FileNode): Mount | undefined =>
    item.kind === 'scalar' ? shortMount(service, item) : longMount(service, item, tmpfs);
  return itemsOf(service.node('volumes')).flatMap((item) => read(item) ?? []);
}

/** Parses the short syntax `[SOURCE:]TARGET[:OPTIONS]`. SELinux labels and consistency hints are ignored. */
function shortMount(service: ServiceReading, node: FileNode): Mount | undefined {
  const text = scalarText(node) ?? '';
  const parts = text.split(':');
  const [first = '', second, options = ''] = parts;
  const refuse = (words: string): undefined => service.error(node, 'volumes', words);
  if (text === '' || parts.length > 3)
    return refuse(`entry ${JSON.stringify(text)} does not match [SOURCE:]TARGET[:OPTIONS]`);
  if (/^[A-Za-z]:(\\|\/.*:\/)/.test(text)) {
    const todo = 'is a Windows path; write a path relative to the Compose file, or use a volume';
    return refuse(`${first}:${second} ${todo}`);
  }
  const words = options === '' ? [] : options.split(',');
  const propagation = words.findLast((word) => propagations.includes(word)) ?? '';
  const unknown = words.find((word) => ![...knownOptions, ...propagations].includes(word));
  if (unknown !== undefined) return service.unsupported(node, 'volumes', `option ${unknown}`);
  return {
    at: node,
    source: second === undefined ? '' : first,
    target: second ?? first,
    isReadOnly: words.lastIndexOf('ro') > words.lastIndexOf('rw'),
    isFilled: !words.includes('nocopy'),
    subpath: '',
    propagation,
    isMade: true,
  };
}

const knownOptions = ['ro', 'rw', 'z', 'Z', 'nocopy', 'cached', 'delegated', 'consistent', 'rbind'];
const propagations = ['private', 'rprivate', 'shared', 'rshared', 'slave', 'rslave'];

function longMount(service: ServiceReading, node: FileNode, tmpfs: string[]): Mount | undefined {
  const keys = ['type', 'source', 'target', 'read_only', 'bind', 'volume', 'tmpfs', 'consistency'];
  if (service.fieldsIn(node, 'volumes', keys) === null) return undefined;
  const of = (key: string): string => textIn(node, key) ?? '';
  const optionsOf = (key: string, known: readonly string[]): ReadonlyMap<string, string> => {
    const options = nodeAt(node, key);
    if (options !== undefined) service.fieldsIn(options, join('volumes', key), known);
    return new Map(entriesOf(options).map((one) => [one.key, scalarText(one.value) ?? '']));
  };
  const type = of('type');
  if (type === 'tmpfs') {
    const options = optionsOf('tmpfs', ['size', 'mode']);
    const [size, mode] = [options.get('size'), options.get('mode')];
    const mountOptions = [
      ...(size === undefined ? [] : [`size=${tmpfsSize(size)}`]),
      ...(mode === undefined ? [] : [`mode=${modeText(mode)}`]),
    ];
    tmpfs.push([of('target'), mountOptions.join(',')].filter(Boolean).join(':'));
    return undefined;
  }
  if (type !== 'volume' && type !== 'bind')
    return service.unsupported(node, 'volumes', `type ${type === '' ? 'missing' : type}`);
  const bind = optionsOf('bind', ['create_host_path', 'propagation', 'recursive', 'selinux']);
  const volume = optionsOf('volume', ['nocopy', 'subpath']);
  const source = of('source');
  return {
    at: node,
    source: type === 'bind' && !/^[/.~]/.test(source) ? `./${source}` : source,
    target: of('target'),
    isReadOnly: of('read_only') === 'true',
    isFilled: volume.get('nocopy') !== 'true',
    subpath: volume.get('subpath') ?? '',
    propagation: bind.get('propagation') ?? '',
    isMade: bind.get('create_host_path') !== 'false',
  };
}

/** Converts a tmpfs size to a form that the kernel accepts: `64m` is valid, but `64mb` and `1.5g` are not. */
function tmpfsSize(text: string): string {
  return /^\d+[kmg]?$/i.test(text) ? text : String(parseDockerSize(text) ?? text);
}

/** Determines what backs a mount. Returns undefined after reporting an error. */
function resolveMount(service: ServiceReading, mount: Mount): MountBacking | undefined {
  const { source, isReadOnly, isFilled, subpath } = mount;
  const begin = isFilled ? 'image' : 'nothing';
  if (source === '') {
    const part = `image/${service.service}/${partName(mount.target.slice(1))}`;
    return { part, isReadOnly, begin };
  }
  if (/^[/.~]/.test(source)) return resolveHostPath(service, mount);
  const declared = service.project.volumes.get(source);
  if (declared === undefined) {
    const words = `refers to volume ${source}, which is not declared in the top-level \`volumes\` section`;
    return service.error(mount.at, 'volumes', words);
  }
  const { directory, memory, share } = declared;
  if (memory !== null) return { memory };
  if (share !== null) {
    const device =
      subpath === '' ? share.device : share.device.replace(/\/*$/, () => `/${subpath}`);
    return {
      networkVolume: formatNetworkVolume({ ...share, device, isReadOnly, isNoCopy: !isFilled }),
    };
  }
  if (directory !== null)
    return resolveHostPath(service, {
      ...mount,
      source: [directory, subpath].filter(Boolean).join('/'),
    });
  const inside = subpath === '' ? '' : `/${partPath(subpath)}`;
  return { part: `${volumePart(source)}${inside}`, isReadOnly, begin };
}

/** Returns the path of a named volume within the project's storage, such as 'volumes/data'. */
export function volumePart(name: string): string {
  return `volumes/${partName(name)}`;
}

/** Resolves a mount of a host path, which may be inside the project directory. Returns undefined after reporting an error. */
function resolveHostPath(service: ServiceReading, mount: Mount): MountBacking | undefined {
  const { files } = service.project;
  const { at, target, isMade } = mount;
  const home = service.variables['HOME'];
  if (mount.source.startsWith('~') && home === undefined)
    return service.error(at, 'volumes', `${mount.source}: HOME is not set; use an absolute path`);
  const written = mount.source.replace(/^~/, home ?? '~');
  // Absolute paths inside the project directory count as relative. They come from `${PWD}/data` or from `docker compose
  // config`.
  const source = written.startsWith('/') ? (files.inside(written) ?? plainPath(written)) : written;
  const imported = directoryContaining(service.project.imported, source);
  if (imported !== undefined) return importedMount(service, { ...mount, source }, imported);
  const isOwn = source.startsWith('.');
  const kind = files.isRemote && !isOwn ? 'other' : files.kind(source);
  if (isOwn && kind === 'missing' && (looksLikeFile(source, target) || !isMade))
    return service.error(at, 'volumes', `${source}: no such file`);
  const isCarried = sharedFiles.includes(source) && kind === 'file';
  if (isOwn || isCarried) return resolveProjectPath(service, { ...mount, source, kind });
  return bindMount(service, { ...mount, source }, kind === 'missing');
}

/** Resolves a host path to the project's own copy of `directory`, because the original is outdated. */
function importedMount(
  service: ServiceReading,
  { at, source, isReadOnly }: Mount,
  directory: string,
): MountBacking | undefined {
  const { name, pathScopes } = service.project;
  const [part, scope] = [importedPart(directory, source), scopeOf(pathScopes, source)];
  if (part !== null && scope === undefined) return { part, isReadOnly, begin: 'nothing' };
  const fix =
    scope === undefined
      ? 'use only letters, digits and . _ @ + - in the path below it'
      : `do not declare it ${scope}`;
  const words = `${source}: the project has its own copy of ${directory}; ${fix}, or run \`trellis project import-dir ${name} ${shellQuote(directory)} --undo\``;
  return service.error(at, 'volumes', words);
}

/**
 * Resolves a bind mount outside the project directory. Such a mount pins the project to this host, unless every host
 * has the path or `x-trellis.paths` declares it as shared or local.
 */
function bindMount(
  service: ServiceReading,
  mount: Mount,
  isMissing: boolean,
): MountBacking | undefined {
  const { at, source, target, isReadOnly, propagation, isMade } = mount;
  const options = [isReadOnly ? 'ro' : '', propagation].filter(Boolean).join(',');
  const outside = [source, options].filter(Boolean).join(':');
  const scope = scopeOf(service.project.pathScopes, source);
  if (scope === 'local' && (!isMade || looksLikeFile(source, target))) {
    const words = `${source} is declared local, so each host would create a directory at that path; declare it shared if it must not be created as a directory`;
    return service.error(at, 'volumes', words);
  }
  if (scope === 'shared' && isMissing)
    service.warn(at, 'volumes', `${source} ${missingPathWarning}`);
  if (scope !== undefined) return { outside, scope: [source, scope] };
  if (isMissing) {
    const isDevice = source.startsWith('/dev/');
    if (isMade && !isDevice && isHostSpecific(source) && !looksLikeFile(source, target))
      service.project.missing.add(source);
    else service.warn(at, 'volumes', `${source} ${missingPathWarning}`);
  }
  if (isHostSpecific(source)) service.project.bound.add(source);
  return { outside };
}

function resolveProjectPath(
  service: ServiceReading,
  mount: Mount & { readonly kind: ReturnType<ProjectFiles['kind']> },
): MountBacking | undefined {
  const { at, source, target, isReadOnly, kind } = mount;
  const { files } = service.project;
  if (kind === 'other')
    return service.unsupported(at, 'volumes', `${source}, which is neither a file nor a directory`);
  const isAdopted = service.project.adopted.some((path) => partPath(path) === partPath(source));
  // Archive empty directories too, because the container's process may depend on their owner and mode.
  const packed = kind === 'missing' || isAdopted ? null : files.pack(source);
  if (packed !== null && 'refusal' in packed) {
    const todo = packed.isTooLarge === true ? tooLargeHint(service, { source, target, kind }) : '';
    return service.error(at, 'volumes', `${source} ${packed.refusal}${todo}`);
  }
  if (packed !== null && kind === 'file') {
    // Host files such as /etc/localtime are only ever read, so they need no writable copy in the project's storage.
    if (!source.startsWith('.')) return { carried: packed.hash };
    const kept = {
      part: `${singleFiles}/${partPath(source)}`,
      isReadOnly,
      begin: 'nothing',
    } as const;
    return { carried: packed.hash, kept: formatStoragePart(kept) };
  }
  const part = `files/${partPath(source)}`;
  if (packed === null) return { part, isReadOnly, begin: 'nothing' };
  const stored = { part, isReadOnly, begin: { blob: packed.hash } };
  // `withWriters` chooses between the upload and the storage.
  return kind === 'directory' && isReadOnly
    ? { carried: packed.hash, kept: formatStoragePart(stored) }
    : stored;
}

/** Suggests an alternative for a mounted file or directory that is too large to upload to the cluster. */
function tooLargeHint(
  { project, service }: ServiceReading,
  { source, target, kind }: { source: string; target: string; kind: string },
): string {
  if (kind === 'file') return '; put it in the image or in a volume';
  const name =
    source
      .split('/')
      .at(-1)
      ?.replaceAll(/^[^A-Za-z0-9]+|[^\w.-]/g, '') || 'data';
  const volume = project.volumes.has(name) ? `${name}-files` : name;
  const fill = `tar -C ${shellQuote(source)} -c . | trellis exec -T ${service} -- tar -C ${shellQuote(target)} -x`;
  return `; use a volume, \`${volume}:${target}\`, and copy the files in once the service is running, for example with \`${fill}\``;
}

/**
 * Whether a missing source path looks like a file. Docker Compose would create a directory instead, and the application
 * would fail with a confusing error.
 */
function looksLikeFile(source: string, target: string): boolean {
  const extension = (path: string): string =>
    /[^/.][^/]*\.([A-Za-z0-9]{1,8})$/.exec(path)?.[1] ?? '';
  const ending = extension(source);
  return ending !== '' && ending !== 'd' && ending === extension(target);
}

/**
 * The directory name that replaces '..' when a source above the project directory is given a path inside the project's
 * storage.
 */
const up = '@up';

/**
 * Converts a source path to a storage path: './data/../x y' becomes 'x_y-1a2b'. Invalid characters are replaced, and a
 * hash of the original name keeps the result unique.
 */
function partPath(path: string): string {
  const names: string[] = [];
  for (const name of path.split('/')) {
    if (name === '' || name === '.') continue;
    if (name === '..' && names.length > 0 && names.at(-1) !== up) names.pop();
    else names.push(name === '..' ? up : partName(name));
  }
  return names.length === 0 ? 'here' : names.join('/');
}

function partName(name: string): string {
  const plain = name.replaceAll(/[^A-Za-z0-9._@+-]/g, '_');
  const isSafe = plain === name && !/^\.(\.?$|trellis)/.test(name);
  return isSafe ? name : `${plain.replace(/^\./, '_')}-${hash32(name).toString(16)}`;
}

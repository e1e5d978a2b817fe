/**
 * Reads the top-level `volumes`. A volume is a directory in the project's storage, an NFS or CIFS share, a host
 * directory or a tmpfs.
 */
import {
  networkVolumeTypes,
  hasPassword,
  networkVolumeProblem,
  secretOptions,
  type NetworkVolume,
} from '../containers/network-volume.ts';
import { join, type MapEntry } from '../file/file-tree.ts';
import { warnOfIgnored } from './ignored.ts';
import { textIn, scalarText } from './nodes.ts';
import type { ProjectFiles } from './project-files.ts';
import { warnAt } from './warnings.ts';
import { readDeclarations, nonEmptyEntry } from './top.ts';
import type { Loading } from './parse-file.ts';

export interface DeclaredVolume {
  /** The explicit Docker volume name, or null if none is set. */
  readonly engineName: string | null;
  /** The host directory that the volume binds, or null if it is not a bind mount. */
  readonly directory: string | null;
  /** The tmpfs mount options, or null if the volume is not a tmpfs. */
  readonly memory: string | null;
  /** The NFS or CIFS share, or null for other volumes. */
  readonly share: NetworkShare | null;
}

const known = ['driver', 'driver_opts', 'external', 'labels', 'name'] as const;

/**
 * Reads the declared volumes. An `external` volume is not shared, but becomes a private volume of the project. If a
 * Docker volume of that name already contains files, the CLI points this out.
 */
export function readVolumes(
  entry: MapEntry | undefined,
  loading: Loading,
): ReadonlyMap<string, DeclaredVolume> {
  const { errors, warnings } = loading;
  return readDeclarations('volumes', entry, { errors, known }, (fields, own, path) => {
    const explicitName = textIn(own.value, 'name') || null;
    warnOfIgnored(warnings, 'volume', own.value, path);
    const driver = fields.get('driver');
    if (driver !== undefined && !['local', undefined].includes(scalarText(driver.value)))
      errors.notSupported(
        driver.at,
        join(path, 'driver'),
        `${path}.driver (${scalarText(driver.value)})`,
        'remove the driver, and Trellis replicates the volume to other hosts automatically; or bind-mount a host directory',
      );
    const external = nonEmptyEntry(fields, 'external');
    const engineName =
      explicitName ?? (external === undefined ? null : (textIn(external.value, 'name') ?? own.key));
    if (external !== undefined)
      warnAt(
        warnings,
        external.at,
        join(path, 'external'),
        `${path}.external: the project gets its own private volume instead, which other projects cannot access`,
      );
    return { engineName, ...placeIn(nonEmptyEntry(fields, 'driver_opts'), path, loading) };
  });
}

function placeIn(
  entry: MapEntry | undefined,
  path: string,
  { errors, warnings, files }: Loading,
): Pick<DeclaredVolume, 'directory' | 'memory' | 'share'> {
  const nowhere = { directory: null, memory: null, share: null };
  if (entry === undefined) return nowhere;
  const of = (key: string): string => textIn(entry.value, key) ?? '';
  const options = of('o').split(',');
  const where = join(path, 'driver_opts');
  if (options.some((option) => ['bind', 'rbind'].includes(option)))
    return { ...nowhere, directory: of('device') };
  if (networkVolumeTypes.includes(of('type'))) {
    const share = readNetworkShare(
      { type: of('type'), device: of('device'), options: of('o') },
      files,
    );
    if (!('problem' in share)) return { ...nowhere, share };
    errors.add(entry.at, where, `${where}.${share.problem}`);
    return nowhere;
  }
  if (of('type') === 'tmpfs') {
    warnAt(
      warnings,
      entry.at,
      where,
      `${where}: this volume is a tmpfs, so each service gets its own copy and they do not share files`,
    );
    return { ...nowhere, memory: of('o') };
  }
  const todo =
    of('type') === ''
      ? 'remove it'
      : 'use type nfs or cifs, or mount it on the hosts in /etc/fstab and bind-mount that directory: `/mnt/files:/data`';
  const feature = of('type') === '' ? where : `${where} (${of('type')})`;
  errors.notSupported(entry.at, where, feature, todo);
  return nowhere;
}

/** An NFS or CIFS share from `driver_opts`. Docker's local volume driver mounts it on the service's host. */
type NetworkShare = Pick<NetworkVolume, 'type' | 'device' | 'options'>;

/**
 * Validates a network share. Mount options that contain a password are stored like a secret, so they never appear in a
 * plan, export or history.
 */
function readNetworkShare(
  share: NetworkShare,
  files: Pick<ProjectFiles, 'packText'>,
): NetworkShare | { readonly problem: string } {
  const problem = networkVolumeProblem(share);
  if (problem !== null) return { problem };
  if (!hasPassword(share.options)) return share;
  const packed = files.packText(share.options, { mode: 0o400 });
  return 'hash' in packed
    ? { ...share, options: secretOptions(packed.hash) }
    : { problem: `o ${packed.refusal}` };
}

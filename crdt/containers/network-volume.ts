/**
 * Parses and formats an NFS or CIFS volume in the style of /etc/fstab: `:/export/pg nfs addr=10.0.0.3,rw`. As in fstab,
 * options that start with `x-` are not passed to the kernel:
 * - `x-readonly`: the container mounts the volume read-only.
 * - `x-nocopy`: an empty volume is not initialized with the image's files.
 * - `x-secret=HASH`: the mount options contain a password and are stored in this blob instead of the desired state.
 */

export const networkVolumeTypes: readonly string[] = ['nfs', 'nfs4', 'cifs', 'smb3'];

export interface NetworkVolume {
  readonly type: string;
  /** The remote device, such as `:/export/pg` or `//nas/share`. */
  readonly device: string;
  /** Comma-separated mount options, without `x-readonly` and `x-nocopy`. */
  readonly options: string;
  readonly isReadOnly: boolean;
  readonly isNoCopy: boolean;
}

const line = new RegExp(`^(.+) (${networkVolumeTypes.join('|')})(?: (.+))?$`);
const flags = { readOnly: 'x-readonly', noCopy: 'x-nocopy' } as const;

export function formatNetworkVolume(volume: NetworkVolume): string {
  const { type, device, options, isReadOnly, isNoCopy } = volume;
  const all = [options, isReadOnly ? flags.readOnly : '', isNoCopy ? flags.noCopy : ''];
  return [device, type, all.filter(Boolean).join(',')].filter(Boolean).join(' ');
}

/** Parses an fstab-style NFS or CIFS volume. Returns null if the text is invalid or contains a password. */
export function parseNetworkVolume(text: string): NetworkVolume | null {
  const [, device, type, all = ''] = line.exec(text) ?? [];
  if (device === undefined || type === undefined) return null;
  const words = all.split(',');
  const options = words.filter((one) => one !== flags.readOnly && one !== flags.noCopy).join(',');
  const volume = {
    type,
    device,
    options,
    isReadOnly: words.includes(flags.readOnly),
    isNoCopy: words.includes(flags.noCopy),
  };
  return networkVolumeProblem(volume) === null && !hasPassword(options) ? volume : null;
}

export function networkVolumesOf({
  networkVolumes = {},
}: {
  readonly networkVolumes?: Readonly<Record<string, string>>;
} = {}): (NetworkVolume & { readonly target: string })[] {
  return Object.entries(networkVolumes).flatMap(([target, text]) => {
    const volume = parseNetworkVolume(text);
    return volume === null ? [] : [{ ...volume, target }];
  });
}

/** Returns the server and path of a share, such as `10.0.0.3:/export/pg` or `//nas/share`. */
export function shareName({ device, options }: Pick<NetworkVolume, 'device' | 'options'>): string {
  const server = device.startsWith(':') ? /(?:^|,)addr=([^,]+)/.exec(options)?.[1] : '';
  return `${server ?? ''}${device}`;
}

/**
 * Returns the validation error of a network volume, or null. It never quotes option values, which may contain a
 * password.
 */
export function networkVolumeProblem({
  type,
  device,
  options,
}: Pick<NetworkVolume, 'type' | 'device' | 'options'>): string | null {
  const isNfs = type.startsWith('nfs');
  if (!(isNfs ? /^[^/\s]*:[^\0\n]+$/ : /^\/\/[^/\s]+\/[^\0\n]+$/).test(device))
    return `device must look like ${isNfs ? ':/export/data' : '//server/share'}`;
  if (/[\0\n]/.test(options)) return 'o must be a single line';
  const words = options.split(',');
  // Reject `bind`, `rbind` and `remount`. They make the kernel ignore the file system type, so a supposed network
  // volume could mount any host directory.
  const local = words.find((word) => ['bind', 'rbind', 'remount'].includes(word));
  if (local !== undefined) return `o cannot contain ${local} for type ${type}`;
  if (words.some((word) => /^cred(entials)?=/.test(word)))
    return 'o cannot refer to a credentials file, because Docker does not read it; use username= and password=';
  const isSecretValid = !words.some((word) => word.startsWith('x-secret')) || secretOf(options);
  return isSecretValid
    ? null
    : 'o cannot combine x-secret=HASH with other options, and the hash must be valid';
}

/** Whether mount options contain a password, including the mount.cifs form `user=NAME%PASSWORD`. */
export function hasPassword(options: string): boolean {
  return /(^|,)\s*(pass(word)?2?=|user(name)?=[^,]*%)/i.test(options);
}

export function secretOptions(hash: string): string {
  return `x-secret=${hash}`;
}

/**
 * Mount options that contain a password are stored separately and replaced by `x-secret=HASH`. Returns that hash, or
 * null if the options are given directly.
 */
export function secretOf(options: string): string | null {
  return /^x-secret=([0-9a-f]{64})$/.exec(options)?.[1] ?? null;
}

/** Classifies host paths into those that exist on every host and those that pin a project to one specific host. */

/** Directories that every host has, including everything below them. */
const everywhere: readonly string[] = [
  '/boot',
  '/dev',
  '/etc/ssl/certs',
  '/lib/modules',
  '/proc',
  '/run',
  '/sys',
  '/tmp/.X11-unix',
  '/usr',
  '/var/lib/docker',
  '/var/log/journal',
  '/var/run',
];

/** Paths that every host has, although paths below them may be specific to one host. */
const exactly: readonly string[] = [
  '/',
  '/etc',
  '/etc/group',
  '/etc/hostname',
  '/etc/hosts',
  '/etc/localtime',
  '/etc/machine-id',
  '/etc/os-release',
  '/etc/passwd',
  '/etc/resolv.conf',
  '/etc/timezone',
  '/tmp',
  '/var/log',
];

/**
 * Matches paths inside a Docker volume. Every host has the volumes directory, but a given volume exists on only one
 * host.
 */
const volume = /^\/var\/lib\/docker\/volumes\/+[^/]/;

/** Matches devices that are attached to one machine, or whose name means a different device on each host. */
const attachedDevice =
  /^\/dev\/(tty(USB|ACM|AMA|S)\d|serial\/|sd[a-z]|hd[a-z]|vd[a-z]|xvd|nvme|sr\d|disk\/|md\d|dm-|mapper\/|video\d|bus\/usb|usb|hidraw|i2c|spidev|gpio|cu\.)/;

export function isHostSpecific(path: string): boolean {
  if (!path.startsWith('/')) return false;
  if (attachedDevice.test(path) || volume.test(path)) return true;
  const plain = path.replace(/(?<=.)\/+$/, '');
  return !exactly.includes(plain) && !everywhere.some((one) => `${plain}/`.startsWith(`${one}/`));
}

/**
 * The warning for a path or device that is missing on the host where the Compose file is applied. The caller puts the
 * path in front of this text.
 */
export const missingPathWarning =
  'does not exist on this host: it must exist on the host that runs the service, and it is not created automatically';

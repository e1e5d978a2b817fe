/** Locates the host's boot ID, a string that changes on every boot. */

export const bootIdFile = '/proc/sys/kernel/random/boot_id';

/**
 * Returns the path of the boot ID file. An environment variable can override it, because test hosts that share a kernel
 * would otherwise never appear to reboot.
 */
export function bootIdPath(env: Readonly<Record<string, string | undefined>>): string {
  return env['TRELLIS_BOOT_ID_PATH'] ?? bootIdFile;
}

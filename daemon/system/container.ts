/** Detects whether the daemon itself runs in a container, where the host's files and devices are not visible. */
import { existsSync, readFileSync, readlinkSync } from 'node:fs';

const marks = ['/.dockerenv', '/run/.containerenv'];

export function isInContainer(isThere: (path: string) => boolean = existsSync): boolean {
  return marks.some((path) => isThere(path));
}

/** Why the host's container engine would not see a file system that this process mounts; null if it would. */
export function mountProblem(): string | null {
  if (process.getuid?.() !== 0) return 'the daemon does not run as root';
  // Docker and Podman mount this file into every container.
  if (readFileSync('/proc/self/mountinfo', 'utf8').includes('/hostname /etc/hostname '))
    return 'the daemon runs in a container';
  try {
    const isShared = readlinkSync('/proc/self/ns/mnt') === readlinkSync('/proc/1/ns/mnt');
    return isShared ? null : 'the daemon has a private mount namespace';
  } catch {
    // A sandbox may hide PID 1, so that its mount namespace cannot be read.
    return 'the daemon runs in a sandbox';
  }
}

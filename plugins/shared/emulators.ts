/** Lists the CPU architectures that this host's kernel can emulate, using Docker's architecture names. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { architecturesOf } from '../../crdt/containers/platforms.ts';
import { isInContainer } from '../../daemon/system/container.ts';
import { probeArchitectures } from './architecture-probe.ts';
import { readTextOrEmpty } from '../../daemon/base/system-calls.ts';

const directory = 'proc/sys/fs/binfmt_misc';

/** Maps the binfmt_misc names that QEMU's packages and images register to architectures. */
const emulators = {
  'qemu-x86_64': 'amd64',
  'qemu-i386': '386',
  'qemu-aarch64': 'arm64',
  'qemu-arm': 'arm',
  'qemu-ppc64le': 'ppc64le',
  'qemu-riscv64': 'riscv64',
  'qemu-s390x': 's390x',
  rosetta: 'amd64',
} as const;

/**
 * Returns the emulated architectures, or null if they cannot be determined. A container cannot see the host's
 * registrations, so there they are found by running test programs.
 */
export async function emulatedArchitectures(
  root = '/',
  tried: () => Promise<readonly string[] | null> = () =>
    probeArchitectures(architecturesOf(process.arch)[0]),
): Promise<readonly string[] | null> {
  const stateOf = (name: string): string => readTextOrEmpty(path.join(root, directory, name));
  const isSeen = stateOf('status') !== '';
  if (!isSeen && isInContainer((mark) => existsSync(path.join(root, mark)))) return await tried();
  const found = Object.entries(emulators).filter(([name]) => /^enabled(\n|$)/.test(stateOf(name)));
  return [...new Set(found.map(([, architecture]) => architecture))];
}

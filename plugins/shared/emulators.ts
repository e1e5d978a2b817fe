/** Lists the CPU architectures that this host's kernel can emulate, using Docker's architecture names. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { architecturesOf } from '../../crdt/containers/platforms.ts';
import { isInContainer } from './container.ts';
import { probeArchitectures } from './architecture-probe.ts';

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
  const isSeen = (await stateOf(root, 'status')) !== null;
  if (!isSeen && isInContainer((mark) => existsSync(path.join(root, mark)))) return await tried();
  const found = await Promise.all(
    Object.entries(emulators).map(async ([name, processor]) =>
      (await stateOf(root, name)) === 'enabled' ? [processor] : [],
    ),
  );
  return [...new Set(found.flat())];
}

/** Returns the first line of a binfmt_misc file, or null if it does not exist. */
async function stateOf(root: string, name: string): Promise<string | null> {
  try {
    const text = await readFile(path.join(root, directory, name), 'utf8');
    return text.split('\n', 1)[0] ?? '';
  } catch {
    return null; // The emulator is not registered or not visible.
  }
}

/**
 * Determines which CPU architectures a host can run. Images use Docker's platform names ('linux/arm64/v8'), and hosts
 * report Node.js names ('x64'). Some architectures also run binaries for their predecessors, and emulators can add
 * more.
 */

const ofNode: Readonly<Record<string, string>> = { x64: 'amd64', ia32: '386', ppc64: 'ppc64le' };
const alsoRuns: Readonly<Record<string, readonly string[]>> = { amd64: ['386'], arm64: ['arm'] };
/** Alternative architecture names used by kernels and users. */
const otherNames: Readonly<Record<string, string>> = {
  x86_64: 'amd64',
  'x86-64': 'amd64',
  i386: '386',
  aarch64: 'arm64',
  armhf: 'arm',
  armel: 'arm',
};

/**
 * Lists the CPU architectures that a host can run, by Docker's names and with the native one first. `emulated` lists
 * those for which the host has an emulator.
 */
export function architecturesOf(
  architecture: string,
  emulated: readonly string[] = [],
): readonly [string, ...string[]] {
  const own = ofNode[architecture] ?? architecture;
  return [own, ...(alsoRuns[own] ?? []), ...emulated];
}

/** Returns the architecture of a platform, such as 'arm64' for 'linux/arm64/v8', or null if it specifies only an OS. */
export function architectureIn(platform: string): string | null {
  const [system = '', processor] = platform.split('/');
  const name = processor ?? (system === 'linux' ? '' : system);
  return name === '' ? null : (otherNames[name] ?? name);
}

export function matchesPlatform(platform: string, processors: readonly string[]): boolean {
  const processor = architectureIn(platform);
  return processor === null || processors.includes(processor);
}

/** Checks that unpacking a bundle's archive creates nothing that its content hash does not cover. */
import { runTool } from '../../daemon/system/tools.ts';

/** The entries that a host adds to an installed build. */
export const addedEntries: readonly string[] = ['bundle.tar.gz', 'cache'];

/** The type, mode, owner, size, date, time and name of an entry. */
const linePattern = /^(.)(\S{9}) +\d+\/\d+ +(\S+) \S+ \S+ +(.*)$/;

/** Returns why an archive must not be unpacked, or null. It asks tar, because another parser could see other entries. */
export async function archiveProblem(file: string, signal: AbortSignal): Promise<string | null> {
  const options = { signal, env: { LC_ALL: 'C' }, timeoutMs: 300_000, charsMax: 4 << 20 };
  const { stdout, code } = await runTool('tar', ['--numeric-owner', '-tvzf', file], options);
  if (code !== 0) return 'the archive is incomplete or damaged';
  const seen = new Set<string>();
  for (const line of stdout.replace(/\n$/, '').split('\n')) {
    const [, type, mode = '', size, name = line] = linePattern.exec(line) ?? [];
    // The contents of a directory entry could hide other entries from the listing.
    const isDirectory = type === 'd' && size === '0';
    const path = isDirectory ? name.replace(/\/$/, '') : name;
    const [top, ...parts] = path.split('/');
    const entry = `the archive's entry ${path.slice(0, 200)}`;
    if (type !== '-' && !isDirectory) return `${entry} is not a regular file or a directory`;
    const isInside = top === 'trellis' && (isDirectory || parts.length > 0);
    if (!isInside || parts.some((part) => /^\.{0,2}$|[\s\\]/.test(part)))
      return `${entry} is not a plain path below trellis/`;
    if (addedEntries.includes(parts[0] ?? '')) return `${entry} has a reserved name`;
    if (!/^[-r][-w][-x]([-r]-[-x]){2}$/.test(mode)) return `${entry} has the unsafe mode ${mode}`;
    if (seen.has(path)) return `${entry} appears twice`;
    seen.add(path);
  }
  return null;
}

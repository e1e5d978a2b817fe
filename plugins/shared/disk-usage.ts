import { launch } from './launcher.ts';

/** Returns the disk space that a directory uses. Files that vanish during the scan are ignored. */
export async function bytesIn(path: string): Promise<number> {
  const limits = { timeoutMs: 3_600_000, charsMax: 1 << 20 };
  const { stdout, stderr } = await launch('du', ['-sk', '--', `${path}/`], limits);
  const kibibytes = Number.parseInt(stdout, 10);
  if (Number.isNaN(kibibytes)) throw new Error(`cannot measure ${path}: ${stderr.trim()}`);
  return kibibytes * 1024;
}

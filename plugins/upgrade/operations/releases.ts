/** Downloads the bundles of a published release, and verifies them with the key that this build contains. */
import { verify } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { archiveAt } from '../../../bootstrap/release/archive.ts';
import { requireProgram } from '../../shared/installation.ts';
import { bundleBytesMax } from '../limits.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { readText } from '../../../daemon/system/atomic-file.ts';
import { runTool } from '../../../daemon/system/tools.ts';

interface Download {
  /** The directory of the running build. */
  readonly home: string;
  /** Where the files go. Bundles that are already there are not downloaded again. */
  readonly dir: string;
  readonly archs: ReadonlySet<string>;
}

const bundleLine = /^([0-9a-f]{64}) {2}(trellis-([\w.+-]+)-linux-(\w+)\.tar\.gz)$/gm;

/** Returns the paths of the verified bundles. `release` is a version or 'latest'. */
export async function downloadRelease(
  context: Pick<OperationContext, 'signal' | 'progress'>,
  release: string,
  { home, dir, archs }: Download,
): Promise<string[]> {
  const source = await readText(join(home, 'share/release.json'));
  if (source === null)
    refuse(
      'this host does not run a published release, so it knows no address or key for releases',
      'download or build a bundle, and name it with --to',
    );
  await requireProgram({ program: 'curl', purpose: 'download a release' });
  const { url, publicKey } = JSON.parse(source) as Record<'url' | 'publicKey', string>;
  const wanted = release.replace(/^v/, '');
  const base = wanted === 'latest' ? `${url}/latest/download` : `${url}/download/v${wanted}`;
  const invalid = (name: string, problem: string): ClusterError =>
    new ClusterError('CONFLICT', {
      reason: `${base}/${name} was refused: ${problem}`,
      todo: 'try again, and tell the publisher if it persists; no host was changed',
    });
  const sums = await readFile(await download(`${base}/SHA256SUMS`, 64 << 10, dir, context.signal));
  const signature = await readFile(
    await download(`${base}/SHA256SUMS.sig`, 64 << 10, dir, context.signal),
  );
  if (!verify('sha256', sums, publicKey, signature))
    throw invalid('SHA256SUMS', 'the signature does not match the release key of this build');
  const files: string[] = [];
  for (const [, sha256, name = '', version, arch = ''] of sums.toString().matchAll(bundleLine)) {
    if (wanted !== 'latest' && version !== wanted)
      throw invalid('SHA256SUMS', `it belongs to release ${version}`);
    if (!archs.has(arch)) continue;
    const file = join(dir, name);
    files.push(file);
    if (existsSync(file) && (await archiveAt(file)).sha256 === sha256) continue;
    context.progress(`downloading ${base}/${name}`);
    await download(`${base}/${name}`, bundleBytesMax, dir, context.signal);
    if ((await archiveAt(file)).sha256 !== sha256)
      throw invalid(name, 'it does not match its signed checksum');
  }
  if (files.length === 0) throw invalid('SHA256SUMS', 'it lists no bundle for these hosts');
  return files;
}

/** Uses curl, which knows the host's certificate authorities and proxy. */
async function download(
  url: string,
  bytesMax: number,
  dir: string,
  signal: AbortSignal,
): Promise<string> {
  const file = join(dir, basename(url));
  const limits = ['--connect-timeout', '15', '--speed-time', '30', '--max-filesize', `${bytesMax}`];
  const args = ['-q', '-fsSL', ...limits, '--create-dirs', '-o', file, url];
  const options = { signal, timeoutMs: 540_000, charsMax: 4_096 };
  const { code, stderr } = await runTool('curl', args, options);
  if (code === 0) return file;
  refuse(
    `cannot download ${url}: ${stderr.trim()}`,
    'check the version and the connection, or copy the bundle to this host and name it with --to',
  );
}

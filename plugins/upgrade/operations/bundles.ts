/** Identifies the bundles of an upgrade, and provides their archives. */
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { isAbsolute, join } from 'node:path';
import { archiveAt } from '../../../bootstrap/release/archive.ts';
import { BundleSource } from '../../../bootstrap/install/bundle-source.ts';
import {
  convertBundle,
  otherArch,
  otherRuntime,
} from '../../../bootstrap/release/other-architecture.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import { archiveProblem } from '../archive-listing.ts';
import { buildShape } from '../builds.ts';
import { bundleBytesMax } from '../limits.ts';
import type { Target } from '../request.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import { textOrEmpty, parseAs } from '../../../crdt/shapes.ts';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { readText } from '../../../daemon/system/atomic-file.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import { runningBuild } from '../../../daemon/base/running-build.ts';

const tarLimits = { timeoutMs: 120_000, charsMax: 64 << 10 };

export interface Bundle {
  readonly build: Target;
  readonly arch: string;
  /** The path of the archive, or null for the build that this host runs. */
  readonly file: string | null;
}

/** Returns the bundle for each CPU architecture. Without files, that is the build that this host runs. */
export async function bundlesByArch(
  files: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, Bundle>> {
  const bundles =
    files.length === 0
      ? [ownBundle()]
      : await Promise.all(files.map((file) => readBundle(file, signal)));
  const byArch = new Map(bundles.map((bundle) => [bundle.arch, bundle]));
  if (byArch.size === bundles.length) return byArch;
  throw new ClusterError('INVALID', { reason: '--to takes only one bundle per CPU architecture' });
}

/** Adds the bundle for the other architecture if a host needs it, and if the only bundle has both runtimes. */
export async function addConverted(
  context: Pick<OperationContext, 'signal' | 'progress'>,
  bundles: Map<string, Bundle>,
  { archs, dir }: { readonly archs: ReadonlySet<string>; readonly dir: string },
): Promise<void> {
  const [first] = bundles.values();
  if (first === undefined || bundles.size > 1 || !archs.has(otherArch(first.arch))) return;
  const source = await archiveOf(first, dir);
  const file = join(dir, `converted-${first.build.content}.tar.gz`);
  if (!existsSync(file)) {
    const { code } = await runTool('tar', ['-tzf', source, `trellis/${otherRuntime}`], tarLimits);
    if (code !== 0) return;
    context.progress(`creating the bundle for ${otherArch(first.arch)}`);
    await convertBundle(source, file).catch((error: unknown) => {
      throw new ClusterError('FILE_INVALID', { file: source, reason: reasonOf(error) });
    });
  }
  bundles.set(otherArch(first.arch), await readBundle(file, context.signal));
}

function ownBundle(): Bundle {
  const own = runningBuild();
  const build = parseAs(buildShape, { ...own, level: knownLevel });
  if (build !== null && own.installedBy === 'bundle') return { build, arch: own.arch, file: null };
  throw new ClusterError('CONFLICT', {
    reason: 'this host was not installed from a bundle, so it has none to give to other hosts',
    todo: 'name one with --to',
  });
}

async function readBundle(file: string, signal: AbortSignal): Promise<Bundle> {
  const invalid = (reason: string) => new ClusterError('FILE_INVALID', { file, reason });
  if (!isAbsolute(file)) throw invalid('the path must be absolute');
  const info = await stat(file).catch((error: NodeJS.ErrnoException) => {
    const isMissing = error.code === 'ENOENT';
    throw invalid(isMissing ? 'no such file; --to takes a bundle on this host' : reasonOf(error));
  });
  if (!info.isFile() || info.size > bundleBytesMax)
    throw invalid(`a bundle is a regular file of at most ${inMiB(bundleBytesMax)}`);
  const { sha256 } = await archiveAt(file);
  const sum = await readText(`${file}.sha256`);
  if (sum !== null && /\b[0-9a-f]{64}\b/.exec(sum.toLowerCase())?.[0] !== sha256)
    throw invalid(`it does not match the checksum in ${file}.sha256`);
  const { stdout } = await runTool('tar', ['-xzOf', file, 'trellis/bundle.json'], tarLimits);
  const manifest = parseAs(buildShape.extend({ arch: textOrEmpty }), jsonOrNull(stdout));
  if (manifest === null)
    throw invalid('expected a bundle, such as trellis-VERSION-linux-x64.tar.gz');
  const problem = await archiveProblem(file, signal);
  if (problem !== null) throw invalid(problem);
  const { arch, ...build } = manifest;
  return { build: { ...build, blob: sha256 }, arch, file };
}

export async function archiveOf({ file }: Bundle, dir: string): Promise<string> {
  return file ?? (await new BundleSource(join(dir, 'own')).bundle()).file;
}

/** A cluster in which each host runs the bundle that its `trellis` symlink points to. For tests with several releases. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { cached } from './cached-files.ts';
import { TestCluster } from './cluster.ts';

const root = path.dirname(path.dirname(import.meta.dirname));

export class BundledCluster extends TestCluster {
  /**
   * Points the host at another release, which takes effect when its processes next start. `bundle` is the directory of
   * an unpacked bundle.
   */
  async lead(index: number, bundle: string): Promise<void> {
    const command = path.join(bundle, 'bin/trellis');
    // Fills the compile cache. A daemon that is slow to restart counts as dead, and other hosts would take over its services.
    await this.bed.host(index).mustExec([command, 'daemon', '--help']);
    await this.bed
      .host(index)
      .mustExec(`mkdir -p /usr/local/bin && ln -sfn ${command} /usr/local/bin/trellis`);
  }

  override async signalDaemon(index: number, signal: 'TERM' | 'KILL'): Promise<void> {
    const daemon = this.daemon(index);
    await daemon.signal(signal);
    await daemon.exited;
  }
}

/** Returns the released commits from `test/releases.txt`, oldest first. */
export function releasedCommits(): readonly string[] {
  const text = readFileSync(path.join(root, 'test/releases.txt'), 'utf8');
  return text.split('\n').filter((line) => /^[0-9a-f]{40}$/.test(line));
}

/**
 * Builds the bundle of a commit with that commit's own build script, dependencies and Node.js, and leaves it unpacked in
 * the empty directory `dir`.
 */
export function layOutCommit(commit: string, dir: string, version: string): Promise<void> {
  return buildCommit(commit, `layOut('${dir}', '${version}')`);
}

/** Like `layOutCommit`, but writes an archive with the commit's own version, and returns its path. */
export async function bundleCommit(commit: string, dir: string): Promise<string> {
  await buildCommit(commit, `buildBundle('${dir}')`);
  return globSync(`${dir}/*.tar.gz`)[0]!;
}

async function buildCommit(commit: string, call: string): Promise<void> {
  const work = mkdtempSync(path.join(tmpdir(), 'trellis-commit-'));
  try {
    await run('sh', ['-c', `git archive ${commit} | tar -x -C ${work}`], root);
    const install = `mkdir "$1"; cd "$1"; cp ${work}/package*.json .; npm ci --ignore-scripts --include=dev --include=optional`;
    const modules = path.join(
      await cached(`modules-${commit.slice(0, 8)}`, install),
      'node_modules',
    );
    symlinkSync(modules, path.join(work, 'node_modules'));
    const node = path.join(modules, `node-linux-${process.arch}/bin/node`);
    // Releases up to 0.3.0 have the script directly in bootstrap/.
    const [builder] = globSync(`${work}/bootstrap/{release/,}build.ts`);
    const script = `const build = await import('${builder}'); await build.${call};`;
    await run(node, ['--input-type=module', '-e', script], work);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

async function run(command: string, args: readonly string[], cwd: string): Promise<void> {
  const child = spawn(command, args, { cwd, stdio: ['ignore', 'ignore', 'pipe'] });
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
  const [code] = (await once(child, 'close')) as [number | null];
  if (code !== 0) throw new Error(`${command} exited with code ${code}: ${stderr.slice(-2_000)}`);
}

/**
 * Completes a release bundle by adding Node.js and `bundle.json`. This is separate from the build because a host
 * installed with npm has only the programs, and adds its own runtime to the bundle that it serves to joining hosts.
 */
import { chmod, copyFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { knownLevel } from '../../crdt/levels.ts';
import { contentHash } from './archive.ts';

export interface BundleManifest {
  readonly version: string;
  /** The CPU architecture, 'x64' or 'arm64'. */
  readonly arch: string;
  readonly node: string;
  /** The highest feature level that the release supports. Omitted by 0.1.0 and 0.2.0. */
  readonly level?: number;
  /** The hash of all other files in the bundle. */
  readonly content: string;
}

export async function addRuntime(dir: string, version: string): Promise<BundleManifest> {
  const needed = sharedLibraries(process.config.variables);
  if (needed.length > 0) {
    throw new Error(
      `this Node binary (${process.execPath}) cannot be bundled because it depends on shared libraries (${needed.join(', ')}); use one from nodejs.org or the package node-linux-${process.arch}`,
    );
  }
  await copyFile(process.execPath, path.join(dir, 'lib/node'));
  for (const file of ['lib/node', 'bin/trellis']) await chmod(path.join(dir, file), 0o755);
  const { arch, versions } = process;
  return await writeManifest(dir, { version, arch, node: versions.node, level: knownLevel });
}

export async function writeManifest(
  dir: string,
  fields: Omit<BundleManifest, 'content'>,
): Promise<BundleManifest> {
  const about = { ...fields, content: await contentHash(dir, ['bundle.json']) };
  await writeFile(path.join(dir, 'bundle.json'), `${JSON.stringify(about)}\n`);
  return about;
}

export function sharedLibraries(settings: object): string[] {
  return Object.entries(settings)
    .filter(
      ([name, value]) => /^node_shared(_|$)/.test(name) && (value === true || value === 'true'),
    )
    .map(([name]) => name.replace(/^node_shared_?/, '') || 'libnode');
}

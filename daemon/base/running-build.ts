/** Identifies the build that this process runs, and how it was installed. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { version } from './version.ts';

export type InstalledBy = 'bundle' | 'deb' | 'rpm' | 'npm' | 'container' | 'source';

export interface Build {
  readonly version: string;
  /** The hash in `bundle.json`. Null for the npm package and a source checkout, which have no such file. */
  readonly content: string | null;
  /** The directory of the build, with symbolic links resolved. */
  readonly home: string;
  /** The CPU architecture: 'x64' or 'arm64'. */
  readonly arch: string;
  readonly installedBy: InstalledBy;
}

/** Where the packages and the `Dockerfile` put the bundle. */
const packagedHomes = new Map<string, InstalledBy>([
  ['/usr/lib/trellis', 'deb'],
  ['/usr/local/lib/trellis/current', 'container'],
]);

const isSource = import.meta.filename.endsWith('.ts');

let running: Build | undefined;

/** Returns this process's build. Call it at startup, because a package upgrade replaces the files in `home`. */
export function runningBuild(): Build {
  return (running ??= buildAt(path.resolve(import.meta.dirname, isSource ? '../..' : '..')));
}

export function buildAt(home: string): Build {
  const build = { version, home, arch: process.arch };
  const manifest = path.join(home, 'bundle.json');
  if (!existsSync(manifest)) {
    const installedBy = existsSync(path.join(home, 'VERSION')) ? 'npm' : 'source';
    return { ...build, content: null, installedBy };
  }
  const { content } = JSON.parse(readFileSync(manifest, 'utf8')) as { content: string };
  const installedBy = packagedHomes.get(home) ?? 'bundle';
  // Only the RPM package has this directory.
  const isRpm = installedBy === 'deb' && existsSync('/usr/share/licenses/trellis');
  return { ...build, content, installedBy: isRpm ? 'rpm' : installedBy };
}

/** Returns the CLI's main module: next to the daemon in a bundle, or the source file in development. */
export function cliProgram(): string {
  return path.join(import.meta.dirname, isSource ? '../cli/main.ts' : 'cli.mjs');
}

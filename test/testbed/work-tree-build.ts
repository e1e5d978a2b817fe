/**
 * Builds the work tree in the same way as the npm package. A daemon starts from this build with 0.5 s of CPU time,
 * compared with 3 s from source on a new host. Builds are cached in dist/testbed under a hash of the sources, so test
 * files and later runs share them.
 */
import { createHash } from 'node:crypto';
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, readdir, rename, rm, utimes, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { root } from '../../bootstrap/checkout/setup.mjs';
import { version } from '../../daemon/base/version.ts';

const buildsDir = path.join(root, 'dist/testbed');
/** Unused builds are kept for longer than any test file runs. */
const keepUnusedMs = 60 * 60_000;

/** Returns the path of the build's command, which is run with Node. */
export async function workTreeCommand(): Promise<string> {
  const dir = path.join(buildsDir, sourcesHash());
  const command = path.join(dir, 'trellis.mjs');
  if (!existsSync(dir)) {
    await build(dir);
    // Fill the compile cache now. Hosts can read it, but anything they write stays on their own disk.
    const asOnHost = ['-u', 'NODE_COMPILE_CACHE', process.execPath, command];
    for (const program of [[], ['daemon'], ['guard']])
      await mustRun('env', [...asOnHost, ...program, '--help']);
  }
  await utimes(dir, new Date(), new Date());
  return command;
}

function sourcesHash(): string {
  const hash = createHash('sha256').update(readFileSync(import.meta.filename));
  const patterns = ['{bootstrap,crdt,daemon,plugins}/**/*.*', 'package-lock.json'];
  for (const file of globSync(patterns, { cwd: root }).toSorted()) {
    const at = path.join(root, file);
    if (statSync(at).isFile()) hash.update(`${file}\0`).update(readFileSync(at));
  }
  return hash.digest('hex').slice(0, 16);
}

async function build(dir: string): Promise<void> {
  const { layOutPrograms } = await import('../../bootstrap/release/build.ts');
  await mkdir(buildsDir, { recursive: true });
  await removeUnused();
  const draft = await mkdtemp(`${dir}.`);
  try {
    await layOutPrograms(path.join(draft, 'dist/package'), version);
    await mkdir(path.join(draft, 'bootstrap'));
    const launcher = 'bootstrap/trellis.mjs';
    await writeFile(path.join(draft, launcher), withBundleFlags(launcher));
    const cache = JSON.stringify(path.join(dir, 'cache'));
    await writeFile(
      path.join(draft, 'trellis.mjs'),
      `process.env.NODE_COMPILE_CACHE ??= ${cache};\nawait import('./${launcher}');\n`,
    );
    await chmod(draft, 0o755);
    await rename(draft, dir).catch((error: unknown) => {
      // Another test file has finished the same build first.
      if (!existsSync(dir)) throw error;
    });
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

/** Returns the launcher with the V8 flags of a bundle's daemon, which most users run and which takes less CPU time. */
function withBundleFlags(launcher: string): string {
  const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');
  const [, flags] = /daemon\)\s+exec \S+([^"]+)/.exec(read('bootstrap/release/trellis.sh')) ?? [];
  const [text, own] = [read(launcher), 'daemon: small'];
  if (flags === undefined || !text.includes(own))
    throw new Error(`cannot find the daemon's flags in trellis.sh and ${launcher}`);
  return text.replace(own, `daemon: ${JSON.stringify(flags.match(/--\S+/g))}`);
}

async function removeUnused(): Promise<void> {
  for (const name of await readdir(buildsDir)) {
    const dir = path.join(buildsDir, name);
    const usedMs = statSync(dir, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
    if (Date.now() - usedMs > keepUnusedMs) await rm(dir, { recursive: true, force: true });
  }
}

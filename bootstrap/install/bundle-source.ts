/**
 * Provides the release bundle that a member serves to joining hosts. It uses the archive that the host was installed
 * from if that exists. Otherwise it repacks the installed files (adding the current Node runtime for an npm install),
 * or builds a bundle from the source checkout. The bundle is created on first request and cached, keeping at most one
 * version.
 */
import { existsSync } from 'node:fs';
import {
  cp,
  mkdir,
  mkdtempDisposable,
  readFile,
  readdir,
  rm,
  stat,
  symlink,
} from 'node:fs/promises';
import path from 'node:path';
import { writeFileAtomic } from '../../daemon/system/atomic-file.ts';
import { archiveAt, contentHash, writeArchive, type Bundle } from '../release/archive.ts';
import { addOtherRuntime, convertBundle, otherArch } from '../release/other-architecture.ts';
import { addRuntime, type BundleManifest } from '../release/runtime.ts';
import { runningBuild } from '../../daemon/base/running-build.ts';

/** Creates and caches the release bundle. Concurrent calls share one build. No other daemon may use `cacheDir`. */
export class BundleSource {
  readonly #cacheDir: string;
  readonly #home: string;
  #made: Promise<Bundle> | null = null;
  #converted: Promise<Bundle> | null = null;

  /**
   * `home` is the directory of the unpacked release bundle. The default is correct for an installed release. In a
   * source checkout, the default directory contains no bundle, so one is built on demand.
   */
  constructor(cacheDir: string, home = runningBuild().home) {
    this.#cacheDir = cacheDir;
    this.#home = home;
  }

  /**
   * Returns the file to serve for /bundle/<name>, or null unless the name is `trellis-linux-<arch>.tar.gz` or its
   * `.sha256`. Rejects if the disk is full or a source checkout lacks its build tools.
   */
  async file(name: string): Promise<string | null> {
    const [, arch, suffix = ''] =
      /^trellis-linux-(x64|arm64)\.tar\.gz(\.sha256)?$/.exec(name) ?? [];
    if (arch === undefined) return null;
    const own = await this.bundle();
    return (arch === own.arch ? own : await (this.#converted ??= this.#convert(own))).file + suffix;
  }

  /**
   * Returns the bundle if this host was installed from one. Returns null in a source checkout, where it would have to
   * be built first.
   */
  async known(): Promise<Bundle | null> {
    return existsSync(path.join(this.#home, 'bundle.json')) ? this.bundle() : null;
  }

  bundle(): Promise<Bundle> {
    this.#made ??= this.#make()
      .then(withSumFile)
      .catch((error: unknown) => {
        this.#made = null;
        throw error;
      });
    return this.#made;
  }

  async #make(): Promise<Bundle> {
    await mkdir(this.#cacheDir, { recursive: true });
    const aboutFile = path.join(this.#home, 'bundle.json');
    if (existsSync(aboutFile))
      return await this.#installed(JSON.parse(await readFile(aboutFile, 'utf8')) as BundleManifest);
    await this.#clear(null);
    if (existsSync(path.join(this.#home, 'VERSION'))) return await this.#complete();
    const { buildBundle } = await import('../release/build.ts');
    return await buildBundle(this.#cacheDir);
  }

  async #convert(own: Bundle): Promise<Bundle> {
    const file = path.join(this.#cacheDir, `trellis-${otherArch(own.arch)}.tar.gz`);
    try {
      return await withSumFile(await convertBundle(own.file, file, addOtherRuntime));
    } catch (error) {
      // Clients need no login to ask for this, so they must not keep the host busy with attempts.
      setTimeout(() => (this.#converted = null), 60_000).unref();
      throw error;
    }
  }

  /** Packs the programs that npm installed together with the current Node runtime. */
  async #complete(): Promise<Bundle> {
    const version = (await readFile(path.join(this.#home, 'VERSION'), 'utf8')).trim();
    await using work = await mkdtempDisposable(path.join(this.#cacheDir, 'whole-'));
    await cp(this.#home, work.path, { recursive: true });
    const { arch } = await addRuntime(work.path, version);
    const file = path.join(this.#cacheDir, `trellis-${version}.tar.gz`);
    return { ...(await writeArchive({ dir: work.path, file, top: 'trellis' })), version, arch };
  }

  /**
   * Returns the archive that this host was installed from. If it was not kept next to the programs, it is repacked,
   * which reproduces the same bytes.
   */
  async #installed({ version, arch, content }: BundleManifest): Promise<Bundle> {
    const kept = path.join(this.#home, keptArchive);
    if (existsSync(kept)) {
      await this.#clear(null);
      const link = path.join(this.#cacheDir, `trellis-${version}.tar.gz`);
      await symlink(kept, link);
      return { ...(await archiveAt(link)), version, arch };
    }
    const file = path.join(this.#cacheDir, `trellis-${version}-${content.slice(0, 16)}.tar.gz`);
    await this.#clear(path.basename(file));
    const sum = await readFile(sumFile(file), 'utf8').catch(() => null);
    if (sum !== null && existsSync(file)) {
      const sha256 = sum.split(' ')[0] ?? '';
      return { file, sha256, sizeBytes: (await stat(file)).size, version, arch };
    }
    const found = await contentHash(this.#home, [...installedExtras, 'bundle.json']);
    if (found !== content) {
      throw new Error(
        `the installed files in ${this.#home} have been modified; reinstall the bundle`,
      );
    }
    const contents = { dir: this.#home, top: 'trellis', exclude: installedExtras };
    return { ...(await writeArchive({ ...contents, file })), version, arch };
  }

  async #clear(keep: string | null): Promise<void> {
    for (const name of await readdir(this.#cacheDir)) {
      const isOurs = /^trellis-.*\.tar\.gz|^whole-/.test(name);
      const isKept = keep !== null && (name === keep || name === sumFile(keep));
      if (isOurs && !isKept)
        await rm(path.join(this.#cacheDir, name), { recursive: true, force: true });
    }
  }
}

async function withSumFile(bundle: Bundle): Promise<Bundle> {
  const sum = `${bundle.sha256}  trellis-linux-${bundle.arch}.tar.gz\n`;
  await writeFileAtomic(sumFile(bundle.file), sum, 0o644);
  return bundle;
}

function sumFile(file: string): string {
  return `${file}.sha256`;
}

/** Files that are added to a bundle's directory after unpacking: its own archive and the compile cache. */
const keptArchive = 'bundle.tar.gz';
const installedExtras = [keptArchive, 'cache'];

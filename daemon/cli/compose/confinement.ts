/** Implements `apply --confine`, with which a Compose file can read nothing outside one directory. */
import { existsSync, readdirSync, readlinkSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { isRemoteContext } from '../../../crdt/compose/build.ts';
import type { ImageBuild } from '../../../crdt/compose/image-build.ts';
import { invalid } from '../../errors.ts';

/** The values with which options of `docker build` give no access to the host. A group is the path of a file. */
const allowedValues: readonly (readonly [flag: RegExp, value: RegExp])[] = [
  [/^--(add-host|build-arg|label|platform|shm-size|target|ulimit)$/, /^/],
  [/^--network$/, /^(?:none|default)$/],
  [/^--cache-from$/, /^[^=]+$/],
  [/^--secret$/, /^id=[\w.-]+,(?:env=BUILD_SECRET_\d+|src=([^",]+))$/],
  [/^--build-context$/, /^[^=]+=(?:docker-image:\/\/.+|(.+))$/],
];
const switches = new Set(['--no-cache', '--pull']);

export class Confinement {
  readonly #root: string;

  constructor(root: string) {
    if (!existsSync(root)) throw invalid(`--confine: ${root} does not exist`);
    this.#root = realpathSync(root);
  }

  /** Refuses links that lead outside. If `..` appears only at the start of targets, no chain of links can either. */
  checkLinks(directory = this.#root): void {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const at = path.join(directory, entry.name);
      if (entry.isDirectory()) this.checkLinks(at);
      if (!entry.isSymbolicLink()) continue;
      const target = readlinkSync(at);
      const isPlain = !/^\/|(^|\/)\.\.(\/|$)/.test(target.replace(/^(\.\.?(\/|$))+/, ''));
      if (!isPlain || !this.contains(path.resolve(directory, target)))
        throw outside(`the symbolic link ${path.relative(this.#root, at)} to ${target}`);
    }
  }

  /** Makes the paths in a message relative to the directory, because users never see where a commit is checked out. */
  withoutRoot(text: string): string {
    return text.replaceAll(this.#root + path.sep, '').replaceAll(this.#root, 'the repository');
  }

  contains(file: string): boolean {
    return file === this.#root || file.startsWith(this.#root + path.sep);
  }

  /** Returns the absolute path, or throws INVALID if it is outside. */
  resolve(directory: string, name: string): string {
    const [file, unresolved] = [
      path.resolve(directory, name),
      path.isAbsolute(name) ? name : `${directory}/${name}`,
    ];
    // For other programs, `..` after a link leads to the parent of its target.
    const real = existsSync(unresolved) ? realpathSync.native(unresolved) : file;
    if (this.contains(file) && this.contains(real)) return file;
    throw outside(name);
  }

  /** Returns a build that uses nothing but the directory and registries, or throws INVALID. */
  confineBuild(build: ImageBuild, directory: string, mayUseLocalImages: boolean): ImageBuild {
    const local = (name: string): string => {
      // Docker would fetch a URL with this machine's credentials.
      if (isRemoteContext(name) || name.includes(':')) throw outside(name);
      return this.resolve(directory, name);
    };
    for (const name of [build.context, build.dockerfile ?? '.']) local(name);
    for (let index = 0; index < build.flags.length; index++) {
      const flag = build.flags[index]!;
      if (switches.has(flag)) continue;
      const value = build.flags[++index] ?? '';
      const match = allowedValues.find(([name]) => name.test(flag))?.[1].exec(value);
      if (!match)
        throw invalid(
          `the build of ${build.service} may not use ${flag} ${value}, which reaches outside the repository`,
        );
      if (match[1] !== undefined) local(match[1]);
    }
    // Otherwise a Dockerfile could copy from the images and cache mounts of other projects.
    const isolation = [
      ...(mayUseLocalImages ? [] : ['--pull']),
      '--build-arg',
      `BUILDKIT_CACHE_MOUNT_NS=${build.service}`,
    ];
    return { ...build, isFallback: false, flags: [...build.flags, ...isolation] };
  }
}

function outside(what: string): Error {
  return invalid(`${what} is outside the repository; commit the file, or use a secret or a volume`);
}

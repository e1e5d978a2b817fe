/** Implements `apply --confine`, with which a Compose file can read nothing outside one directory. */
import {
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statSync,
} from 'node:fs';
import path from 'node:path';
import { isRemoteContext } from '../../../crdt/compose/build.ts';
import type { ImageBuild } from '../../../crdt/compose/image-build.ts';
import { invalid } from '../../base/errors.ts';

/** The values with which options of `docker build` give no access to the host. A group is the path that ends the value. */
const allowedValues: readonly (readonly [flag: RegExp, value: RegExp])[] = [
  [/^--(add-host|label|platform|shm-size|target|ulimit)$/, /^/],
  // BuildKit obeys arguments with its prefix, and BUILDKIT_SYNTAX names a program.
  [/^--build-arg$/, /^(?:BUILDKIT_(?:INLINE_CACHE|CONTEXT_KEEP_GIT_DIR)|(?!BUILDKIT_)[^=]+)=/],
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
      // Node.js would read another entry, whose name really has the replacement character.
      if (!entry.isFile() && entry.name.includes('\uFFFD'))
        throw invalid(`the name of ${path.relative(this.#root, at)} is not UTF-8; rename it`);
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

  /** Returns a build that uses nothing but the directory and registries, and whose flags have absolute paths. Throws INVALID. */
  confineBuild(build: ImageBuild, directory: string, mayUseLocalImages: boolean): ImageBuild {
    const local = (name: string): string => {
      // Docker would fetch a URL with this machine's credentials.
      if (isRemoteContext(name) || name.includes(':')) throw outside(name);
      return this.resolve(directory, name);
    };
    for (const name of [build.context, build.dockerfile ?? '.']) local(name);
    const flags = [...build.flags];
    for (let index = 0; index < flags.length; index++) {
      const flag = flags[index]!;
      if (switches.has(flag)) continue;
      const value = flags[++index] ?? '';
      const match = allowedValues.find(([name]) => name.test(flag))?.[1].exec(value);
      if (!match)
        throw invalid(
          `the build of ${build.service} may not use ${flag} ${value}, which reaches outside the repository`,
        );
      if (match[1] !== undefined) flags[index] = value.slice(0, -match[1].length) + local(match[1]);
    }
    // Otherwise a Dockerfile could copy from the images and cache mounts of other projects.
    const isolation = [
      ...(mayUseLocalImages ? [] : ['--pull']),
      '--build-arg',
      `BUILDKIT_CACHE_MOUNT_NS=${build.service}`,
      ...frontendFlags(build, local(dockerfilePath(build, directory))),
    ];
    return { ...build, isFallback: false, flags: [...flags, ...isolation] };
  }
}

export function dockerfilePath({ context, dockerfile }: ImageBuild, directory: string): string {
  return path.resolve(directory, dockerfile ?? path.join(context, 'Dockerfile'));
}

const officialFrontend =
  /^(?:(?:index\.)?docker\.io\/)?docker\/dockerfile(?::([\w.-]+))?(?:@sha256:\w+)?$/;

/**
 * `# syntax` names a program that controls BuildKit, and so can read any image and ignore the limits. Only Docker's own is
 * allowed, and in its current version, because old ones ignore the limits too.
 */
function frontendFlags({ service, image, inline }: ImageBuild, file: string): readonly string[] {
  if (officialFrontend.test(image))
    throw invalid(`${service} may not build ${image}, which other builds run; rename the image`);
  const isThere = statSync(file, { throwIfNoEntry: false })?.isFile() === true;
  for (const line of (inline ?? (isThere ? readFileSync(file, 'utf8') : '')).split('\n')) {
    const text = line.trim();
    if (/^[a-z]/i.test(text)) break;
    const [, frontend] = /^#\W*syntax\s*=\s*(.*)/is.exec(text) ?? [];
    if (frontend === undefined && /^(#|$)/.test(text)) continue;
    const match = officialFrontend.exec(frontend ?? '');
    if (match === null)
      throw invalid(
        `the Dockerfile of ${service} may not begin with ${JSON.stringify(text.slice(0, 100))}; use \`# syntax=docker/dockerfile:1\`, or deploy from a CI job`,
      );
    const channel = match[1]?.endsWith('labs') === true ? '1-labs' : '1';
    return ['--build-arg', `BUILDKIT_SYNTAX=docker/dockerfile:${channel}`];
  }
  return [];
}

function outside(what: string): Error {
  return invalid(`${what} is outside the repository; commit the file, or use a secret or a volume`);
}

/**
 * Builds a Compose project's images with the local container engine before the cluster is changed; `apply` then uploads
 * them. For a service with both `image` and `build`, the build is normally skipped if the image already exists or can
 * be pulled.
 */
import { accessSync, constants, statSync } from 'node:fs';
import path from 'node:path';
import { isRemoteContext } from '../../../crdt/compose/build.ts';
import type { ImageBuild } from '../../../crdt/compose/image-build.ts';
import type { Run } from '../../commands/spec.ts';
import { ClusterError, reasonOf } from '../../base/errors.ts';
import type { ApplyNotes, ImageToBuild } from '../../answers/apply.ts';
import { isCommit, type ProjectImages } from '../../compose/file-input.ts';
import { packContext } from './build-context.ts';
import {
  buildLimitsOf,
  canLimitBuildKit,
  explainByLimits,
  limitBuildKit,
  limitLegacyBuilder,
} from './build-limits.ts';
import { trackLeftovers } from './build-leftovers.ts';
import { dockerfilePath } from './confinement.ts';
import { findImages, localImage } from './local-images.ts';
import { spawn, spawnSync } from 'node:child_process';
import type { Terminal } from '../../commands/terminal.ts';

/**
 * Builds the required images and returns their names, with those that were pulled instead. Rejects like `buildImage`,
 * or if this user or host cannot build images.
 */
export async function buildImages(
  run: Run,
  project: ProjectImages,
  uploads: readonly string[],
): Promise<readonly string[]> {
  const { looks, directory } = project;
  const builds = project.builds.filter(({ image }) => !uploads.includes(image));
  const optional = builds.filter(({ isFallback }) => isFallback).map(({ image }) => image);
  const { endpoint, found, architecture } = await findImages(run, optional);
  const places = new Map(found.map(({ image, at }) => [image, at]));
  const mayPull = (image: string): boolean => looks.get(image) !== 'never';
  const isAvailable = (build: ImageBuild): boolean => {
    const at = build.isFallback ? places.get(build.image) : undefined;
    if (at === 'registry') return mayPull(build.image);
    return at !== undefined && !isMissingLocally(run, build, directory);
  };
  const wanted = builds.filter((build) => !isAvailable(build));
  const there = new Set(builds.filter((one) => !wanted.includes(one)).map(({ image }) => image));
  if (there.size > 0)
    run.terminal.note(
      `note: ${[...there].join(', ')} ${there.size === 1 ? 'is' : 'are'} already available and not rebuilt; run \`trellis apply --build\` to rebuild`,
    );
  if (wanted.length === 0) return [];
  checkBuildSources({ ...project, builds: wanted });
  // In a context, the user's own Docker builds the images, for the CPU architecture of the hosts.
  const engine =
    run.options.context === undefined
      ? { DOCKER_HOST: usableEndpoint(endpoint) }
      : {
          DOCKER_DEFAULT_PLATFORM:
            run.terminal.env['DOCKER_DEFAULT_PLATFORM'] ?? `linux/${architecture ?? 'amd64'}`,
        };
  for (const build of wanted) {
    // The host has not asked the registry for an image that it found itself.
    const { image, isFallback } = build;
    if (isFallback && places.has(image) && mayPull(image) && pullImage(run, image, engine))
      continue;
    run.terminal.note(`building ${image} from ${formatBuildContext(build)}`);
    await buildImage(run, build, directory, engine);
  }
  return [...new Set(wanted.map(({ image }) => image))];
}

/**
 * Whether a machine outside the cluster has an image's sources but not the image, as a new CI runner does. Docker
 * Compose then pulls or builds it, so the version from an earlier deployment must not count.
 */
function isMissingLocally(run: Run, build: ImageBuild, directory: string): boolean {
  if (run.options.context === undefined || missingOf(build, directory) !== null) return false;
  return localImage(run, build.image) === null;
}

/** Returns whether the image could be pulled. */
function pullImage({ terminal }: Run, image: string, engine: Terminal['env']): boolean {
  terminal.note(`this machine does not have ${image}; trying to pull it`);
  const env = { ...terminal.env, ...engine };
  return spawnSync('docker', ['pull', '--', image], { env, stdio: 'ignore' }).status === 0;
}

/** Throws FILE_INVALID, listing every build whose context or Dockerfile is missing. */
function checkBuildSources({ builds, fileName, directory }: Omit<ProjectImages, 'looks'>): void {
  const faults = builds.flatMap((build) => {
    const missing = missingOf(build, directory);
    if (missing === null) return [];
    const place = [undefined, fileName].includes(build.file) ? '' : `${build.file}, `;
    return [`${place}line ${build.line}: ${build.service} is built from ${missing}`];
  });
  if (faults.length === 0) return;
  throw new ClusterError('FILE_INVALID', { file: fileName, reason: faults.join('\n  ') });
}

/** Describes what a build is missing. Returns null if nothing is missing or the context is remote. */
function missingOf(build: ImageBuild, directory: string): string | null {
  const { context, inline } = build;
  if (isRemoteContext(context)) return null;
  const at = path.resolve(directory, context);
  if (statSync(at, { throwIfNoEntry: false })?.isDirectory() !== true)
    return `${context}, which is not a directory`;
  const file = dockerfilePath(build, directory);
  if (inline !== undefined || statSync(file, { throwIfNoEntry: false })?.isFile()) return null;
  return `${formatBuildContext({ context })}, which has no ${path.relative(at, file)}`;
}

/** Checks that the current user can access the Docker socket. The daemon may run as root while the CLI does not. */
function usableEndpoint(endpoint: string | null): string {
  if (endpoint === null) {
    const reason = 'the daemon runs without a container engine, which is required to build images';
    throw new ClusterError('ENGINE_UNREACHABLE', { endpoint: '(none)', reason });
  }
  if (!endpoint.startsWith('unix://')) return endpoint;
  const socket = endpoint.slice('unix://'.length);
  try {
    accessSync(socket, constants.W_OK);
    return endpoint;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EACCES') return endpoint; // For other errors, `docker build` reports the cause itself.
    throw new ClusterError(
      'CONFLICT',
      {
        reason: `cannot build images: this user has no permission to use the container engine at ${socket}`,
        todo: "apply as root, or as a member of the socket's group",
      },
      error,
    );
  }
}

/**
 * Adds the list of images that would be built (`toBuild`) to a plan response, and removes them from its list of images
 * that the daemon could not find (`unseenImages`). The daemon cannot do this because it has no access to the sources.
 */
export function withPlannedBuilds(
  run: Run,
  answer: Partial<ApplyNotes>,
  images: ProjectImages,
): Partial<ApplyNotes> & { readonly toBuild: readonly ImageToBuild[] } {
  const { builds } = images;
  checkBuildSources({ ...images, builds: builds.filter(({ isFallback }) => !isFallback) });
  const { unseenImages = [] } = answer;
  const unseen = new Set(unseenImages.map(({ image }) => image));
  const toBuild = builds
    .filter(
      (build) =>
        !build.isFallback ||
        unseen.has(build.image) ||
        isMissingLocally(run, build, images.directory),
    )
    .map((build) => {
      const { service, image } = build;
      const isFallback = build.isFallback && images.looks.get(image) !== 'never';
      return { service, image, from: formatBuildContext(build), isFallback };
    });
  const known = new Set(toBuild.map(({ image }) => image));
  return {
    ...answer,
    unseenImages: unseenImages.filter(({ image }) => !known.has(image)),
    toBuild,
  };
}

/** Formats a build context for display, such as './web' or 'this directory'. */
function formatBuildContext({ context }: Pick<ImageBuild, 'context'>): string {
  return /^\.\/?$/.test(context) ? 'this directory' : context;
}

const lastLinesMax = 12;
const lineCharsMax = 500;
/** The first Docker version that uses BuildKit automatically if it is installed. Older versions need DOCKER_BUILDKIT=1. */
const buildKitDefaultSince = 23;

export function buildArguments(build: ImageBuild): readonly string[] {
  const { image, dockerfile, inline, flags, context } = build;
  const file = inline === undefined ? dockerfile : '-';
  return [
    'build',
    '--tag',
    image,
    ...(file === null ? [] : ['--file', file]),
    ...flags,
    context.startsWith('-') ? `./${context}` : context,
  ];
}

/**
 * Builds one image with `docker build` on the container engine that the variables in `engine` select, resolving relative paths against
 * `directory`. Rejects with TOOL_MISSING or BUILD_FAILED; with JSON output, the latter includes the last lines of the
 * build.
 */
async function buildImage(
  run: Run,
  build: ImageBuild,
  directory: string,
  engine: Terminal['env'],
): Promise<void> {
  const { terminal, options } = run;
  const limits = buildLimitsOf(run);
  const usual = { ...environment(terminal.env), ...engine };
  const hasBuildKit = !usesLegacyBuilder(usual);
  const isLegacy = !hasBuildKit || (limits !== null && !canLimitBuildKit(usual));
  const env = isLegacy && hasBuildKit ? { ...usual, DOCKER_BUILDKIT: '0' } : usual;
  const leftovers = await trackLeftovers(build, env, isLegacy);
  // On a terminal, BuildKit draws its own progress display. Otherwise the output is relayed line by line.
  const isDrawn = !isLegacy && terminal.isOutTty && process.stderr.isTTY;
  const packed = isCommit(run.params) ? packContext(build, directory) : null;
  const limited =
    limits && (isLegacy ? limitLegacyBuilder(limits) : limitBuildKit(limits, build.service));
  // The legacy builder would keep the container of a failed step.
  const flags = [...(isLegacy ? ['--force-rm'] : []), ...build.flags, ...(limited?.flags ?? [])];
  const args =
    packed === null
      ? buildArguments({ ...build, flags })
      : ['build', '--tag', build.image, `--file=${packed.dockerfile}`, ...flags, '-'];
  const child = spawn('docker', args, {
    cwd: packed === null ? directory : '/',
    env: { ...env, ...build.secrets },
    stdio: ['pipe', isDrawn ? 2 : 'pipe', isDrawn ? 2 : 'pipe'],
  });
  const last: string[] = [];
  const report = (line: string): void => {
    terminal.note(line);
    leftovers.read(line);
    if (line.trim() === '') return;
    last.push(line.slice(0, lineCharsMax));
    if (last.length > lastLinesMax) last.shift();
  };
  const ends = [child.stdout, child.stderr].map((stream) => eachLine(stream, report));
  // The command may exit before reading all of its input. Its exit code reports the failure.
  child.stdin?.on('error', () => undefined);
  const code = await new Promise<number | null>((resolve, reject) => {
    const onError = (error: Error): void => {
      child.kill();
      reject(error);
    };
    if (packed === null) child.stdin?.end(build.inline ?? '');
    else packed.archive.once('error', onError).pipe(child.stdin!);
    child.once('error', (error) => reject(missing(error)));
    child.once('close', resolve);
  });
  await Promise.all(ends);
  try {
    await leftovers.removeOutdated(code === 0).finally(() => limited?.release());
  } catch (error) {
    terminal.note(`note: the leftovers of earlier builds were not removed: ${reasonOf(error)}`);
  }
  if (code === 0) return;
  const limit = limits
    ? explainByLimits(limits, last.join('\n'), isLegacy && hasBuildKit)
    : undefined;
  throw failed(build, code, { last, limit, isSeen: !options.isJson });
}

function usesLegacyBuilder(env: Terminal['env']): boolean {
  const choice = env['DOCKER_BUILDKIT'];
  if (choice) return /^(0|f|false)$/i.test(choice);
  return spawnSync('docker', ['buildx', 'version'], { env, stdio: 'ignore' }).status !== 0;
}

function environment(own: Terminal['env']): Terminal['env'] {
  return {
    ...own,
    DOCKER_BUILDKIT: own['DOCKER_BUILDKIT'] ?? (needsBuildKitOptIn(own) ? '1' : undefined),
    // Use Docker's default builder, because a custom one would not load the image into the container engine.
    BUILDX_BUILDER: undefined,
    // Disable build attestations. They include the build time, which would make every rebuilt image different.
    BUILDX_NO_DEFAULT_ATTESTATIONS: '1',
    DOCKER_CLI_HINTS: 'false',
  };
}

function needsBuildKitOptIn(env: Terminal['env']): boolean {
  const { stdout, error } = spawnSync('docker', ['--version'], { env, encoding: 'utf8' });
  if (error !== undefined) throw missing(error);
  const [, major = ''] = /^Docker version (\d+)\./.exec(stdout) ?? [];
  return major !== '' && Number(major) < buildKitDefaultSince;
}

async function eachLine(
  stream: NodeJS.ReadableStream | null,
  report: (line: string) => void,
): Promise<void> {
  if (stream === null) return;
  let rest = '';
  stream.setEncoding('utf8');
  for await (const text of stream) {
    const lines = `${rest}${text as string}`.split('\n');
    rest = (lines.pop() ?? '').slice(-lineCharsMax);
    for (const line of lines) report(asDrawn(line));
  }
  if (rest !== '') report(asDrawn(rest));
}

/** Returns the final state of a progress line that overwrites itself with carriage returns. */
function asDrawn(line: string): string {
  return line.replace(/\r+$/, '').replace(/^.*\r/, '');
}

function missing(error: Error): ClusterError {
  if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
    return new ClusterError(
      'COMMAND_FAILED',
      { command: 'docker build', reason: reasonOf(error) },
      error,
    );
  const how =
    '`apt-get install docker-cli` (part of docker.io up to Debian 12), or docker-ce-cli from Docker’s repository';
  return new ClusterError('TOOL_MISSING', { tool: 'the `docker` command', how }, error);
}

function failed(
  { service, image }: ImageBuild,
  code: number | null,
  { last, limit, isSeen }: { last: readonly string[]; limit: string | undefined; isSeen: boolean },
): ClusterError {
  const output = last.join('\n');
  const isUnreachable = /cannot connect to the docker daemon/i.test(output);
  const needsBuildKit =
    /requires BuildKit|BuildKit is (?:enabled|disabled)|unknown flag: --build-context/i.test(
      output,
    );
  const todo = isUnreachable
    ? 'start Docker on this host, or apply from a host that runs it'
    : needsBuildKit
      ? 'install BuildKit (docker-buildx on Debian, or docker-buildx-plugin from Docker’s repository) and apply again'
      : 'fix the Dockerfile or the files that it copies, and apply again';
  const reason = code === null ? 'the build was killed' : `exit code ${code}`;
  return new ClusterError('BUILD_FAILED', {
    image,
    service,
    reason,
    todo: limit ?? todo,
    ...(limit !== undefined && { limit }),
    // Omit the output if the user has just seen it in the terminal.
    ...(isSeen ? {} : { output: last }),
  });
}

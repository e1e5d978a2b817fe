/**
 * Builds a Compose project's images with the local container engine before the cluster is changed; `apply` then uploads
 * them. For a service with both `image` and `build`, the build is normally skipped if the image already exists or can
 * be pulled.
 */
import { accessSync, constants, statSync } from 'node:fs';
import path from 'node:path';
import { isRemoteContext } from '../../crdt/compose/build.ts';
import type { ImageBuild } from '../../crdt/compose/image-build.ts';
import { progressHooks } from '../cli/show.ts';
import type { Run } from '../cli/spec.ts';
import { ClusterError } from '../errors.ts';
import type { ImagesFound } from '../operations/desired/apply-answers.ts';
import type { ProjectImages } from './file-input.ts';
import { buildImage } from './build-command.ts';
import { formatBuildContext } from './planned-builds.ts';

/**
 * Builds the required images and returns their names. Rejects like `buildImage`, or if this user or host cannot build
 * images.
 */
export async function buildImages(
  run: Run,
  { builds, fileName, directory }: Omit<ProjectImages, 'looks'>,
): Promise<readonly string[]> {
  const images = builds.filter(({ isFallback }) => isFallback).map(({ image }) => image);
  const env = run.params['env'] === undefined ? {} : { env: run.params['env'] };
  const params = { ...env, images: [...new Set(images)] };
  const { endpoint, found } = (await run.client.call(
    'image/find',
    params,
    progressHooks(run),
  )) as ImagesFound;
  const there = new Set(found.map(({ image }) => image));
  const wanted = builds.filter(({ isFallback, image }) => !isFallback || !there.has(image));
  if (there.size > 0)
    run.terminal.note(
      `note: ${[...there].join(', ')} ${there.size === 1 ? 'is' : 'are'} already available and not rebuilt; run \`trellis apply --build\` to rebuild`,
    );
  if (wanted.length === 0) return [];
  checkBuildSources({ builds: wanted, fileName, directory });
  if (endpoint === null) {
    const reason = 'the daemon runs without a container engine, which is required to build images';
    throw new ClusterError('ENGINE_UNREACHABLE', { endpoint: '(none)', reason });
  }
  checkEngineAccess(endpoint);
  for (const build of wanted) {
    run.terminal.note(`building ${build.image} from ${formatBuildContext(build)}`);
    await buildImage(build, { directory, endpoint }, run);
  }
  return [...new Set(wanted.map(({ image }) => image))];
}

/** Throws FILE_INVALID, listing every build whose context or Dockerfile is missing. */
export function checkBuildSources({
  builds,
  fileName,
  directory,
}: Omit<ProjectImages, 'looks'>): void {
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
function missingOf({ context, dockerfile, inline }: ImageBuild, directory: string): string | null {
  if (isRemoteContext(context)) return null;
  const at = path.resolve(directory, context);
  if (statSync(at, { throwIfNoEntry: false })?.isDirectory() !== true)
    return `${context}, which is not a directory on this host`;
  const file = dockerfile ?? path.join(context, 'Dockerfile');
  const isThere = inline !== undefined || isFile(path.resolve(directory, file));
  return isThere
    ? null
    : `${formatBuildContext({ context })}, which has no ${path.relative(at, path.resolve(directory, file))}`;
}

function isFile(name: string): boolean {
  return statSync(name, { throwIfNoEntry: false })?.isFile() === true;
}

/** Checks that the current user can access the Docker socket. The daemon may run as root while the CLI does not. */
function checkEngineAccess(endpoint: string): void {
  if (!endpoint.startsWith('unix://')) return;
  const socket = endpoint.slice('unix://'.length);
  try {
    accessSync(socket, constants.W_OK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EACCES') return; // For other errors, `docker build` reports the cause itself.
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

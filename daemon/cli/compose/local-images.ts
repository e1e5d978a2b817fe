/** Compares the images in the Docker on the user's machine with those that a context's cluster can get without it. */
import { spawnSync } from 'node:child_process';
import { progressHooks } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import type { ImagesFound } from '../../answers/apply.ts';
import type { ProjectImages } from '../../compose/file-input.ts';

const lookupMsMax = 30_000;

/** Returns null if this machine has no such image, or no Docker. */
export function localImage(run: Run, image: string): { id: string; createdMs: number } | null {
  const format = '--format={{.Id}} {{.Created}}';
  const [id, created = ''] = docker(run, ['image', 'inspect', format, '--', image]) ?? [];
  return id === undefined ? null : { id, createdMs: Date.parse(created) };
}

/** Selects the images that only this machine has, or of which only it has the newest version. */
export async function imagesToUpload(
  run: Run,
  images: readonly string[],
  project: ProjectImages | undefined,
  source: string,
): Promise<readonly string[]> {
  const local = new Map(images.map((image) => [image, localImage(run, image)]));
  const present = [...local.keys()].filter((image) => local.get(image) !== null);
  if (present.length === 0) return [];
  const answer = await findImages(run, present).catch((error: unknown) => {
    // A read-only operator may preview a file, but cannot upload anything.
    if ((error as { readonly code?: unknown }).code === 'FORBIDDEN') return null;
    throw error;
  });
  if (answer === null) return [];
  return present.filter((image) => {
    const found = answer.found.find((one) => one.image === image);
    const own = new Map(Object.entries(found?.projects ?? {})).get(source);
    const [at, stored] = [found?.at, own ?? found?.stored];
    const isNeverPulled = project?.looks.get(image) === 'never';
    const isBuilt = project?.builds.some((build) => build.image === image) === true;
    if (at === undefined) return true;
    if (at === 'registry') return isNeverPulled;
    if (at === 'host') return isBuilt;
    const { id, createdMs } = local.get(image)!;
    if (stored === undefined || id === stored.imageId || createdMs < stored.createdMs) return false;
    // A newer `postgres:17` that was pulled for local work must not update the cluster.
    return isBuilt || isNeverPulled || docker(run, ['manifest', 'inspect', '--', image]) === null;
  });
}

export async function findImages(run: Run, images: readonly string[]): Promise<ImagesFound> {
  const params = { env: run.params['env'], images: [...new Set(images)] };
  return await run.client.call('image/find', params, progressHooks(run));
}

/** Returns the words that a `docker` command prints, or null if it fails. */
function docker({ terminal }: Run, args: readonly string[]): string[] | null {
  const options = { env: terminal.env, encoding: 'utf8', timeout: lookupMsMax } as const;
  const { status, stdout } = spawnSync('docker', args, options);
  return status === 0 ? stdout.trim().split(' ') : null;
}

/**
 * Container images built from Debian 12 packages, because testbed hosts cannot reach a registry. They are cached
 * between runs.
 */
import { createHash } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';

const imagesDir = '/var/tmp/trellis-roots';

export interface DebianImage {
  /** The name of the cached archive. */
  readonly name: string;
  readonly packages: readonly string[];
  /** A shell script that runs in the image after the packages are installed. */
  readonly setup: string;
  /** The content of /usr/local/bin/docker-entrypoint.sh. */
  readonly entrypoint: string;
  /** Dockerfile lines that `docker import --change` accepts, such as `CMD […]`. */
  readonly changes: readonly string[];
}

const build = `
archive=$1 packages=$2
export IMAGE_SETUP="$3" IMAGE_ENTRYPOINT="$4"
[ ! -f "$archive" ] || exit 0
mmdebstrap --quiet --variant=apt --format=tar --include="$packages" --dpkgopt=force-unsafe-io \\
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' \\
  --customize-hook='chroot "$1" sh -ec "$IMAGE_SETUP"' \\
  --customize-hook='printf %s "$IMAGE_ENTRYPOINT" | install /dev/stdin "$1/usr/local/bin/docker-entrypoint.sh"' \\
  bookworm "$archive.draft"
mv "$archive.draft" "$archive"`;

/** Returns the path of the image's root file system as a tar archive. The first call needs mmdebstrap and a Debian mirror. */
export async function imageArchive(image: DebianImage): Promise<string> {
  const recipe = [image.packages.join(','), image.setup, image.entrypoint];
  const hash = createHash('sha256')
    .update(JSON.stringify([build, ...recipe]))
    .digest('hex');
  const archive = path.join(imagesDir, `${image.name}-${hash.slice(0, 8)}.tar`);
  mkdirSync(imagesDir, { recursive: true });
  await mustRun('flock', [`${archive}.lock`, 'sh', '-ec', build, 'sh', archive, ...recipe], {
    timeoutMs: 20 * 60_000,
  });
  return archive;
}

/** Returns the `docker import` options that set the image's entrypoint and other settings. */
export function importOptions(image: DebianImage): string[] {
  const changes = ['ENTRYPOINT ["docker-entrypoint.sh"]', ...image.changes];
  return changes.flatMap((change) => ['--change', change]);
}

/** Imports the image into the host's Docker under the name `reference`. */
export async function importImage(
  host: LocalHost,
  image: DebianImage,
  reference: string,
): Promise<void> {
  const engine = ['--host', `unix://${host.rootPath}/run/docker.sock`];
  const archive = await imageArchive(image);
  await mustRun('docker', [...engine, 'import', ...importOptions(image), archive, reference], {
    timeoutMs: 5 * 60_000,
  });
}

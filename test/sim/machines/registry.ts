/** The image registry. It has every image, and all of its tags move when a new build is published. */
import { hash } from 'node:crypto';
import { image } from '../../explorer/projects.ts';
import { wallStartMs } from '../sim-clock.ts';
import { current, type Kernel } from './kernel.ts';

/** A build of the explorer's image with its contents, which only an `ImageStore` needs. */
export interface Build {
  readonly name: string;
  readonly id: string;
  /** The digest of its manifest in the registry. */
  readonly digest: string;
  readonly created: string;
  readonly config: string;
  readonly layer: string;
  readonly layerId: string;
}

export function digestOf(text: string): string {
  return hash('sha256', text);
}

/** Finds a build by its ID or digest, or the latest one by its tag. */
export function findBuild({ imageBuilds }: Kernel, reference: string): Build | undefined {
  const builds = Array.from({ length: imageBuilds }, (_, index) => buildOf(index + 1));
  return builds.findLast(
    ({ name, id, digest }) => [name, id].includes(reference) || reference.endsWith(digest),
  );
}

function buildOf(number: number): Build {
  const layer = `build ${number}`;
  const layerId = `sha256:${digestOf(layer)}`;
  const created = new Date(wallStartMs + number).toISOString();
  const platform = { os: 'linux', architecture: 'amd64' };
  const config = JSON.stringify({ ...platform, created, rootfs: { diff_ids: [layerId] } });
  const digest = publishedDigest(image, { imageBuilds: number });
  return { name: image, id: `sha256:${digestOf(config)}`, digest, created, config, layer, layerId };
}

/** Returns the digest that a reference has now. Without an `ImageStore`, that is also the ID of its image. */
export function publishedDigest(
  reference: string,
  kernel: Pick<Kernel, 'imageBuilds'> = current().kernel,
): string {
  const build = '+'.repeat(kernel.imageBuilds);
  return /sha256:\w+$/.exec(reference)?.[0] ?? `sha256:${digestOf(reference + build)}`;
}

/** Returns what `curl --include` prints for a manifest or a list of tags. */
export function registryResponse(url: string): string {
  const [, host, name, tag] = /\/\/(.+)\/v2\/(.+)\/manifests\/(.+)/.exec(url) ?? [];
  if (tag === undefined) return 'HTTP/1.1 200 OK\r\n\r\n{"tags":[]}';
  const digest = publishedDigest(`${host}/${name}:${tag}`);
  const manifest = JSON.stringify({ config: { digest: findBuild(current().kernel, digest)?.id } });
  return `HTTP/1.1 200 OK\r\nDocker-Content-Digest: ${digest}\r\n\r\n${manifest}`;
}

/**
 * Checks the images of a Compose file that was uploaded in the browser. The browser cannot build images, so they must
 * already exist.
 */
import type { ProjectImages } from '../../compose/file-input.ts';
import { ClusterError } from '../../errors.ts';
import { call } from '../data/api.ts';

/**
 * Returns the `desired/apply` parameter that tells the daemon how to look up each image. Throws CONFLICT if an image
 * must be built first.
 */
export async function checkImages({
  builds,
  looks,
}: Pick<ProjectImages, 'builds' | 'looks'>): Promise<object> {
  if (builds.length > 0) {
    const held = new Set((await call('image/ls')).map(({ reference }) => reference));
    const left = builds.filter(({ image }) => !held.has(image));
    const asked = left.filter(({ isFallback }) => isFallback).map(({ image }) => image);
    const { found } = asked.length === 0 ? { found: [] } : await findImages(asked);
    const known = new Set(found.map(({ image }) => image));
    const missing = left.filter(({ image }) => !known.has(image));
    if (missing.length > 0)
      throw new ClusterError('CONFLICT', {
        reason: `${missing.map(({ service }) => service).join(', ')} must be built, but the web UI cannot build images`,
        todo: 'run `trellis apply` in the project directory on one of the hosts',
      });
  }
  return looks.size === 0 ? {} : { looks: Object.fromEntries(looks) };
}

const findImages = (images: readonly string[]) => call('image/find', { images });

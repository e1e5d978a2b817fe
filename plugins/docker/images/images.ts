/** Wires together the docker plugin's image components: tags, local images, pulls and pushes. */
import { ImageNames } from './image-names.ts';
import { ImagePulls } from './image-pulls.ts';
import { ImagePushes } from './image-pushes.ts';
import { LocalImages, type ImageParts } from './local-images.ts';
import type { Registry } from './registry.ts';

export type Images = Readonly<ReturnType<typeof imagesOf>>;

export function imagesOf(parts: Omit<ImageParts, 'names'> & { readonly registry: Registry }) {
  const names = new ImageNames(parts);
  const local = new LocalImages({ ...parts, names });
  const shared = { ...parts, names, local };
  const pulls = new ImagePulls(shared);
  const pushes = new ImagePushes({ ...shared, pulls });
  return { names, local, pulls, pushes };
}

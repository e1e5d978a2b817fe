/** Wires together the docker plugin's image components: tags, local images, pulls and pushes. */
import type { PluginContext } from '../../api.ts';
import type { DockerConfig } from '../config.ts';
import type { Engine } from '../engine/engine.ts';
import { ImageNames } from './image-names.ts';
import { ImagePulls } from './image-pulls.ts';
import { ImagePushes } from './image-pushes.ts';
import { LocalImages } from './local-images.ts';
import type { Registry } from './registry.ts';

export interface Images {
  readonly names: ImageNames;
  readonly local: LocalImages;
  readonly pulls: ImagePulls;
  readonly pushes: ImagePushes;
}

export function imagesOf(parts: {
  engine: Engine;
  context: PluginContext;
  config: DockerConfig;
  registry: Registry;
  repository: string;
}): Images {
  const names = new ImageNames(parts);
  const local = new LocalImages({ ...parts, names });
  const shared = { ...parts, names, local };
  const pulls = new ImagePulls(shared);
  const pushes = new ImagePushes({ ...shared, pulls });
  return { names, local, pulls, pushes };
}

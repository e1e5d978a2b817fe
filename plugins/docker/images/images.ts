/** Wires together the docker plugin's image components: tags, local images, pulls and pushes. */
import { ImageNames } from './image-names.ts';
import { ImagePulls } from './image-pulls.ts';
import { ImagePushes } from './image-pushes.ts';
import { LocalImages, type ImageParts } from './local-images.ts';
import type { Registry } from './registry.ts';
import type { ImageInspectInfo } from 'dockerode';
import type { EngineParts } from '../engine/engine.ts';
import { lookUpInRegistry, registryAccess, platformIn } from './image-metadata.ts';
import { isHealthCheck } from '../../../crdt/containers/image-health.ts';
import { timeOf } from '../containers/container-state.ts';
import { compareWithClusterImage } from './cluster-images.ts';
import type { ContainerRuntime } from '../../container-runtime.ts';

export type Images = Readonly<ReturnType<typeof imagesOf>>;

export function imagesOf(parts: Omit<ImageParts, 'names'> & { readonly registry: Registry }) {
  const names = new ImageNames(parts);
  const local = new LocalImages({ ...parts, names });
  const shared = { ...parts, names, local };
  const pulls = new ImagePulls(shared);
  const pushes = new ImagePushes({ ...shared, pulls });
  return { names, local, pulls, pushes };
}

type Tagged = ImageInspectInfo & { readonly Metadata?: { readonly LastTagTime?: string } };

export function imageFunctions(parts: EngineParts & { readonly images: Images }) {
  const { names, local, pulls, pushes } = parts.images;
  return {
    pushImage: (reference, options) => pushes.push(reference, options),
    localImageId: async (name) => ((await names.isGiven(name)) ? null : await local.idOf(name)),
    atRegistry: (...given) => lookUpInRegistry(parts, ...given),
    registryAccess: (reference) => registryAccess(parts, reference),
    imagePlatform: (name) => local.inspect(name).then((image) => image && platformIn(image)),
    runningImages: () => local.running(),
    imagePorts: async (reference) => (await local.hints(reference))?.ports ?? [],
    imageHints: async (reference, pull) =>
      (await local.hints(reference)) ??
      (pull === undefined ? null : await local.hints(await pulls.byName(reference, pull))),
    imageHealth: (name) =>
      local.inspect(name).then((image) => image && isHealthCheck(image.Config.Healthcheck?.Test)),
    imageSinceMs: async ({ manifest }) => {
      const image = (await local.inspect(local.ownName(manifest))) as Tagged | null;
      return timeOf(image?.Metadata?.LastTagTime ?? '') || null;
    },
    compareImage: (name, held) => compareWithClusterImage({ ...parts, local }, name, held),
  } satisfies Partial<ContainerRuntime>;
}

/** An engine's images with their tags and contents, so that the cluster can store them. */
import { Readable } from 'node:stream';
import { pack } from 'tar-stream';
import { imageWithoutTag } from '../../../crdt/containers/image-name.ts';
import { decodeManifest } from '../../../plugins/docker/images/manifest.ts';
import { engineError } from './engine-error.ts';
import type { Machine } from './machine.ts';
import { findBuild, type Build } from './registry.ts';

export class ImageStore {
  readonly #machine: Machine;
  readonly #builds = new Map<string, Build>();
  /** The image ID of each tag or digest reference. */
  readonly #names = new Map<string, string>();

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  idOf(reference: string): string | undefined {
    return this.#builds.has(reference) ? reference : this.#names.get(reference);
  }

  pull(reference: string): void {
    const { kernel } = this.#machine;
    const build = findBuild(kernel, this.#storedId(reference) ?? reference);
    if (build === undefined) throw engineError(404, `manifest for ${reference} not found`);
    this.#builds.set(build.id, build);
    this.#names.set(reference, build.id);
  }

  tag(reference: string, name: string): void {
    this.#names.set(name, this.#get(reference).id);
  }

  /** Removes a name, and the image with its last one. */
  remove(reference: string): void {
    const { id } = this.#get(reference);
    const isLast = this.#namesOf(id).every((name) => name === reference);
    if (isLast && this.#isUsed(id)) throw engineError(409, `a container uses image ${reference}`);
    this.#names.delete(reference);
    if (isLast) this.#builds.delete(id);
  }

  /** Removes the images that no container uses, and returns their IDs. */
  prune(): readonly string[] {
    const unused = [...this.#builds.keys()].filter((id) => !this.#isUsed(id));
    for (const id of unused) {
      for (const name of this.#namesOf(id)) this.#names.delete(name);
      this.#builds.delete(id);
    }
    return unused;
  }

  list(): object[] {
    return [...this.#builds.keys()].map((id) => this.inspect(id));
  }

  inspect(reference: string): object {
    const { id, name, digest, created, layer, layerId } = this.#get(reference);
    return {
      Id: id,
      RepoTags: this.#namesOf(id).filter((one) => !one.includes('@')),
      RepoDigests: [`${imageWithoutTag(name)}@${digest}`],
      Created: created,
      Size: layer.length,
      Config: { User: '' },
      RootFS: { Layers: [layerId] },
      Os: 'linux',
      Architecture: 'amd64',
    };
  }

  /** Returns what `docker save` writes. */
  save(reference: string): Readable {
    const { config, layer } = this.#get(reference);
    const archive = pack();
    archive.entry({ name: 'manifest.json' }, JSON.stringify([{ Config: 'config.json' }]));
    archive.entry({ name: 'config.json' }, config);
    archive.entry({ name: 'layer.tar' }, layer);
    archive.finalize();
    return Readable.from(archive);
  }

  /** There is no HTTP server, so a pull from the daemon's registry reads the manifest that the daemon has fetched. */
  #storedId(reference: string): string | undefined {
    const hash = /\/[0-9a-f]{32}@sha256:(\w+)$/.exec(reference)?.[1];
    if (hash === undefined) return undefined;
    const path = `/var/lib/trellis/blobs/sha256/${hash.slice(0, 2)}/${hash}`;
    return `sha256:${decodeManifest(this.#machine.files.get(path).data)?.config.hash}`;
  }

  #get(reference: string): Build {
    const build = this.#builds.get(this.idOf(reference) ?? '');
    if (build === undefined) throw engineError(404, `No such image: ${reference}`);
    return build;
  }

  #namesOf(id: string): readonly string[] {
    return [...this.#names.keys()].filter((name) => this.#names.get(name) === id);
  }

  #isUsed(id: string): boolean {
    return this.#machine.engine.containers.values().some(({ imageId }) => imageId === id);
  }
}

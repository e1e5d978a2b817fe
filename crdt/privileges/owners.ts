/**
 * Reads the owners of domains, images, uploaded files and storage from a configuration. Removed objects stay in it, so
 * a resource keeps its owner while nothing uses it. See ADR 55.
 */
import { apiService } from '../addresses/api-site.ts';
import { compareText } from '../codec.ts';
import { imageWithoutTag } from '../containers/image-name.ts';
import type { LeafSource } from '../document/leaf-source.ts';
import { segmentsOf, type LeafValue } from '../document/leaves.ts';
import type { ObjectId } from '../ids.ts';
import { commandSource } from '../kinds/object.ts';
import { isPushedImage } from '../settings.ts';
import { referencesIn, repositoryOf } from './project-claims.ts';
import type { ResourceKind } from './references.ts';
import { manifestIn, parseImageKey } from '../stored-images.ts';

export type Identity = Readonly<Record<'kind' | 'name' | 'source' | 'service' | 'image', string>>;

export interface KnownObject extends Identity {
  readonly id: ObjectId;
  readonly isDeleted: boolean;
}

export interface Ownership {
  readonly kind: ResourceKind;
  readonly name: string;
  /** A project, or the name of a file. Null if the resource belongs to the environment. */
  readonly owner: string | null;
  /** False if only removed objects refer to the resource. */
  readonly isUsed: boolean;
}

/** The kind of object whose use of a resource makes its project the owner. */
const holders = {
  domain: 'site',
  storage: 'storage',
  'storage path': 'storage',
  'uploaded file': 'service',
} as const;

export function identityOf(read: (pointer: string) => LeafValue | undefined): Identity {
  const keys = ['kind', 'name', 'source', 'service', 'image'];
  return Object.fromEntries(keys.map((key) => [key, String(read(`/${key}`) ?? '')])) as Identity;
}

export function domainOf(site: string): string {
  return site.split('/')[0]!;
}

export class Owners {
  readonly objects: readonly KnownObject[];
  readonly #document: LeafSource;
  readonly #live: ReadonlyMap<string, readonly KnownObject[]>;
  /** Every project that has ever existed, longest name first. The images of a removed one remain. */
  readonly #projects: readonly string[];
  readonly #held = new Map<ResourceKind, readonly Ownership[]>();
  #privateImages: ReadonlySet<string> | undefined;

  /** `planned` names projects that may have no object yet. */
  constructor(document: LeafSource, planned: readonly string[] = []) {
    this.#document = document;
    this.objects = [...document.objectIds()].map((id) => ({
      ...identityOf((pointer) => document.leaf(id, pointer)),
      id,
      isDeleted: document.leaf(id, '/deleted') === true,
    }));
    const live = this.objects.filter(({ isDeleted }) => !isDeleted);
    this.#live = Map.groupBy(live, ({ kind, name }) => `${kind} ${name}`);
    const sources = new Set([...planned, ...this.objects.map(({ source }) => source)]);
    this.#projects = [...sources].toSorted((a, b) => b.length - a.length);
  }

  /** Returns the objects with a name that are not deleted. Concurrent edits can create several. */
  named(kind: string, name: string): readonly KnownObject[] {
    return this.#live.get(`${kind} ${name}`) ?? [];
  }

  /** Returns the project with whose name that of a service or built image begins. The longest one counts. */
  prefixOf(name: string): string | undefined {
    if (name.includes('/')) return undefined;
    return this.#projects.find((project) => name.startsWith(`${project}-`));
  }

  /** Whether a domain serves the web UI, whose logins any other site on it could read. */
  hasWebUi(domain: string): boolean {
    return this.objects.some(
      ({ kind, name, service, isDeleted }) =>
        kind === 'site' && !isDeleted && service === apiService && domainOf(name) === domain,
    );
  }

  /** Lists the resources of a kind, once for each object that uses or has used them. */
  of(kind: keyof typeof holders): readonly Ownership[] {
    const all =
      this.#held.get(kind) ??
      this.objects
        .filter((one) => one.kind === holders[kind])
        .flatMap((one) =>
          referencesIn(this.#document.leaves(one.id)).flatMap(([found, name]) =>
            found === kind ? { kind, name, owner: this.#ownerOf(one), isUsed: !one.isDeleted } : [],
          ),
        );
    this.#held.set(kind, all);
    return all;
  }

  /** Lists the stored images that are not public: those named after a project, and those that an operator has pushed. */
  images(): readonly Ownership[] {
    const used = new Set(this.objects.flatMap(({ isDeleted, image }) => (isDeleted ? [] : image)));
    return [...this.#document.leaves('settings')].flatMap(([pointer, value]) => {
      if (!pointer.startsWith('/images/') || manifestIn(value) === undefined) return [];
      const name = parseImageKey(segmentsOf(pointer)[1]!).reference;
      const owner = this.prefixOf(repositoryOf(name)) ?? null;
      if (owner === null && !isPushedImage(value)) return [];
      return { kind: 'image', name, owner, isUsed: used.has(name) } as const;
    });
  }

  isPrivateImage(image: string): boolean {
    this.#privateImages ??= new Set(this.images().map(({ name }) => withTag(name)));
    return this.#privateImages.has(withTag(image));
  }

  /** Lists each resource once per owner. */
  all(): readonly Ownership[] {
    const held = (['domain', 'storage', 'uploaded file'] as const).flatMap((kind) => this.of(kind));
    const keyOf = ({ kind, name, owner }: Ownership): string => `${kind} ${name} ${owner}`;
    return [...Map.groupBy([...held, ...this.images()], keyOf)]
      .toSorted(([a], [b]) => compareText(a, b))
      .map(([, same]) => same.find(({ isUsed }) => isUsed) ?? same[0]!);
  }

  #ownerOf({ kind, name, source, service }: Identity): string | null {
    if (source !== commandSource) return source;
    if (kind === 'storage') return name;
    if (kind !== 'site') return null;
    const owner = this.named('service', service)[0]?.source ?? this.prefixOf(service) ?? null;
    return owner === commandSource ? null : owner;
  }
}

function withTag(image: string): string {
  const [tagged = ''] = image.split('@');
  return repositoryOf(tagged) + (tagged.slice(imageWithoutTag(tagged).length) || ':latest');
}

/** Decides what belongs to a set of projects, and whether an edit stays within them. Every host checks this. */
import type { LeafSource } from '../document/leaf-source.ts';
import { type LeafPut, type LeafValue, withPuts, type LeafMap } from '../document/leaves.ts';
import { segmentsOf } from '../document/leaves.ts';
import type { ObjectId } from '../ids.ts';
import { commandSource } from '../kinds/object.ts';
import { draftOf } from './edits.ts';
import {
  claimsOf,
  grantKinds,
  grantPointer,
  isSecretOf,
  repositoryOf,
  type Claim,
} from './project-claims.ts';

type Identity = Readonly<Record<'kind' | 'name' | 'source' | 'service' | 'image', string>>;

function identityOf(read: (pointer: string) => LeafValue | undefined): Identity {
  const keys = ['kind', 'name', 'source', 'service', 'image'];
  return Object.fromEntries(keys.map((key) => [key, String(read(`/${key}`) ?? '')])) as Identity;
}

export class ProjectScope {
  readonly projects: readonly string[];
  readonly #document: LeafSource;
  /** The objects that are not deleted, by kind and name. Concurrent edits can create several. */
  readonly #named: ReadonlyMap<string, readonly Identity[]>;
  readonly #othersServices: readonly Identity[];
  /** Every project that has ever existed, longest name first. The images of a removed one remain. */
  readonly #allProjects: readonly string[];

  constructor(projects: readonly string[], document: LeafSource) {
    [this.projects, this.#document] = [projects, document];
    const all = [...document.objectIds()].map((id) => ({
      ...identityOf((pointer) => document.leaf(id, pointer)),
      isDeleted: document.leaf(id, '/deleted') === true,
    }));
    const live = all.filter(({ isDeleted }) => !isDeleted);
    this.#named = Map.groupBy(live, ({ kind, name }) => `${kind} ${name}`);
    this.#othersServices = live.filter((one) => one.kind === 'service' && !this.#projectOf(one));
    const sources = new Set([...projects, ...all.map(({ source }) => source)]);
    this.#allProjects = [...sources].toSorted((a, b) => b.length - a.length);
  }

  /** Whether an object belongs to the projects or, if it does not exist, has a name that they may use. */
  owns(kind: string, name: string): boolean {
    const known = this.#named.get(`${kind} ${name}`);
    if (known !== undefined) return known.every((one) => this.#projectOf(one) !== undefined);
    if (kind === 'service') return this.projects.includes(this.#prefixOf(name) ?? '');
    if (kind === 'secret') return this.projects.some((project) => isSecretOf(project, name));
    return kind === 'site' || (kind === 'storage' && this.projects.includes(name));
  }

  /** Whether the projects may supply the contents of an image. */
  ownsImage(image: string): boolean {
    const name = repositoryOf(image);
    return this.projects.some(
      (project) => this.#prefixOf(name) === project || this.#isGranted(project, ['image', name]),
    );
  }

  othersImages(): readonly string[] {
    return this.#othersServices.map(({ image }) => image);
  }

  /** Describes each thing outside the projects that an edit touches or starts to use, as 'use port 80'. */
  violations(puts: readonly LeafPut[]): readonly string[] {
    const found = [...Map.groupBy(puts, ({ object }) => object)].flatMap(([object, own]) => {
      if (object === 'settings') return own.flatMap((put) => this.#ofSetting(put));
      if (object !== 'names') return this.#ofObject(object, own);
      return own.flatMap(({ pointer }) => {
        const [kind = '', name = ''] = segmentsOf(pointer);
        return this.owns(kind, name) ? [] : `change ${kind} ${name}`;
      });
    });
    return [...new Set(found)];
  }

  /** Whether a past edit is about these projects, and about no other object. */
  covers(puts: readonly LeafPut[]): boolean {
    const ids = [...new Set(puts.map(({ object }) => object))].filter(
      (one) => one !== 'names' && one !== 'settings',
    );
    const isOwn = (id: LeafPut['object']): boolean =>
      this.#projectOf(identityOf((pointer) => this.#document.leaf(id, pointer))) !== undefined;
    if (ids.length > 0) return ids.every(isOwn);
    return puts.some(({ pointer }) => {
      const [group, name = ''] = segmentsOf(pointer);
      return group === 'images'
        ? this.ownsImage(name) || this.#usesImage(name)
        : group === 'deployments' && this.projects.includes(name);
    });
  }

  #usesImage(image: string): boolean {
    return [...this.#named.values()]
      .flat()
      .some((one) => one.image === image && this.#projectOf(one) !== undefined);
  }

  #prefixOf(name: string): string | undefined {
    if (name.includes('/')) return undefined;
    return this.#allProjects.find((project) => name.startsWith(`${project}-`));
  }

  #projectOf({ kind, name, source, service }: Identity): string | undefined {
    if (!['service', 'storage', 'secret', 'site'].includes(kind)) return undefined;
    return this.projects.find((project) => {
      if (source !== commandSource) return source === project;
      if (kind === 'site') return this.#named.get(`service ${service}`)?.[0]?.source === project;
      return kind === 'secret' ? isSecretOf(project, name) : kind === 'storage' && name === project;
    });
  }

  #isGranted(project: string, [kind, name]: Claim): boolean {
    const [domain = ''] = name.split('/');
    const names = kind === 'domain' ? [name, domain, domain.replace(/^[^.]+/, '*')] : [name];
    return names.some((one) => this.#document.leaf('settings', grantPointer(project, [kind, one])));
  }

  #ofObject(id: ObjectId, puts: readonly LeafPut[]): readonly string[] {
    const before = this.#document.leaves(id);
    const after = withPuts(before, puts);
    const was = identityOf((pointer) => before.get(pointer));
    const is = identityOf((pointer) => after.get(pointer));
    const project = this.#projectOf(is);
    if (before.size > 0 && this.#projectOf(was) === undefined)
      return [`change ${was.kind} ${was.name}`];
    if (project === undefined || !this.owns(is.kind, is.name))
      return [`change ${is.kind} ${is.name}`];
    // What another operator has given to the object stays allowed.
    const kept = new Set(this.#claims(project, before).map(String));
    return this.#claims(project, after)
      .filter((claim) => !kept.has(String(claim)) && !this.#isGranted(project, claim))
      .map((claim) => describeClaim(project, claim));
  }

  #claims(project: string, leaves: LeafMap): readonly Claim[] {
    const draft = draftOf(leaves);
    if (draft === null) return [];
    return claimsOf(draft, leaves, {
      project,
      isOwnName: (name) => this.#prefixOf(name) === project,
      isOwnService: (name) => this.owns('service', name),
      isOthersImage: (image) => (this.#prefixOf(repositoryOf(image)) ?? project) !== project,
    });
  }

  #ofSetting({ pointer }: LeafPut): readonly string[] {
    const [group = '', name = '', service = ''] = segmentsOf(pointer);
    if (group === 'exposed' && this.#document.leaf('settings', pointer) === null) return [];
    if (group === 'images' || group === 'exposed') {
      const isFree = this.ownsImage(name) || this.#prefixOf(repositoryOf(name)) === undefined;
      const isAllowed = isFree && !this.othersImages().includes(name);
      return isAllowed ? [] : [`replace image ${name}, which another project uses`];
    }
    const isOwn =
      (['numbers', 'addresses'].includes(group) && this.owns('service', name)) ||
      (group === 'changes' && name === 'variables' && this.owns('service', service)) ||
      (group === 'deployments' && this.projects.includes(name));
    return isOwn ? [] : [`change the setting ${pointer}`];
  }
}

export function describeClaim(project: string, [kind, name]: Claim): string {
  if (!grantKinds.some((one) => one === kind)) return `use ${kind} ${name}`;
  const word = name.includes('*') ? `'${name}'` : name;
  return `use ${kind} ${name} without \`trellis project grant ${project} --${kind} ${word}\``;
}

/** Decides what belongs to a set of projects, and whether an edit stays within them. Every host checks this. */
import { projectsDir } from '../compose/project-name.ts';
import type { LeafSource } from '../document/leaf-source.ts';
import { type LeafPut, withPuts, type LeafMap } from '../document/leaves.ts';
import { segmentsOf } from '../document/leaves.ts';
import { isAtOrBelow } from '../files/names.ts';
import type { ObjectId } from '../ids.ts';
import { commandSource } from '../kinds/object.ts';
import { domainOf, identityOf, Owners, type Identity, type Ownership } from './owners.ts';
import {
  grantKinds,
  grantPointer,
  isSecretOf,
  referencesIn,
  repositoryOf,
  type GrantKind,
} from './project-claims.ts';
import type { Reference } from './references.ts';
import { parseImageKey } from '../stored-images.ts';

interface ScopeOptions {
  /**
   * A host always checks the owners of resources for its own edits. Below `ownersLevel`, it does not for the edits that
   * it receives, because it must accept what the previous release accepts.
   */
  readonly checksOwners?: boolean;
  /** Lets the scopes of many projects share one reading of the document. */
  readonly owners?: Owners;
}

export class ProjectScope {
  readonly projects: readonly string[];
  readonly #document: LeafSource;
  readonly #owners: Owners;
  readonly #checksOwners: boolean;

  constructor(
    projects: readonly string[],
    document: LeafSource,
    { checksOwners = true, owners = new Owners(document, projects) }: ScopeOptions = {},
  ) {
    [this.projects, this.#document] = [projects, document];
    [this.#owners, this.#checksOwners] = [owners, checksOwners];
  }

  /** Whether an object belongs to the projects or, if it does not exist, has a name that they may use. */
  owns(kind: string, name: string): boolean {
    const known = this.#owners.named(kind, name);
    if (known.length > 0) return known.every((one) => this.#projectOf(one) !== undefined);
    if (kind === 'service') return this.projects.includes(this.#owners.prefixOf(name) ?? '');
    if (kind === 'secret') return this.projects.some((project) => isSecretOf(project, name));
    if (kind !== 'storage') return kind === 'site';
    // The files and backups of a removed storage remain.
    const earlier = this.#owners.of('storage').filter((one) => one.name === name);
    return this.projects.includes(name) && this.#isOursOrFree(earlier);
  }

  /** Whether the projects may supply the contents of an image. */
  ownsImage(image: string): boolean {
    const name = repositoryOf(image);
    return this.projects.some(
      (project) =>
        this.#owners.prefixOf(name) === project || this.#isGranted(project, 'image', name),
    );
  }

  othersImages(): readonly string[] {
    return this.#owners.objects.flatMap((one) =>
      one.kind === 'service' && !one.isDeleted && !this.#projectOf(one) ? one.image : [],
    );
  }

  /** Returns the hashes of the files that the projects' services mount, or mounted when they were removed. */
  uploadedFiles(): readonly string[] {
    return this.#owners.of('uploaded file').flatMap((one) => (this.#isOurs(one) ? one.name : []));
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

  /** Lists what the projects' objects use although their operators could not add it. */
  keptReferences(): readonly (Identity & { project: string; reference: Reference })[] {
    return this.#owners.objects.flatMap((one) => {
      const project = one.isDeleted ? undefined : this.#projectOf(one);
      if (project === undefined) return [];
      return referencesIn(this.#document.leaves(one.id))
        .filter((reference) => !this.mayUse(project, reference))
        .map((reference) => ({ ...one, project, reference }));
    });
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
      if (group !== 'images') return group === 'deployments' && this.projects.includes(name);
      const { reference, project } = parseImageKey(name);
      return project === undefined
        ? this.ownsImage(reference) || this.#usesImage(reference)
        : this.projects.includes(project);
    });
  }

  mayUse(project: string, [kind, name]: Reference): boolean {
    switch (kind) {
      case 'repository':
      case 'role':
        return true;
      case 'certificate':
      case 'configuration value':
      case 'file':
      case 'host path':
      case 'image ID':
      case 'storage driver':
        return false;
      case 'service':
        return this.owns('service', name);
      case 'service name':
        return this.#owners.prefixOf(name) === project;
      case 'job':
        return !this.#checksOwners || this.owns('service', name);
      case 'dependency':
        return this.mayUse(project, ['job', name]) || this.#isGranted(project, 'service', name);
      case 'secret name':
        return isSecretOf(project, name);
      case 'secret':
        return isSecretOf(project, name) || this.#isGranted(project, kind, name);
      case 'network':
        return name.startsWith(`${project}.`) || this.#isGranted(project, kind, name);
      case 'port':
        return this.#isGranted(project, kind, name);
      case 'storage':
        return name === project && (!this.#checksOwners || this.owns(kind, name));
      case 'storage path':
        return name === `${projectsDir}/${project}` && this.#mayUseDirectory(name);
      case 'uploaded file':
        return this.#isOursOrFree(this.#owners.of(kind).filter((one) => one.name === name));
      case 'domain':
        return this.#mayUseDomain(project, name);
      case 'image':
        return this.#mayRunImage(project, name);
    }
  }

  /** Returns the command that lets a project use a resource, or null if it cannot be granted. */
  grantCommand(project: string, [kind, given]: Reference): string | null {
    const flag = kind === 'dependency' ? 'service' : kind;
    if (kind === 'service' || !grantKinds.some((one) => one === flag)) return null;
    if (kind === 'domain' && this.#domainObstacle(domainOf(given)) !== null) return null;
    const name = kind === 'image' ? repositoryOf(given) : given;
    return `trellis project grant ${project} --${flag} ${name.includes('*') ? `'${name}'` : name}`;
  }

  describe(project: string, reference: Reference): string {
    const [action, command] = [`use ${keyOf(reference)}`, this.grantCommand(project, reference)];
    if (command !== null) return `${action} without \`${command}\``;
    return reference[0] === 'domain'
      ? `${action}, because ${this.#domainObstacle(domainOf(reference[1]))}`
      : action;
  }

  #isOurs({ owner }: Ownership): boolean {
    return owner !== null && this.projects.includes(owner);
  }

  #isOursOrFree(records: readonly Ownership[]): boolean {
    return !this.#checksOwners || records.length === 0 || records.some((one) => this.#isOurs(one));
  }

  #mayUseDirectory(path: string): boolean {
    const records = this.#owners.of('storage path');
    return this.#isOursOrFree(records.filter(({ name }) => isAtOrBelow(name, path)));
  }

  /** A site on a domain shares cookies and scripts with the domain's other sites, whatever its path. */
  #mayUseDomain(project: string, site: string): boolean {
    const domain = domainOf(site);
    const wildcard = wildcardOf(domain);
    const isGranted = (name: string): boolean => this.#isGranted(project, 'domain', name);
    if (!this.#checksOwners) return [site, domain, wildcard].some(isGranted);
    if (this.#domainObstacle(domain) !== null) return false;
    if (isGranted(site) || isGranted(domain)) return true;
    const records = this.#owners.of('domain');
    const isTaken = (one: Ownership): boolean =>
      !this.#isOurs(one) &&
      (domainOf(one.name) === domain || (one.isUsed && one.name === wildcard));
    return isGranted(wildcard) && !records.some(isTaken);
  }

  /** Returns why no grant can give a domain to the projects, or null. */
  #domainObstacle(domain: string): string | null {
    if (this.#owners.hasWebUi(domain)) return 'the web UI has that domain';
    const records = this.#owners.of('domain');
    // A wildcard site gets every request that no other site matches.
    const isMatched = (name: string): boolean =>
      records.some((one) => one.isUsed && one.name === name);
    const caught = records.find(
      (one) =>
        !this.#isOurs(one) &&
        wildcardOf(domainOf(one.name)) === domain &&
        !isMatched(domainOf(one.name)),
    );
    return caught === undefined
      ? null
      : `it would get requests for ${domainOf(caught.name)}, which has another owner`;
  }

  /** Whether a registry's image is public cannot be read from the configuration, so the host that signs checks that. */
  #mayRunImage(project: string, image: string): boolean {
    const name = repositoryOf(image);
    if (this.#isGranted(project, 'image', name)) return true;
    const owner = this.#owners.prefixOf(name);
    if (owner !== undefined) return owner === project;
    return !this.#checksOwners || !this.#owners.isPrivateImage(image);
  }

  #usesImage(image: string): boolean {
    return this.#owners.objects.some(
      (one) => !one.isDeleted && one.image === image && this.#projectOf(one) !== undefined,
    );
  }

  #projectOf({ kind, name, source, service }: Identity): string | undefined {
    if (!['service', 'storage', 'secret', 'site'].includes(kind)) return undefined;
    return this.projects.find((project) => {
      if (source !== commandSource) return source === project;
      if (kind === 'site') return this.#owners.named('service', service)[0]?.source === project;
      return kind === 'secret' ? isSecretOf(project, name) : kind === 'storage' && name === project;
    });
  }

  #isGranted(project: string, kind: GrantKind, name: string): boolean {
    return Boolean(this.#document.leaf('settings', grantPointer(project, kind, name)));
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
    const kept = new Set(activeReferences(before).map(keyOf));
    return activeReferences(after)
      .filter((reference) => !kept.has(keyOf(reference)) && !this.mayUse(project, reference))
      .map((reference) => this.describe(project, reference));
  }

  #ofSetting({ pointer }: LeafPut): readonly string[] {
    const [group = '', name = '', service = ''] = segmentsOf(pointer);
    const { reference, project } = parseImageKey(name);
    if (project !== undefined && ['images', 'exposed', 'pushed'].includes(group))
      return this.projects.includes(project) ? [] : [`replace image ${reference} of ${project}`];
    if (group === 'exposed' && this.#document.leaf('settings', pointer) === null) return [];
    if (group === 'images' || group === 'exposed') {
      const isPublic =
        this.#owners.prefixOf(repositoryOf(name)) === undefined &&
        (!this.#checksOwners || this.#usesImage(name) || !this.#owners.isPrivateImage(name));
      const isAllowed = (this.ownsImage(name) || isPublic) && !this.othersImages().includes(name);
      return isAllowed ? [] : [`replace image ${name}, which another project uses`];
    }
    const isOwn =
      (['numbers', 'addresses'].includes(group) && this.owns('service', name)) ||
      (group === 'changes' && name === 'variables' && this.owns('service', service)) ||
      (group === 'deployments' && this.projects.includes(name));
    return isOwn ? [] : [`change the setting ${pointer}`];
  }
}

function wildcardOf(domain: string): string {
  return domain.replace(/^[^.]+/, '*');
}

function activeReferences(leaves: LeafMap): readonly Reference[] {
  return leaves.get('/deleted') === true ? [] : referencesIn(leaves);
}

/** An image counts with all of its tags. */
function keyOf([kind, name]: Reference): string {
  return `${kind} ${kind === 'image' ? repositoryOf(name) : name}`;
}

/** The checks from which the rules for limited operators are built. Each throws FORBIDDEN. */
import { carriedBlobs } from '../../crdt/containers/carried-blobs.ts';
import { isContainer } from '../../crdt/containers/host-services.ts';
import {
  listedIn,
  objectKinds,
  objectsOf,
  specsIn,
  type ObjectLists,
} from '../../crdt/kinds/kinds.ts';
import { listed } from '../../crdt/listed.ts';
import type { Service } from '../../crdt/objects.ts';
import { repositoryOf } from '../../crdt/privileges/project-claims.ts';
import { ProjectScope } from '../../crdt/privileges/project-scope.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { ApplyValues } from '../../daemon/operations/operation-hooks.ts';
import type { DesiredFile } from '../../crdt/file/desired-file.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { isApprovalOn } from '../../daemon/operations/planning/approval.ts';
import { usableBlobs } from '../../daemon/operations/desired/uploads.ts';
import { forbidden } from '../../daemon/operations/environments/access.ts';
import { instancesOf } from '../../daemon/health/state/host-rows.ts';
import { serviceNamed } from '../../daemon/operations/services/named-service.ts';
import { instancesOfForks } from '../forks/service.ts';
import { findProject } from '../../daemon/operations/projects/find-project.ts';
import { boundariesLevel, levelOf } from '../../crdt/levels.ts';

const planWaitMs = 5_000;

export class Limits {
  readonly scope: ProjectScope;
  readonly node: NodeApi;
  readonly #context: OperationContext;

  constructor(context: OperationContext) {
    [this.#context, this.scope, this.node] = [context, context.scope!, nodeOf(context)];
  }

  get operator(): string | undefined {
    return this.#context.caller.session?.operator;
  }

  require(isAllowed: boolean, action: string, todo?: string): void {
    if (!isAllowed) throw forbidden(this.#context, action, todo);
  }

  object(kind: string, name: string | undefined): void {
    this.require(
      name !== undefined,
      `run this command without naming a ${kind}`,
      `name a ${kind} of ${listed(this.scope.projects)}`,
    );
    const hint =
      kind === 'secret' ? `, whose name does not start with "${this.scope.projects[0]}."` : '';
    this.require(this.scope.owns(kind, name!), `access ${kind} ${name}${hint}`);
  }

  project(name: string | undefined): void {
    const { projects } = this.scope;
    const hint = `, but only ${listed(projects)}`;
    this.require(
      projects.includes(name ?? ''),
      `access ${name === undefined ? 'all projects' : `project ${name}`}${hint}`,
    );
    // Commands also find a desired-state file by its base name.
    const objects = objectKinds.flatMap((kind) => [
      ...objectsOf(this.node.envView(), kind).values(),
    ]);
    this.require(
      !objects.some(({ source }) => source.endsWith(`/${name}`)),
      `access the file ${name}`,
    );
  }

  /** Checks the service, instance or project that a command selects. At least one is needed. */
  selection(given: Partial<Record<'service' | 'project' | 'instance', string | undefined>>): void {
    const { service, project, instance } = given;
    if (project !== undefined) this.project(project);
    const typed = service === undefined ? undefined : serviceNamed(this.node, service);
    const running = this.node.hosts().flatMap((host) => instancesOf(this.node, host).instances);
    const names = [
      ...(project === undefined
        ? [typed ?? instance]
        : findProject(this.node, project).services.map(({ name }) => name)),
      ...[typed ?? []].flat(),
      ...running.flatMap((one) => ([typed, instance].includes(one.instance) ? one.service : [])),
    ];
    const forked = this.node.hosts().flatMap((host) => instancesOfForks(this.node, host));
    for (const name of names) {
      // The name of a fork's service does not show whose data it has.
      const copies = forked.filter((one) => one.service === name || one.instance === name);
      for (const copy of copies) this.project(copy.project);
      if (copies.length === 0) this.object('service', name);
    }
  }

  /** `isShared` is false if only the project's own version of the image is written. */
  image(name: string, isShared = true): void {
    this.require(
      this.scope.ownsImage(name),
      this.scope.describe(this.scope.projects[0]!, ['image', name]),
    );
    this.require(
      !isShared || !this.scope.othersImages().includes(name),
      `replace image ${name}, which another project uses`,
    );
  }

  uploads(hashes: readonly string[]): void {
    if (hashes.length === 0) return;
    const mayUse = usableBlobs(this.#context);
    for (const hash of hashes)
      this.require(mayUse(hash), `use the file ${hash} without uploading it to this host`);
  }

  /** A plan covers the whole environment, so it would deploy what others have saved with `--no-plan`. */
  async noOtherChanges(): Promise<void> {
    const { node, scope } = this;
    const others = (lists: Partial<ObjectLists> = {}): readonly unknown[] =>
      objectKinds.flatMap((kind) =>
        kind === 'role'
          ? []
          : listedIn(lists, kind).filter(
              ({ name, source }) => !scope.projects.includes(source) && !scope.owns(kind, name),
            ),
      );
    const isPlanned = (): boolean =>
      isApprovalOn(node) ||
      isSameValue(others(node.planInputs()), others(node.committedPlan()?.inputs));
    if (await this.#context.timers.poll({ everyMs: 200, timeoutMs: planWaitMs }, isPlanned)) return;
    throw new ClusterError('CONFLICT', {
      reason:
        'changes to other projects are saved but not deployed, and this command would deploy them',
      todo: 'ask an operator to review them with `trellis plan`',
      isTemporary: true,
    });
  }
}

/** Checks what an edit does not show: the objects that a preview would reveal, and where a file's images and uploads come from. */
export async function checkFile(
  context: OperationContext,
  file: DesiredFile,
  { looks = {}, uploaded = {}, dryRun }: ApplyValues,
): Promise<null> {
  if (context.scope === undefined) return null;
  const limits = new Limits(context);
  const { scope, node } = limits;
  for (const kind of objectKinds)
    for (const { name } of specsIn(file, kind)) limits.object(kind, name);
  const built = Object.keys(looks).filter((image) =>
    ['built', 'later'].includes(String(looks[image])),
  );
  const isShared = levelOf(node.envView().needs) < boundariesLevel;
  for (const image of [...built, ...Object.keys(uploaded)]) limits.image(image, isShared);
  // A rollback takes its file from the project's own history.
  if (context.editing?.call === 'project/rollback') return null;
  if (!dryRun) limits.uploads(file.services.flatMap((service) => carriedBlobs(service)));
  const own = [...node.envView().services.values()].filter(({ name }) =>
    scope.owns('service', name),
  );
  for (const image of imagesOf(file.services)) {
    if (scope.ownsImage(image) || (await mayRun(context, image, imagesOf(own)))) continue;
    const action = scope.describe(scope.projects[0]!, ['image', image]);
    limits.require(false, `${action}, because no registry offers ${image} to everyone`);
  }
  return null;
}

function imagesOf(services: readonly Pick<Service, 'image' | 'imageVersion'>[]): readonly string[] {
  const all = services
    .filter((service) => isContainer(service))
    .flatMap(({ image, imageVersion = image }) => [image, imageVersion]);
  return [...new Set(all)];
}

/**
 * Hosts would take an image from the cluster, from their engine, or with root's login to its registry. So it must be
 * public, or another tag of a private image that an operator has given to the project.
 */
async function mayRun(
  { runtime }: OperationContext,
  image: string,
  running: readonly string[],
): Promise<boolean> {
  const isPublic = async (name: string): Promise<boolean> =>
    (await runtime?.atRegistry(name, undefined, true)) != null;
  if (running.includes(image) || (await isPublic(image))) return true;
  const given = running.find((one) => repositoryOf(one) === repositoryOf(image));
  return given !== undefined && !(await isPublic(given));
}

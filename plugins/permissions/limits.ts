/** The checks from which the rules for limited operators are built. Each throws FORBIDDEN. */
import { registrySecretNames } from '../../crdt/containers/registries.ts';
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
import { describeClaim, ProjectScope } from '../../crdt/privileges/project-scope.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { ClusterError } from '../../daemon/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { ApplyValues } from '../../daemon/operations/operation-hooks.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';
import { isApprovalOn } from '../../daemon/sdk/edits.ts';
import { forbidden } from '../../daemon/sdk/operations.ts';
import { instancesOf, serviceNamed, servicesOfProject } from '../../daemon/sdk/services.ts';
import type { DesiredFile } from '../../crdt/file/desired-file.ts';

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

  require(isAllowed: boolean, action: string): void {
    if (!isAllowed) throw forbidden(this.#context, action);
  }

  object(kind: string, name: string | undefined): void {
    this.require(name !== undefined, `run this command without naming a ${kind}`);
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
        : servicesOfProject(this.node, project).map(({ name }) => name)),
      ...[typed ?? []].flat(),
      ...running.flatMap((one) => ([typed, instance].includes(one.instance) ? one.service : [])),
    ];
    for (const name of names) this.object('service', name);
  }

  image(name: string): void {
    this.require(
      this.scope.ownsImage(name),
      describeClaim(this.scope.projects[0]!, ['image', repositoryOf(name)]),
    );
    this.require(
      !this.scope.othersImages().includes(name),
      `replace image ${name}, which another project uses`,
    );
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

/** Checks what an edit does not show: the objects that a preview would reveal, and where a file's images come from. */
export async function checkFile(
  context: OperationContext,
  file: DesiredFile,
  { looks = {}, uploaded = {} }: ApplyValues,
): Promise<null> {
  if (context.scope === undefined) return null;
  const limits = new Limits(context);
  const { scope, node } = limits;
  for (const kind of objectKinds)
    for (const { name } of specsIn(file, kind)) limits.object(kind, name);
  const built = Object.keys(looks).filter((image) =>
    ['built', 'later'].includes(String(looks[image])),
  );
  for (const image of [...built, ...Object.keys(uploaded)]) limits.image(image);
  const imagesOf = (all: readonly Pick<Service, 'image' | 'imageVersion'>[]): string[] =>
    all.flatMap(({ image, imageVersion = image }) => [image, imageVersion]);
  const { services, secrets } = node.envView();
  const kept = imagesOf(
    [...services.values()].filter(({ name }) => scope.owns('service', name)),
  ).map(repositoryOf);
  const others = scope.othersImages().map(repositoryOf);
  for (const image of new Set(imagesOf(file.services))) {
    const name = repositoryOf(image);
    const mayBePrivate =
      others.includes(name) || registrySecretNames(image).some((one) => secrets.has(one));
    if (!mayBePrivate || kept.includes(name) || scope.ownsImage(image)) continue;
    if (!(await context.runtime?.atRegistry(image, undefined, true))) limits.image(image);
  }
  return null;
}

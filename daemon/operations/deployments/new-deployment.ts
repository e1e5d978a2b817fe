/** Decides which projects an edit deploys, and builds their records. */
import type { Deployment } from '../../../crdt/deployment-records.ts';
import type { Edit } from '../../../crdt/document/leaves.ts';
import { objectInFile } from '../../../crdt/kinds/object.ts';
import { withMore } from '../../../crdt/listed.ts';
import type { Service } from '../../../crdt/objects.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { isComposeProject, hasServices } from '../../../crdt/projects/project.ts';
import type { NodeApi } from '../../node-api.ts';
import { usersIn } from '../desired/file-edits.ts';
import { nodeOf, sessionOf, type OperationContext } from '../operation.ts';
import { inputsAfter, viewAfter } from '../planning/plan-after.ts';
import { freshWarnings, warningsNow } from '../planning/planning.ts';
import { newDeploymentId, type Build } from './builds.ts';
import { automaticSnapshots, deploymentsOf, isAutomation } from './deployments.ts';
import { projectScope } from '../planning/project-scope.ts';
import { propose } from '../../health/plans/proposal.ts';
import { ProjectHistory } from '../history/project-history.ts';
import { compareDefinitions } from '../history/compare-definitions.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

const [linesMax, lineCharsMax, servicesMax] = [10, 600, 200];

const [diffLinesMax, diffCharsMax] = [20, 120];

const triggers: Readonly<Record<string, Deployment['trigger']>> = {
  'desired/apply': 'apply',
  'image/update': 'image-update',
  'cluster/promote': 'promotion',
  'project/rollback': 'rollback',
  'service/rollback': 'rollback',
  'history/undo': 'rollback',
  'operator/revert': 'rollback',
  'change/revert': 'rollback',
};

export function triggerOf(context: OperationContext): Deployment['trigger'] {
  const { call = '', commit } = context.editing ?? {};
  return commit !== undefined && isAutomation(context) ? 'git' : (triggers[call] ?? 'edit');
}

/** Returns the changed services of each project that the edit deploys. Scaling, stopping and restarting deploy nothing. */
export function deployedBy(node: NodeApi, edit: Edit): ReadonlyMap<string, readonly string[]> {
  const [before, after] = [node.envView(), viewAfter(node, edit.puts)];
  const secrets = [...after.secrets.values()].filter(
    ({ name, version }) => before.secrets.get(name)?.version !== version,
  );
  const users = usersIn(node, { secrets });
  const removed = [...before.services.values()].filter(({ name }) => !after.services.has(name));
  const changed = [...after.services.values()].filter((service) => {
    const old = before.services.get(service.name);
    if (old === undefined || users.includes(service.name)) return true;
    if (imageOf(old, before.images)?.imageId !== imageOf(service, after.images)?.imageId)
      return true;
    return old !== service && !isSameValue(definitionOf(old), definitionOf(service));
  });
  const groups = Map.groupBy([...changed, ...removed], ({ source }) => source);
  if (edit.source !== undefined && edit.puts.length > 0 && !groups.has(edit.source))
    groups.set(edit.source, []);
  return new Map(
    [...groups]
      .filter(([project]) => isComposeProject(after, project) && hasServices(after, project))
      .map(([project, own]) => [project, own.map(({ name }) => name)]),
  );
}

function definitionOf(service: Service): unknown {
  return { ...objectInFile('service', service), count: null, version: service.imageVersion };
}

export function shortened(lines: readonly string[]): readonly string[] {
  return withMore([...new Set(lines)], linesMax).map((line) => line.slice(0, lineCharsMax));
}

/** Returns the plan's rows for some services, and its new warnings. */
export function planOf(
  node: NodeApi,
  { puts }: Edit,
  services: readonly string[],
): Pick<Deployment, 'plan' | 'warnings'> {
  if (services.length === 0) return { plan: [], warnings: [] };
  const whatIf = { view: viewAfter(node, puts), scope: projectScope(node, puts) };
  const { answer } = propose(node, inputsAfter(node, puts), whatIf);
  const rows = (answer.services ?? []).filter(({ name }) => services.includes(name));
  const powers = (answer.powers ?? []).filter((one) => services.includes(one.split(' ')[0]!));
  return {
    plan: rows.map(({ name, what, how }) => `${name}: ${what}; ${how}`),
    warnings: [...powers, ...freshWarnings(answer.warnings, warningsNow(node), [])],
  };
}

/** Returns the start of the difference that an edit would make to a project. */
export async function diffOf(
  node: NodeApi,
  project: string,
  { puts }: Edit,
): Promise<Deployment['diff']> {
  if (!hasServices(node.envView(), project)) return [];
  const history = new ProjectHistory(node, project);
  const all = await compareDefinitions(history.current, history.stateAfter(puts), true);
  return all.slice(0, linesMax).map((one) => ({
    ...one,
    lines: withMore(one.lines, diffLinesMax).map((line) => line.slice(0, diffCharsMax)),
  }));
}

/** A service's rollback returns to the commit of the deployment before the last. */
function previousCommit(context: OperationContext, project: string): string | null {
  if (context.editing?.call !== 'service/rollback') return null;
  const earlier = deploymentsOf(nodeOf(context), project)
    .filter(({ isApplied }) => isApplied)
    .slice(1);
  return (
    earlier.find(({ commit, result }) => commit !== null && result?.state === 'deployed')?.commit ??
    null
  );
}

export function newDeployment(
  context: OperationContext,
  project: string,
  build: Build | undefined,
  fields: Pick<Deployment, 'message'> & Partial<Deployment>,
): Deployment {
  const node = nodeOf(context);
  const [last] = deploymentsOf(node, project);
  const trigger = fields.trigger ?? triggerOf(context);
  const atMs = Math.round(context.clock.wallMs());
  const isResumed = last?.result?.state === 'confirmed' && last.trigger === trigger;
  return {
    project,
    id: build?.id ?? newDeploymentId(),
    number: (last?.number ?? 0) + Number(!isResumed),
    atMs,
    preparedMs: Math.max(0, atMs - (build?.atMs ?? atMs)),
    host: node.self.host,
    operator: sessionOf(context, 'deploying').operator,
    trigger,
    commit: build?.commit ?? context.editing?.commit ?? previousCommit(context, project),
    author: build?.author ?? null,
    request: build?.request ?? '',
    isApplied: false,
    isAutomatic: isAutomation(context),
    isFirst: !hasServices(node.envView(), project),
    restoresData: false,
    ticket: '',
    diff: [],
    snapshot: null,
    earlierSnapshot: automaticSnapshots(node, project).at(-1) ?? '',
    result: null,
    ...fields,
    message: (build?.message || fields.message).slice(0, 200),
    services: fields.services?.slice(0, servicesMax) ?? [],
    plan: shortened(fields.plan ?? []),
    warnings: shortened(fields.warnings ?? []),
    dataChanges: shortened(fields.dataChanges ?? []),
  };
}

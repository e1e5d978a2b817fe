/**
 * Limits the description of a plan to the project that a command is about. A plan covers the whole environment, so it also
 * has the changes that other commands have saved. What the command itself does to other projects is always described.
 */
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { Named } from '../../../crdt/kinds/field.ts';
import { listedIn, objectKinds, tableOf } from '../../../crdt/kinds/kinds.ts';
import { listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { PlanInputs, Planned } from '../../../crdt/plan.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { nameSchema } from '../../../crdt/records.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { shortSource } from '../../../crdt/file/edit-message.ts';
import { makePlan, type PlanScope } from '../../health/plans/proposal.ts';
import type { NodeApi } from '../../node-api.ts';
import { diffPlans } from '../../plan/explain/plan-diff.ts';
import { viewAfter } from './plan-after.ts';

const namedMax = 5;

/**
 * Returns the scope of a command that is about `named` and the projects that `puts` change, or undefined if none of them is
 * a Compose project. Call it before writing the change.
 */
export function projectScope(
  node: NodeApi,
  puts: readonly LeafPut[],
  named: readonly string[] = [],
): PlanScope | undefined {
  const views = [node.envView(), viewAfter(node, puts)] as const;
  const written = new Set<string>(puts.map(({ object }) => object));
  const projects = new Set([...named, ...views.flatMap((view) => ownersOf(view, written))]);
  // `down` names a project that it has already removed, to wait for its containers.
  const isRemoved = (name: string): boolean =>
    nameSchema.safeParse(name).success &&
    views.every((view) => projectOf(view, name).services.length === 0);
  const isCompose = (name: string): boolean =>
    views.some((view) => projectOf(view, name).storage !== null) || isRemoved(name);
  if (!projects.values().some(isCompose)) return undefined;
  // The secret PROJECT.NAME is the project's, whichever command has stored it.
  const isOthers = ({ id, name, source }: Named): boolean =>
    !written.has(id) &&
    !projects.has(source) &&
    !projects.has(/^[^.]+(?=\.)/.exec(name)?.[0] ?? source);
  let affected: ReadonlySet<string> | undefined;
  return {
    othersAmong: (names, before, after) => {
      const [was, is] = [servicesAndStorage(before), servicesAndStorage(after)];
      const own = new Set([...was, ...is].flatMap((one) => (isOthers(one) ? [] : one.name)));
      const others = new Set(names).difference(own);
      if (others.size === 0) return { hidden: others, warnings: [] };
      const hidden = others.difference((affected ??= changedBy(node, views)));
      return { hidden, warnings: savedChangeWarnings(hidden, was, is) };
    },
    withOthers: (before, after) => {
      const lists = objectKinds.flatMap((kind) => {
        const own = listedIn(before ?? {}, kind).filter((one) => !isOthers(one));
        const all = [...own, ...listedIn(after, kind).filter(isOthers)];
        const { section } = tableOf(kind);
        return all.length > 0 || section in (before ?? after) ? [[section, all] as const] : [];
      });
      return { ...(before ?? after), ...Object.fromEntries(lists) };
    },
  };
}

function servicesAndStorage(inputs: PlanInputs | null): readonly Named[] {
  return [...(inputs?.services ?? []), ...(inputs?.storage ?? [])];
}

/** Names the other projects whose saved changes the plan activates. */
function savedChangeWarnings(
  hidden: ReadonlySet<string>,
  before: readonly Named[],
  after: readonly Named[],
): readonly string[] {
  const all = [...before, ...after].filter(({ name }) => hidden.has(name));
  const projects = [...Map.groupBy(all, ({ id }) => id).values()].flatMap(([one, other]) =>
    other !== undefined && isSameValue(one, other) ? [] : shortSource(one!.source),
  );
  if (projects.length === 0) return [];
  const names = listed([...new Set(projects)].toSorted(), namedMax);
  return [`the plan also activates changes that another command has saved, to ${names}`];
}

function ownersOf(view: EnvView, ids: ReadonlySet<string>): readonly string[] {
  const sites = [...view.sites.values()].filter(({ id }) => ids.has(id));
  return [
    ...[...view.services.values(), ...view.storage.values()].filter(({ id }) => ids.has(id)),
    ...sites.flatMap(({ service }) => view.services.get(service) ?? []),
  ].map(({ source }) => source);
}

/** Lists the services and storage for which the plans of two configurations differ. */
function changedBy(node: NodeApi, views: readonly [EnvView, EnvView]): ReadonlySet<string> {
  const planned = (view: EnvView): Planned => {
    const inputs = node.planInputs({ view, without: null });
    return { inputs, plan: makePlan(inputs) };
  };
  return new Set(diffPlans(planned(views[0]), planned(views[1])).map(({ service }) => service));
}

/**
 * How an instance is described while its service changes: as it runs, until its turn comes. What does not run begins with the new
 * description if that serves elsewhere, and else with the former one. Pure.
 */
import { updateDefaults } from '../../crdt/kinds/update.ts';
import type { DesiredInstance } from '../../plugins/api.ts';
import type { Description } from './goals.ts';
import type { Changing } from './render-input.ts';

export function renderChanging(
  changing: Changing,
  render: (description: Description) => DesiredInstance,
): DesiredInstance {
  const { goal, mayBegin, isProven } = changing;
  const wanted = render(goal.wanted);
  const other = goal.other === null ? null : { description: goal.other, as: render(goal.other) };
  const isOther = other !== null && isAsBefore(changing, { wanted, other: other.as });
  const [description, described] = isOther ? [other.description, other.as] : [goal.wanted, wanted];
  const { update = {} } = goal.wanted.service;
  const {
    watchMs = updateDefaults.watchMs,
    healthTimeoutMs = updateDefaults.healthTimeoutMs,
    drainMs = updateDefaults.drainMs,
  } = update;
  return {
    ...described,
    revision: description.revision,
    ...(description.isFormer ? { isFormer: true } : {}),
    replacement: {
      mayBegin,
      ...(other === null || isProven || description.isFormer ? {} : { isUnproven: true }),
      isNewFirst: changing.isNewFirst(description.service),
      healthTimeoutMs,
      watchMs: isProven ? 0 : watchMs,
      drainMs,
      ...(goal.change === null ? {} : { change: goal.change.number }),
      ...(isOther && !changing.hasRefused ? { nextImage: imageIn(wanted) } : {}),
      ...(isOther || isProven ? {} : beforeOf(changing, render)),
    },
  };
}

function imageIn({
  image,
  clusterImage,
  settings,
}: DesiredInstance): Pick<DesiredInstance, 'image' | 'clusterImage' | 'settings'> {
  const { platform, imageVersion } = settings ?? {};
  const chosen = {
    ...(platform === undefined ? {} : { platform }),
    ...(imageVersion === undefined ? {} : { imageVersion }),
  };
  return { image, clusterImage, ...(Object.keys(chosen).length === 0 ? {} : { settings: chosen }) };
}

function isAsBefore(
  { goal, runs, isBusy, hasRefused, isProven }: Changing,
  { wanted, other }: { readonly wanted: DesiredInstance; readonly other: DesiredInstance },
): boolean {
  if (hasRefused) return !goal.wanted.isFormer;
  if (isBusy) return false;
  if (runs?.isActive === true) return runs.spec !== wanted.spec && runs.spec === other.spec;
  // On the way back, the other version is the one that does not serve.
  return !isProven && !goal.wanted.isFormer;
}

/** Rendered as the command of a container is. A way back needs none. */
function beforeOf(
  { goal: { wanted, change }, lease }: Changing,
  render: (description: Description) => DesiredInstance,
): Pick<NonNullable<DesiredInstance['replacement']>, 'before'> {
  const { update: { before } = {}, isExclusive, follows } = wanted.service;
  // The old instance still writes to its files then.
  if (isExclusive === true || follows !== undefined) return {};
  if (before === undefined || change === null || change.isDone === true || wanted.isFormer)
    return {};
  const { command } = render({ ...wanted, service: { ...wanted.service, command: before } });
  return { before: { command, lease, number: change.number } };
}

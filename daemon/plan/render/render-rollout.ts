/**
 * Chooses the old or new spec for an instance during a rollout. A running instance keeps its spec until the rollout
 * coordinator permits its replacement. An instance that is not running starts with the new spec if that is ready
 * elsewhere or has other writable mounts, and otherwise with the previous one. All functions in this module are pure.
 */
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { isOtherImage } from '../explain/version-diff.ts';
import { hasWritableData } from '../rollout/migrations.ts';
import type { Goal, VersionedSpec } from '../rollout/rollout-goals.ts';
import type { InstanceRollout } from './render-input.ts';

type Image = Pick<DesiredInstance, 'image' | 'clusterImage' | 'settings'>;

export function renderDuringRollout(
  changing: InstanceRollout,
  render: (description: VersionedSpec) => DesiredInstance,
): DesiredInstance {
  const { goal, mayBegin, isProven } = changing;
  const wanted = render(goal.wanted);
  const other = goal.other === null ? null : { description: goal.other, as: render(goal.other) };
  const isOther = other !== null && keepsOtherSpec(changing, { wanted, other: other.as });
  const [description, described] = isOther ? [other.description, other.as] : [goal.wanted, wanted];
  const { update = {} } = goal.wanted.service;
  const { watchMs = updateDefaults.watchMs, drainMs = updateDefaults.drainMs } = update;
  return {
    ...described,
    revision: description.revision,
    ...(description.isFormer ? { isFormer: true } : {}),
    replacement: {
      mayBegin,
      ...(other === null || isProven || description.isFormer ? {} : { isUnproven: true }),
      isNewFirst: changing.isNewFirst(description.service),
      ...(update.healthTimeoutMs !== undefined && { healthTimeoutMs: update.healthTimeoutMs }),
      watchMs: isProven ? 0 : watchMs,
      drainMs,
      ...(update.verify !== undefined && !description.isFormer && { verify: update.verify }),
      ...(goal.change === null ? {} : { change: goal.change.number }),
      ...(isOther && !changing.hasRefused ? { nextImage: imageIn(wanted) } : {}),
      ...(isOther || isProven ? {} : beforeOf(changing, render)),
    },
  };
}

function imageIn({ image, clusterImage, settings }: DesiredInstance): Image {
  const { platform, imageVersion } = settings ?? {};
  const chosen = {
    ...(platform === undefined ? {} : { platform }),
    ...(imageVersion === undefined ? {} : { imageVersion }),
  };
  return { image, clusterImage, ...(Object.keys(chosen).length === 0 ? {} : { settings: chosen }) };
}

function keepsOtherSpec(
  { goal, runs, isBusy, hasRefused, isProven, firstStart }: InstanceRollout,
  { wanted, other }: { readonly wanted: DesiredInstance; readonly other: DesiredInstance },
): boolean {
  const isRunningOther = runs?.isActive === true && runs.spec === other.spec;
  if (!isRunningOther && mustNotRestartOld(goal)) return false;
  if (hasRefused) return !goal.wanted.isFormer;
  if (isBusy || firstStart === 'blocked') return false;
  if (firstStart === 'pending' && runs?.spec === wanted.spec) return false;
  if (runs?.isActive === true) return isRunningOther && runs.spec !== wanted.spec;
  // A stopped instance starts with the old version until the new one has proved to work. During a rollback it always
  // gets the rollback target, because the other version is the one that failed. Nor does it return to data that the new
  // version may have left already, because the rollout would then hide what it writes there.
  return !isProven && !goal.wanted.isFormer && writableData(wanted) === writableData(other);
}

function writableData({ mounts = [] }: DesiredInstance): string {
  const writable = mounts.filter(({ isReadOnly }) => !isReadOnly);
  return JSON.stringify(writable.map(({ source, target }) => [source, target]));
}

/** Whether the user ruled out a rollback, and the new image may have migrated the service's data. */
function mustNotRestartOld({ wanted, other }: Goal): boolean {
  const { service, isFormer } = wanted;
  if (isFormer || other === null || service.update?.onFailure !== 'halt') return false;
  return hasWritableData(service) && isOtherImage(other, wanted);
}

/** Renders the rollout's `before` command in the same way as a container command. Rollbacks do not run it. */
function beforeOf(
  { goal: { wanted, change }, lease }: InstanceRollout,
  render: (description: VersionedSpec) => DesiredInstance,
): Pick<NonNullable<DesiredInstance['replacement']>, 'before'> {
  const { update: { before } = {}, isExclusive, follows } = wanted.service;
  // Do not run `update.before` for exclusive services or services with storage, because the old instance would still be
  // writing to its files.
  if (isExclusive === true || follows !== undefined) return {};
  if (before === undefined || change === null || change.isDone === true || wanted.isFormer)
    return {};
  const { command } = render({ ...wanted, service: { ...wanted.service, command: before } });
  return { before: { command, lease, number: change.number } };
}

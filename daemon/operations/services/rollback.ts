/**
 * `trellis service rollback [SERVICE]`: restores the configuration that a service had before its last rollout. The
 * active plan stores that configuration, so the user does not need to name a version. The instance count, placement and
 * update settings stay as they are.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { rolledBackPointer } from '../../../crdt/file/apply-file.ts';
import type { SpecOf } from '../../../crdt/kinds/kinds.ts';
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import { listed } from '../../../crdt/listed.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { ServiceChange } from '../../../crdt/plan.ts';
import type { NodeApi } from '../../node-api.ts';
import { rollbackTargetOf } from '../../plan/rollout/rollout-records.ts';
import { withContainerSettingsOf } from '../../plan/rollout/revisions.ts';
import { previousVersionName } from '../../plan/explain/version-diff.ts';
import { handle } from '../handle.ts';
import { putOf } from '../images/image.ts';
import { nodeOf, type Operation } from '../operation.ts';
import { findService } from './named-service.ts';
import { dataWarningOf } from '../../health/services/rollout-progress.ts';
import { warningMark } from '../../answers/wire.ts';
import { changeServices } from './service-change.ts';
import { asPlanned, restorePreviousPuts } from '../desired/file-edits.ts';
import { serviceCommands } from '../../commands/core/services.ts';
import { refuse } from '../../base/errors.ts';
import { imageOf, imagePointer } from '../../../crdt/stored-images.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';
import { withKeptVersions } from '../images/image-records.ts';

export const rollbackOperations: readonly Operation[] = [
  handle(serviceCommands['service rollback'], async (context, given) => {
    const node = nodeOf(context, given);
    const named = given.service === undefined ? null : findService(node, given.service);
    const targets =
      named === null
        ? lastChanged(node)
        : [findRollbackTarget(node, named) ?? refuseRollback(named)];
    const services = targets.map(({ service }) => service);
    const only = targets.length === 1 ? targets[0] : undefined;
    const to = only ? ` to ${previousVersionName(only.former, only.service)}` : '';
    const message = `roll back ${listed(services.map(({ name }) => name))}${to}`;
    const also = [
      ...withKeptVersions(
        node,
        targets.flatMap(({ images }) => images),
      ),
      ...targets.flatMap(({ former }) => restorePreviousPuts(node, former)),
    ];
    const previousVersions = new Map(targets.map(({ service, former }) => [service.id, former]));
    const warnings = targets.flatMap(({ dataWarning }) => dataWarning ?? []);
    // Also show the warnings now, in case the wait fails.
    if (given.wait && !given.dryRun)
      for (const words of warnings) context.progress(`${warningMark}${words}`);
    const answer = await changeServices(context, given, { services, message, also }, (service) =>
      differences(service, previousVersions.get(service.id) ?? service),
    );
    return { ...answer, warnings: [...(answer.warnings ?? []), ...warnings] };
  }),
];

/** The earlier version that one service would be rolled back to. */
interface RollbackTarget {
  readonly service: Service;
  /** The number of the rollout that is reverted. */
  readonly number: number;
  readonly former: Service;
  /** The field writes that make the image name refer to the previous image again. */
  readonly images: readonly LeafPut[];
  readonly dataWarning: string | null;
}

/** Returns the version that a service would be rolled back to, or null if it has no previous version. */
function findRollbackTarget(node: NodeApi, service: Service): RollbackTarget | null {
  const change = changesOf(node).find((one) => one.service === service.id);
  const view = node.envView();
  const held = imageOf(service, view.images);
  const way = rollbackTargetOf(change, asPlanned(node, service), held === undefined ? [] : [held]);
  if (way === null) return null;
  const { number, formerImage } = way;
  const former = withContainerSettingsOf(way.former, service);
  const images: LeafPut[] = [];
  if (formerImage !== null && imageOf(former, view.images)?.manifest !== formerImage.manifest) {
    const tag = imageTagOf(view, former);
    images.push(putOf(node, { ...formerImage, project: tag.project }));
    if (formerImage.ports !== undefined)
      images.push({
        object: 'settings',
        pointer: imagePointer(tag, 'exposed'),
        value: formerImage.ports,
      });
  }
  return { service, number, former, images, dataWarning: dataWarningOf(node, service, way) };
}

function refuseRollback({ name }: Service): never {
  refuse(
    `${name} has no previous version to roll back to`,
    `list its changes with \`trellis history service ${name}\`, and revert one with \`trellis history undo\``,
  );
}

function changesOf(node: NodeApi): readonly ServiceChange[] {
  return node.committedPlan()?.inputs.changes ?? [];
}

/** Returns the previous version of each service in the most recent rollout. Throws CONFLICT if there is none. */
function lastChanged(node: NodeApi): readonly RollbackTarget[] {
  const services = new Map([...node.envView().services.values()].map((one) => [one.id, one]));
  const targets = changesOf(node).flatMap(({ service: id }) => {
    const service = services.get(id);
    return (service === undefined ? null : findRollbackTarget(node, service)) ?? [];
  });
  const newest = Math.max(...targets.map(({ number }) => number));
  if (targets.length > 0)
    return targets
      .filter(({ number }) => number === newest)
      .toSorted((a, b) => compareText(a.service.name, b.service.name));
  refuse(
    'no service has a previous version to roll back to',
    'list past changes with `trellis history`',
  );
}

/**
 * Returns the field writes that turn the service spec `now` into `wanted`. One more write records which fields were
 * rolled back, for use by the next `apply`.
 */
function differences(now: Service, wanted: Service): readonly Omit<LeafPut, 'object'>[] {
  const leavesOf = (service: Service) =>
    objectToLeaves('service', service as unknown as SpecOf<'service'>);
  const [before, after] = [leavesOf(now), leavesOf(wanted)];
  const puts = [...new Set([...before.keys(), ...after.keys()])].flatMap((pointer) => {
    const value = after.get(pointer) ?? null;
    return JSON.stringify(before.get(pointer) ?? null) === JSON.stringify(value)
      ? []
      : [{ pointer, value }];
  });
  return [...puts, { pointer: rolledBackPointer, value: puts.map(({ pointer }) => pointer) }];
}

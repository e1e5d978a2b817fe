/**
 * Determines which data an update may have migrated, and names the snapshot from before it. A rollback starts the old
 * image on that data. All functions in this module are pure.
 */
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { inSameProject, isComposeService } from '../../../crdt/projects/ownership.ts';
import { projectOf, ownerOf } from '../../../crdt/projects/project.ts';
import { isOtherImage } from '../explain/version-diff.ts';
import { isWritten, writesToStorage } from './replacement.ts';
import { rolloutOf, type RollbackTarget } from './rollout-records.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

interface Migration {
  /** What may have changed the data, such as 'the new image'. */
  readonly by: string;
  /** The services that have the data. Empty if it is outside the cluster. */
  readonly owners: readonly Service[];
}

export function hasWritableData(service: Service): boolean {
  const { follows, mounts, hostPaths = {}, networkVolumes } = service;
  if (networkVolumes !== undefined || Object.values(hostPaths).some(isWritten)) return true;
  // Every Compose service has `imageVolumes`, even if its image declares none.
  if (isComposeService(service)) return writesToStorage({ mounts: mounts ?? {} });
  return follows !== undefined && writesToStorage(service);
}

/** Returns the service and its direct dependencies, if they have data. */
function dataOwners(service: Service, { services, files = [] }: PlanInputs): readonly Service[] {
  const needed = dependenciesOf(service);
  return [service, ...services.filter(({ name }) => needed.includes(name))].filter(
    (one) =>
      hasWritableData(one) ||
      files.some(({ storage, path }) => storage === one.id && path !== undefined),
  );
}

/** Returns what the update from `previous` to the service's current version may migrate, or null if nothing. */
export function migrationOf(
  service: Service,
  previous: RollbackTarget,
  inputs: PlanInputs,
): Migration | null {
  const isNew = (one: Service, { former, formerImage }: RollbackTarget): boolean =>
    isOtherImage(
      { service: former, image: formerImage },
      { service: one, image: imageOf(one, inputs.images) ?? null },
    );
  const hasNewImage = isNew(service, previous);
  const job = inputs.services.find((one) => {
    const isAwaited = service.waitFor?.[one.name] === 'done';
    if (!isAwaited && (one.run !== 'once' || !inSameProject(one, service))) return false;
    const change = rolloutOf(one, inputs);
    // A job without a record was added at an unknown time, perhaps by this update.
    if (change === undefined) return hasNewImage;
    return change.number === previous.number && isNew(one, change);
  });
  const owners = dataOwners(service, inputs);
  if (job !== undefined)
    return { by: `the job ${job.name}`, owners: [...dataOwners(job, inputs), ...owners] };
  if (!hasNewImage) return null;
  if (service.update?.before !== undefined) return { by: 'its `before` command', owners };
  return owners.length === 0 ? null : { by: 'the new image', owners };
}

/** Returns the services whose update may migrate a storage's data: those of its project, and those that use it. */
export function servicesAffecting(storage: string, inputs: PlanInputs): readonly Service[] {
  const users = new Set(
    inputs.services.flatMap(({ name, follows }) => (follows === storage ? name : [])),
  );
  const own = new Set(projectOf(inputs, storage).services.map(({ name }) => name));
  const usesIt = (one: Service): boolean =>
    [one.name, ...dependenciesOf(one)].some((name) => users.has(name));
  return inputs.services.filter((one) => own.has(one.name) || usesIt(one));
}

function dependenciesOf({ dependsOn, waitFor = {} }: Service): readonly string[] {
  return [...dependsOn.map(({ service }) => service), ...Object.keys(waitFor)];
}

export function updateLabel(rollout: number): string {
  return `update-${rollout}`;
}

/** Warns that the data may have been migrated, and says how to restore it. Null if there is no such data. */
export function migrationWarning(
  service: Service,
  previous: RollbackTarget,
  inputs: PlanInputs,
  facts: readonly StorageFact[],
): string | null {
  const migration = migrationOf(service, previous, inputs);
  if (migration === null) return null;
  const used = new Set(migration.owners.flatMap(({ follows }) => follows ?? []));
  // A job may reach its project's database without depending on it.
  const storages = (inputs.storage ?? []).filter(({ name }) =>
    used.size > 0 ? used.has(name) : name === ownerOf(inputs, service).name,
  );
  const remedies = storages.map(({ id, name }) => {
    const [first] = facts
      .flatMap((fact) => fact.storage.find((row) => row.id === id)?.updateSnapshots ?? [])
      .flatMap((one) => (one.label === updateLabel(previous.number) ? one.id : []))
      .toSorted();
    return first === undefined
      ? `storage ${name} has no snapshot from before the update, so check the data or restore a backup`
      : `after reverting all services and jobs of the update, restore the before-update snapshot with \`trellis storage rollback ${name} --to ${first}\`, which undoes all later writes`;
  });
  const remedy =
    remedies.join('; ') || 'there is no snapshot of it, so check the data or restore a backup';
  return `${migration.by} may have migrated the data that ${service.name} uses; ${remedy}`;
}

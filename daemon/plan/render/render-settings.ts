/**
 * Converts a service's container settings into the form that host plugins receive. All functions in this module are
 * pure.
 */
import { settingsOf } from '../../../crdt/containers/container-settings.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { parseStoragePart } from '../../../crdt/containers/mount-text.ts';
import { joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { DesiredInstance, DesiredMount, DesiredJobRun } from '../../../plugins/api.ts';

/**
 * Returns the mounts for a service's storage: each subdirectory listed in `mounts` at its target path, or otherwise the
 * whole storage at the same path as on the host.
 */
export function mountsOf(
  service: Service,
  storage: Storage | undefined,
): Pick<DesiredInstance, 'mounts' | 'imageVolumes'> {
  if (storage === undefined) return {};
  const { name, mounts, imageVolumes } = service;
  const { path } = storage;
  const files = keptFiles(service, path);
  if (mounts === undefined && imageVolumes !== true)
    return { mounts: [{ source: path, target: path, isReadOnly: false }, ...files] };
  const parts = Object.entries(mounts ?? {}).flatMap(([target, text]): DesiredMount[] => {
    const part = parseStoragePart(text);
    if (part === null) return [];
    const source = part.part === '' ? path : `${path}/${part.part}`;
    return [
      { source, target, isReadOnly: part.isReadOnly, part: { storage: path, begin: part.begin } },
    ];
  });
  return {
    mounts: [...parts, ...files].toSorted((a, b) => (a.target < b.target ? -1 : 1)),
    ...(imageVolumes === true
      ? { imageVolumes: { storage: path, directory: `${path}/image/${name}` } }
      : {}),
  };
}

/**
 * Returns the mounts for uploaded files that containers may write to. Each is copied into the service's storage and
 * mounted from there.
 */
function keptFiles({ carries = {}, keeps = {} }: Service, storage: string): DesiredMount[] {
  return Object.entries(keeps).flatMap(([target, text]): DesiredMount[] => {
    const [part, blob] = [parseStoragePart(text), carries[target]];
    if (part === null || blob === undefined) return [];
    const source = `${storage}/${part.part}`;
    const { isReadOnly } = part;
    return [{ source, target, isReadOnly, part: { storage, begin: { blob }, isBrought: true } }];
  });
}

/** Adds implicit dependencies, so that a service starts after any service whose network or PID namespace it shares. */
export function sharedOrder(service: Service): DesiredInstance['dependsOn'] {
  const known = new Set(service.dependsOn.map((dependency) => dependency.service));
  return joinedServices(service)
    .filter((name) => !known.has(name))
    .map((name) => ({ service: name, onChange: 'none' }));
}

/** Whether the service gets a cluster-wide name and ports. If not, only its own project can reach it. */
export function isRoutable({
  networkMode,
  internal,
}: Pick<Service, 'networkMode' | 'internal'>): boolean {
  return networkMode !== 'none' && internal !== true;
}

/** Whether two services run on the same host wherever they are placed, because they follow the same storage. */
export function sharesHost(one: Service, other: Service): boolean {
  return one.follows !== undefined && one.follows === other.follows;
}

/** Returns the settings that control how a container is started and restarted. Changing them does not recreate it. */
export function startPolicyOf(
  service: Service,
): Pick<DesiredInstance, 'whenEnded' | 'healthStartIntervalMs'> {
  const { restart, run, healthStartIntervalMs } = service;
  return {
    ...(healthStartIntervalMs !== undefined && { healthStartIntervalMs }),
    ...(run !== undefined ? { whenEnded: 'never' } : {}),
    ...(restart !== undefined && isJob(service) ? { whenEnded: restart } : {}),
  };
}

/** Whether the service is a job, meaning that its process may exit and a successful exit counts as complete. */
export function isJob({ restart, run }: Pick<Service, 'restart' | 'run'>): boolean {
  return run !== undefined || (restart !== undefined && restart !== 'always');
}

/**
 * Returns the container engine's restart policy. Services under a lease get none, because only the lease holder may
 * start them.
 */
export function engineRestart(service: Service, isExclusive: boolean): DesiredInstance['restart'] {
  if (isExclusive || service.restart === 'never') return 'no';
  return isJob(service) ? 'on-failure' : 'unless-stopped';
}

/**
 * Returns a job's run settings. A run in progress keeps its spec, and changes to the service take effect on the next
 * run.
 */
export function jobTurnOf(
  { id, run }: Service,
  turns: ReadonlyMap<ObjectId, DesiredJobRun> | undefined,
): Pick<DesiredInstance, 'run' | 'replacement'> {
  if (run === undefined) return {};
  const turn = turns?.get(id) ?? { number: 0, mayStart: false };
  if (!turn.mayStart) return { run: turn };
  const none = { healthTimeoutMs: 0, watchMs: 0, drainMs: 0 };
  return { run: turn, replacement: { mayBegin: false, isNewFirst: false, ...none } };
}

/**
 * Returns the container settings of a service as `{ settings }`. The property is omitted if there are none, so that the
 * spec hashes of such containers stay the same as in older releases.
 */
export function containerOf(service: Service): Pick<DesiredInstance, 'settings'> {
  const {
    mounts: _mounted,
    imageVolumes: _kept,
    keeps: _written,
    waitFor: _order,
    restartWith: _dependencies,
    restart: _end,
    ...settings
  } = settingsOf(service);
  return Object.keys(settings).length === 0 ? {} : { settings };
}

/**
 * Returns the mounts as they count toward a container's spec hash, without their initial contents. Those are only used
 * once, so changing them later must not recreate the container.
 */
export function hashedMounts({ mounts }: Pick<DesiredInstance, 'mounts'>): object {
  if (mounts === undefined) return {};
  return {
    mounts: mounts.map(({ part, ...mount }) =>
      part === undefined ? mount : { ...mount, part: part.storage },
    ),
  };
}

/**
 * Remembers the file system of each host path that a container mounts, and reports when the path is no longer on it. A
 * disk or share that is not mounted leaves an empty directory, on which a service would initialize its data again.
 */
import { access, constants, readFile, stat } from 'node:fs/promises';
import { z } from 'zod';
import { isHostSpecific } from '../../../crdt/compose/host-paths.ts';
import { plainPath } from '../../../crdt/compose/paths.ts';
import { projectsDir } from '../../../crdt/compose/project-name.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import type { Parsed } from '../../../crdt/shapes.ts';
import type { DesiredInstance, DesiredView, ItemFailure, PluginContext } from '../../api.ts';
import { Disks } from '../../shared/disks.ts';
import { hostError } from '../../shared/host-error.ts';
import { conflict } from '../../shared/network-rules.ts';
import { oneAtATime } from '../../../daemon/base/one-at-a-time.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import { isCode, orNull } from '../../../daemon/base/system-calls.ts';
import { hostMounts, type HostMount } from './host-resources.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

const recordShape = z.object({
  disk: z.object({ point: z.string(), id: z.string() }),
  /** A path of the kind `other` is missing, or is a socket or the like, which comes and goes with its program. */
  kind: z.enum(['directory', 'file', 'other']),
  isReadOnly: z.boolean(),
});
type PathRecord = Parsed<typeof recordShape>;

const pathsState = defineState({
  name: 'host-paths.json',
  shape: z.object({ paths: z.record(z.string(), recordShape) }),
  empty: { paths: {} },
  ifDamaged: { report: 'the disk of a bind mount may be missing unnoticed; check with `findmnt`' },
});

const scanEveryMs = 5_000;
const responseMsMax = 20_000;

export class HostPaths {
  readonly #context: PluginContext;
  readonly #file: StateFile<typeof pathsState.empty>;
  readonly #records: Map<string, PathRecord>;
  /** A mount of each path, which is writable if any is. */
  #mounts: ReadonlyMap<string, HostMount> = new Map();
  /** The result of each path's last check: a phrase that follows the path, or null. */
  readonly #problems = new Map<string, string | null>();
  /** Each call to a dead file server blocks one of the daemon's few threads, so neighboring paths share a queue. */
  readonly #queues = new Map<string, ReturnType<typeof oneAtATime>>();
  readonly #checks = new Map<string, Promise<string | null>>();
  /** The paths whose next check takes them as they are. */
  readonly #accepted = new Set<string>();
  #hostName = '';
  #isScanning = false;

  constructor(context: PluginContext) {
    this.#context = context;
    this.#file = new StateFile(pathsState, context);
    this.#records = new Map(Object.entries(this.#file.now.paths));
  }

  /** Watches the paths of the view. Returns the view with restart policies that leave the start at boot to the daemon. */
  follow(view: DesiredView): DesiredView {
    const managed = [projectsDir, ...(view.storage ?? []).map(({ path }) => path)];
    const mounts = view.instances
      .flatMap(({ settings }) => hostMounts(settings))
      .filter(({ source }) => isHostSpecific(source))
      .filter(({ source }) => !managed.some((path) => isAtOrBelow(source, path)))
      .toSorted((a, b) => Number(b.isReadOnly) - Number(a.isReadOnly));
    this.#mounts = new Map(mounts.map((mount) => [mount.source, mount]));
    this.#hostName = view.hostName;
    for (const path of this.#problems.keys())
      if (!this.#mounts.has(path)) this.#problems.delete(path);
    if (mounts.length === 0) return view;
    if (!this.#isScanning) this.#context.timers.loop(scanEveryMs, () => this.#scan());
    this.#isScanning = true;
    if (mounts.some(({ source }) => !this.#problems.has(source))) void this.#scan();
    const isOnOwnDisk = (path: string): boolean =>
      (this.#records.get(path)?.disk.point ?? '/') !== '/';
    const instances = view.instances.map((one) =>
      one.restart === 'unless-stopped' && this.#pathsOf(one).some(isOnOwnDisk)
        ? { ...one, restart: 'on-failure' as const }
        : one,
    );
    return { ...view, instances };
  }

  /** Returns why the instance must not start, as of the last scan. */
  problemOf(instance: DesiredInstance): string | null {
    const path = this.#pathsOf(instance).find((one) => this.#problems.get(one));
    return path === undefined ? null : `${path} ${this.#problems.get(path)}`;
  }

  /** Like `problemOf`, but checks the paths now. */
  async check(instance: DesiredInstance): Promise<string | null> {
    await this.#scan(this.#pathsOf(instance));
    return this.problemOf(instance);
  }

  get todo(): string {
    return `mount or restore it, and Trellis continues automatically; if the change is intended, run \`trellis host accept-paths ${this.#hostName}\``;
  }

  failures(): readonly ItemFailure[] {
    return [...this.#problems].flatMap(([path, problem]) =>
      problem === null ? [] : conflict(path, `${path} ${problem}`, this.todo),
    );
  }

  /** Takes the changed paths as they are now, and returns their problems. Rejects if a path cannot be checked. */
  async accept(isDryRun: boolean): Promise<readonly string[]> {
    await this.#scan();
    const changed = this.failures();
    if (!isDryRun) {
      for (const { item } of changed) this.#accepted.add(item);
      await this.#scan().finally(() => this.#accepted.clear());
      const [left] = this.failures();
      if (left !== undefined) throw hostError(String(left.details?.['reason']), 'repair it first');
    }
    return changed.map(({ details }) => String(details?.['reason']));
  }

  async forget(): Promise<void> {
    await this.#file.remove();
  }

  #pathsOf({ settings }: DesiredInstance): readonly string[] {
    return hostMounts(settings).flatMap(({ source }) => (this.#mounts.has(source) ? source : []));
  }

  async #scan(paths: readonly string[] = [...this.#mounts.keys()]): Promise<void> {
    const { timers } = this.#context;
    const update = async (path: string): Promise<void> => {
      const problem = await timers.within(
        responseMsMax,
        this.#queue(path),
        () => 'does not respond',
      );
      const isChanged = problem !== (this.#problems.get(path) ?? null);
      if (this.#mounts.has(path)) this.#problems.set(path, problem);
      if (isChanged) this.#context.requestReconcile(`host path ${path} has changed`);
    };
    await Promise.all(paths.map(update));
  }

  #queue(path: string): Promise<string | null> {
    const group = path.split('/', 3).join('/');
    const queue = this.#queues.get(group) ?? oneAtATime();
    const check =
      this.#checks.get(path) ??
      queue(() => this.#inspect(path))
        // A daemon that is not root may never have been able to see the path.
        .catch((error: unknown) =>
          this.#records.has(path) ? `is not accessible: ${reasonOf(error)}` : null,
        )
        .finally(() => this.#checks.delete(path));
    this.#queues.set(group, queue);
    this.#checks.set(path, check);
    return check;
  }

  async #inspect(path: string): Promise<string | null> {
    // Only a lookup inside a directory starts its automount.
    await orNull(stat(`${path}/.`), ['ENOENT', 'ENOTDIR']);
    const [found, disks] = [await orNull(stat(path)), await Disks.look()];
    const { path: real, disk } = await disks.find(path);
    const kind = found?.isDirectory() ? 'directory' : found?.isFile() ? 'file' : 'other';
    const isReadOnly = await access(real, constants.W_OK).then(
      () => false,
      (error: unknown) => isCode(error, 'EROFS'),
    );
    const [before, now] = [this.#records.get(path), { disk, kind, isReadOnly } as const];
    if (!this.#accepted.has(path)) {
      const problem =
        before === undefined
          ? await missingMount(real, disk.point)
          : (disks.differenceFrom(before.disk, disk) ??
            changeOf(before, now, this.#mounts.get(path)));
      // A path that has never been here is reported when its container is created.
      if (problem !== null || found === null) return problem;
    }
    this.#records.set(path, now);
    // A full disk must not keep a service from starting. The next scan saves again.
    await this.#file
      .replace({ paths: Object.fromEntries(this.#records) })
      .catch((error: unknown) => {
        this.#context.log.debug('docker.host-paths-not-saved', { reason: reasonOf(error) });
      });
    return null;
  }
}

function changeOf(before: PathRecord, now: PathRecord, mount?: HostMount): string | null {
  if (now.isReadOnly && !before.isReadOnly && mount?.isReadOnly === false)
    return 'is on a file system that has become read-only';
  if (before.kind === now.kind || before.kind === 'other') return null;
  if (now.kind !== 'other') return `was a ${before.kind}, but is now a ${now.kind}`;
  return mount?.isCreated === true ? null : 'no longer exists';
}

/** Describes a file system that /etc/fstab puts between a path and the mount point that the path is on now. */
async function missingMount(path: string, mounted: string): Promise<string | null> {
  const lines = (await orNull(readFile('/etc/fstab', 'utf8')))?.split('\n') ?? [];
  const point = lines
    .map((line) => /^\s*[^#\s]\S*\s+(\/\S*)/.exec(line)?.[1]?.replaceAll(String.raw`\040`, ' '))
    .map((one) => plainPath(one ?? '/'))
    .find((one) => isAtOrBelow(path, one) && one.length > mounted.length);
  return point === undefined ? null : `is not mounted, although /etc/fstab lists ${point}`;
}

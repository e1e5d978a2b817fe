/** Keeps one volume attached and mounted on this host for as long as the host holds its lease. */
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, realpath, rm, rmdir } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { runSlow } from '../shared/run-slow.ts';
import { Attachment, type AttachmentParts } from './attachment.ts';
import type { RaidArray } from './host/raid-array.ts';
import type { VolumeReport } from './records.ts';
import { escapesThroughLink } from '../../crdt/privileges/host-paths.ts';
import { resolveLinks } from '../shared/resolve-links.ts';
import { z } from 'zod';
import { defineState, StateFile } from '../../daemon/system/state.ts';
import type { Timers } from '../timers.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

export interface VolumeUse extends Omit<AttachmentParts, 'array' | 'history'> {
  readonly name: string;
  readonly owner: string;
  readonly epoch: number;
  readonly array: RaidArray;
  /** The mount point, or null for the volume that this host has booted from. */
  readonly path: string | null;
  /** A file in the run directory, for the state that a restarted daemon needs. */
  readonly file: string;
  readonly timers: Timers;
  allowedPaths(): readonly string[] | undefined;
  whileStopped(work: () => Promise<void>): Promise<void>;
}

const savedShape = z.object({
  owner: z.string(),
  epoch: z.int(),
  generation: z.int(),
  attached: z.string().array(),
});

/** Without this file, the volume is attached again with the history that its pool hosts have. */
export const volumeState = defineState({
  name: 'VOLUME',
  shape: savedShape,
  empty: { owner: '', epoch: 0, generation: 0, attached: [] },
  ifDamaged: 'recompute',
});

const stepMs = 1_000;

export class VolumeUser {
  readonly use: VolumeUse;
  /** Resolves when the volume is mounted. Rejects if it is stopped before that. */
  ready: Promise<void>;
  readonly #saved: StateFile<typeof volumeState.empty>;
  readonly #stopping = new AbortController();
  readonly #running: Promise<unknown>;
  #attachment: Attachment;
  #isMounted = false;
  #problem = '';
  #fileSystemBytes = 0;

  /** `previous` resolves when an earlier use of the volume on this host has ended. */
  constructor(use: VolumeUse, previous: Promise<unknown>) {
    const { owner, epoch, file } = use;
    // The history of an earlier use does not count.
    const shape = savedShape.refine((saved) => saved.owner === owner && saved.epoch === epoch);
    const own = { name: basename(file), shape, empty: { ...volumeState.empty, owner, epoch } };
    this.use = use;
    this.#saved = new StateFile({ ...volumeState, ...own }, { stateDir: dirname(file) });
    this.#attachment = new Attachment({ ...use, history: this.#saved });
    this.ready = previous.then(() => this.#attach());
    // Without a lease, no confirmation has to stay fresh.
    const reporting = this.#repeat(use.confirmMs > 0 ? stepMs : 5 * stepMs, () =>
      this.#attachment.report(),
    );
    const repairing = this.#repeat(stepMs, () => this.#repair());
    this.#running = Promise.allSettled([this.ready, reporting, repairing]);
  }

  report(): VolumeReport {
    const { members = [], percent = 0 } = this.#attachment.status ?? {};
    const inState = (wanted: string): string[] =>
      members.flatMap(({ id, state }) => (state === wanted ? id : []));
    return {
      name: this.use.name,
      epoch: this.use.epoch,
      sizeBytes: this.#fileSystemBytes,
      complete: inState('complete'),
      rebuilding: inState('rebuilding'),
      percent: inState('rebuilding').length > 0 ? percent : 0,
      isMounted: this.#isMounted && this.#attachment.status !== undefined,
      problem: this.#problem,
    };
  }

  /** Ends the work, and leaves the volume as it is. */
  async stop(): Promise<void> {
    this.#stopping.abort(new Error('this host no longer uses the volume'));
    await this.#running;
  }

  async flush(): Promise<void> {
    if (this.#isMounted) await runSlow('sync', '-f', this.use.path ?? '/.data');
  }

  async #attach(): Promise<void> {
    const { array, path, file } = this.use;
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    for (let isClosed = false; !this.#isMounted;) {
      this.#stopping.signal.throwIfAborted();
      try {
        if (this.#saved.now.generation === 0) {
          if (!isClosed) await close(array, file);
          isClosed = true;
          await this.#attachment.start();
        }
        if (path !== null) await mount(array, path, this.use.allowedPaths());
        [this.#isMounted, this.#problem] = [true, ''];
      } catch (error) {
        this.#problem = reasonOf(error);
        await this.use.timers.pause(stepMs / 2);
      }
    }
  }

  async #repair(): Promise<void> {
    const { array, path } = this.use;
    const { status } = this.#attachment;
    if (status === undefined) return;
    // After I/O errors, only a new mount makes the file system usable again.
    if (path !== null && (status?.isBroken !== false || !(await isWritable(array))))
      return await this.use.whileStopped(async () => {
        [this.#isMounted, this.#fileSystemBytes] = [false, 0];
        this.#attachment = new Attachment({ ...this.use, history: this.#saved });
        await (this.ready = this.#saved.remove().then(() => this.#attach()));
      });
    if (status !== null && status.sizeBytes !== this.#fileSystemBytes) {
      await (path === null ? growLastPartition(array) : runSlow('resize2fs', array.device));
      this.#fileSystemBytes = status.sizeBytes;
    }
    await this.#attachment.repair();
    this.#problem = '';
  }

  async #repeat(everyMs: number, work: () => Promise<void>): Promise<void> {
    await this.ready;
    while (!this.#stopping.signal.aborted) {
      if (this.#isMounted)
        await work().catch((error: unknown) => (this.#problem = reasonOf(error)));
      await this.use.timers.pause(everyMs, this.#stopping.signal);
    }
  }
}

/** Ends this host's use of a volume, and leaves its mount point as an ordinary directory. */
export async function detach(array: RaidArray, file: string): Promise<void> {
  await close(array, file);
  if ((await optionsOf(placeholderOf(array))) !== null)
    await runSlow('umount', '--lazy', placeholderOf(array));
}

/** Names the read-only tmpfs under a volume. While the volume is remounted, it keeps services from writing to the host's disk. */
function placeholderOf({ device }: RaidArray): string {
  return `${basename(device)}-placeholder`;
}

/** Unmounts a volume wherever it is mounted, and disconnects it. */
async function close(array: RaidArray, file: string): Promise<void> {
  if ((await mountOptions(array)) !== null) await runSlow('umount', '--all-targets', array.device);
  await array.close();
  await rm(file, { force: true });
}

/** Returns false if a container may have redirected the path with a link. */
export async function makeMountPoint(path: string, allowed?: readonly string[]): Promise<boolean> {
  if (await escapesThroughLink(path, resolveLinks, allowed)) return false;
  await mkdir(path, { recursive: true });
  return true;
}

async function mount(array: RaidArray, path: string, allowed?: readonly string[]): Promise<void> {
  if ((await mountOptions(array)) !== null) return;
  if (!(await makeMountPoint(path, allowed)))
    throw new Error(`${path} leads out of the allowed directories through a symbolic link`);
  if ((await readdir(path)).length > 0) throw new Error(`${path} is not empty`);
  // Both mounts share one systemd unit. If only the upper one has `_netdev`, the unit's dependencies change while it
  // stops, and the shutdown hangs.
  if ((await optionsOf(placeholderOf(array))) === null)
    await runSlow('mount', '-t', 'tmpfs', '-o', 'ro,_netdev', placeholderOf(array), path);
  // A container may have kept the file system mounted. Exit code 1 means that e2fsck has corrected something.
  const check = '[ -e "/sys/fs/ext4/${0##*/}" ] || e2fsck -p "$0" >&2 || [ $? = 1 ]';
  await runSlow('sh', '-c', check, await realpath(array.device)).catch((error: unknown) => {
    throw new Error(`the file system check of ${array.device} failed: ${reasonOf(error)}`);
  });
  const options = 'noatime,errors=remount-ro,_netdev';
  await runSlow('mount', '-t', 'ext4', '-o', options, array.device, path);
  // Databases refuse to initialize a directory that is not empty.
  const found = `${path}/lost+found`;
  if (existsSync(found) && (await readdir(found)).length === 0) await rmdir(found);
}

async function mountOptions({ device }: RaidArray): Promise<string | null> {
  return existsSync(device) ? await optionsOf(await realpath(device)) : null;
}

async function optionsOf(source: string): Promise<string | null> {
  const mounts = (await readFile('/proc/self/mounts', 'utf8')).split('\n');
  return mounts.find((line) => line.startsWith(`${source} `))?.split(' ')[3] ?? null;
}

async function isWritable(array: RaidArray): Promise<boolean> {
  return !/^ro\b|emergency_ro|shutdown/.test((await mountOptions(array)) ?? 'ro');
}

async function growLastPartition({ device }: RaidArray): Promise<void> {
  const script = `sfdisk -q --relocate gpt-bak-std "$0"
    echo ,+ | sfdisk -q --no-reread --no-tell-kernel -N 5 "$0"
    partx -u -n 5 "$0"
    resize2fs "$0"p5`;
  await runSlow('sh', '-ec', script, await realpath(device));
}

/** Simulates md RAID 1 on iSCSI disks, and mounts of it. A copy's file has md's magic number, followed by JSON. */
import { basename } from 'node:path';
import type { Inode } from '../file-system.ts';
import { current, SimProcess, systemError } from '../kernel.ts';
import type { Machine } from '../machine.ts';
import type { Invocation } from '../programs.ts';
import { listFiles, updateFiles, type Entry } from '../rsync.ts';
import { optionsIn, sessions, tablePerBoot, type Session } from './iscsi.ts';

interface Content {
  /** Rises whenever a member fails, so that md recognizes an outdated copy. */
  events: number;
  slots: number;
  sizeKiB: number;
  entries: readonly Entry[];
}

const [magic, magicOffset, headerBytes] = [0xa9_2b_4e_fc, 4_096, 8_192];
const [checkMs, rebuildMs] = [250, 2_000];
const mountsFile = '/proc/self/mounts';
const arrays = tablePerBoot<Mirror>();

export function contentOf({ data }: Inode): Content | null {
  if (data.length <= headerBytes || data.readUInt32LE(magicOffset) !== magic) return null;
  return JSON.parse(data.subarray(headerBytes).toString()) as Content;
}

class Mirror {
  readonly process = new SimProcess(current().machine, 'md');
  readonly members = new Map<Session, 'in_sync' | 'spare' | 'faulty'>();
  readonly content: Content;
  /** The mount point, with the directory that the volume hides. */
  mounted: { readonly path: string; readonly hidden: Inode } | null = null;
  rebuiltAtMs = 0;
  readonly #device: string;
  #isBroken = false;

  constructor(device: string, content: Content, disks: readonly Session[]) {
    const { process } = this;
    [this.#device, this.content] = [device, content];
    for (const disk of disks) this.members.set(disk, 'in_sync');
    process.machine.files.put(device, '');
    process.onExit.add(() => {
      this.unmount();
      process.machine.files.remove(device);
    });
    process.after(0, () => setInterval(() => this.write(), checkMs));
  }

  /** Makes a change and stores the files in all copies. Returns false instead while writes block or fail. */
  write(change?: () => void): boolean {
    const { machine, kernel } = this.process;
    const isReady = this.#checkMembers();
    if (isReady) {
      change?.();
      if (this.mounted !== null) this.content.entries = listFiles(this.mounted.path, machine) ?? [];
      const data = Buffer.concat([
        Buffer.alloc(headerBytes),
        Buffer.from(JSON.stringify(this.content)),
      ]);
      data.writeUInt32LE(magic, magicOffset);
      if (kernel.nowMs >= this.rebuiltAtMs)
        for (const disk of this.#inState('spare')) this.members.set(disk, 'in_sync');
      for (const { image } of this.#inState('in_sync')) image.data = Buffer.from(data);
    }
    this.#publish();
    return isReady;
  }

  unmount(): void {
    if (this.mounted !== null)
      this.process.machine.files.link(this.mounted.path, this.mounted.hidden);
    this.mounted = null;
  }

  #checkMembers(): boolean {
    let isBlocked = false;
    for (const [disk, role] of this.members) {
      const state = disk.check();
      if (role === 'faulty' || state === 'running') continue;
      if (state === 'blocked') isBlocked = true;
      else if (role === 'in_sync' && this.#inState(role).length === 1) this.#isBroken = true;
      else {
        this.members.set(disk, 'faulty');
        this.content.events++;
      }
    }
    return !isBlocked && !this.#isBroken && this.#inState('in_sync').length > 0;
  }

  #inState(wanted: string): readonly Session[] {
    return [...this.members].flatMap(([disk, state]) => (state === wanted ? disk : []));
  }

  #publish(): void {
    const [{ files }, md] = [this.process.machine, `/sys/block/${basename(this.#device)}/md`];
    files.remove(md);
    for (const [{ disk }, state] of this.members) files.put(`${md}/dev-${disk}/state`, state);
    files.put(`${md}/raid_disks`, String(this.content.slots));
    files.put(`${md}/component_size`, String(this.content.sizeKiB));
    files.put(`${md}/sync_action`, this.#inState('spare').length > 0 ? 'recover' : 'idle');
    files.put(`${md}/array_state`, this.#isBroken ? 'broken' : 'clean');
  }
}

/** Changes a directory, which may be on a volume. Returns false instead if that volume does not respond. */
export function writeThrough(machine: Machine, directory: Inode, change: () => void): boolean {
  const { files } = machine;
  const array = arrays(machine)
    .values()
    .find(
      ({ mounted }) =>
        mounted !== null &&
        files.below(files.get(mounted.path)).some(([, one]) => one === directory),
    );
  if (array === undefined && !(files.isFull && directory.isOnDisk)) change();
  return array?.write(change) ?? true;
}

function start(device: string, disks: readonly Session[], isNew: boolean): Mirror {
  if (arrays().has(device) || disks.some((one) => one.check() !== 'running'))
    throw systemError('mdadm', `cannot start ${device}`);
  if (isNew) return new Mirror(device, { events: 0, slots: 0, sizeKiB: 0, entries: [] }, disks);
  const [newest] = disks
    .flatMap(({ image }) => contentOf(image) ?? [])
    .toSorted((a, b) => b.events - a.events);
  if (newest === undefined) throw systemError('mdadm', 'no superblock');
  const fresh = disks.filter(({ image }) => contentOf(image)?.events === newest.events);
  return new Mirror(device, { ...newest, events: newest.events + 1 }, fresh);
}

export function mdadm({ args }: Invocation): number {
  const [mode, device = ''] = args;
  const disks = args.flatMap((one) => sessions().get(basename(one)) ?? []);
  if (mode === '--create' || mode === '--assemble')
    arrays().set(device, start(device, disks, mode === '--create'));
  const array = arrays().get(device);
  if (array === undefined || (mode === '--stop' && array.mounted !== null)) return 1;
  const { size, 'raid-devices': slots } = optionsIn(args);
  if (size !== undefined) array.content.sizeKiB = Number.parseInt(size);
  if (slots !== undefined) array.content.slots = Number(slots);
  if (args.includes('--remove') && array.members.delete(disks[0]!)) array.content.events++;
  if (args.includes('--add')) {
    array.members.set(disks[0]!, 'spare');
    array.rebuiltAtMs = current().kernel.nowMs + rebuildMs;
  }
  array.write();
  if (mode === '--stop' && arrays().delete(device)) array.process.exit();
  return 0;
}

/** Other file systems than volumes only appear in the list of mounts. */
export function mount({ args }: Invocation): number {
  const { files } = current().machine;
  const [source = '', path = ''] = args.slice(-2);
  const array = arrays().get(source);
  if (args.includes('ramfs')) return 1;
  if (array !== undefined) {
    array.mounted = { path, hidden: files.get(path) };
    // Like a directory in memory, a volume is not affected by a full disk.
    files.makeDirectories('/run/volume');
    files.rename('/run/volume', path);
    updateFiles(path, array.content.entries);
  }
  files.put(mountsFile, `${files.get(mountsFile).data.toString()}${source} ${path} any rw\n`);
  return 0;
}

export function umount({ args }: Invocation): number {
  const [{ files }, source] = [current().machine, args.at(-1)!];
  arrays().get(source)?.write();
  arrays().get(source)?.unmount();
  const lines = files.get(mountsFile).data.toString().split('\n');
  files.put(mountsFile, lines.filter((line) => !line.startsWith(`${source} `)).join('\n'));
  return 0;
}

/** Runs the block plugin's scripts. Those that configure, wait or check have nothing to do. */
export function blockScript({ args: [, script = '', ...args] }: Invocation): number {
  const { files } = current().machine;
  if (script.includes('--logout')) files.remove(args[2]!);
  else if (!script.includes('fallocate'))
    return /iface|did not appear|e2fsck/.test(script) ? 0 : 127;
  else if (files.find(args[0]!) === null) files.put(args[0]!, Buffer.alloc(headerBytes));
  return 0;
}

/** Gives the daemon systemd and the privileges to export and mount volumes. */
export function allowVolumes({ files }: Machine): void {
  files.makeDirectories('/run/systemd/system');
  files.makeDirectories('/etc/systemd/system');
  files.put('/proc/self/status', 'CapEff: ffffffff\n');
  files.put(mountsFile, '');
}

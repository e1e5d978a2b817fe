/** The programs that are installed on a simulated machine. Any other program is missing. */
import type { Readable, Writable } from 'node:stream';
import { iscsiadm, startTgtd, tgtadm } from './block/iscsi.ts';
import { blockScript, mdadm, mount, umount } from './block/raid.ts';
import { btrfs, btrfsScript, fallocate } from './btrfs/programs.ts';
import { current } from './kernel.ts';
import { mkfifo } from './named-pipe.ts';
import { registryResponse } from './registry.ts';
import { curl, tar } from './releases.ts';
import { restic } from './restic.ts';
import { rsync } from './rsync.ts';
import { unpackFile } from './tar.ts';

export interface Invocation {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cwd: string;
  input(): Promise<string>;
  /** Takes some time. Never resolves if the program is killed meanwhile. */
  work(delayMs: number): Promise<void>;
  /** The program's file descriptors, which are created on first use. */
  pipe(descriptor: number): Readable & Writable;
}

/** Returns the exit code, or the output of a success. A system error makes the program fail with its message. */
export type Program = (invocation: Invocation) => number | string | Promise<number | string>;

const registryMs = 300;

const succeed: Program = () => 0;

export const programs: Readonly<Record<string, Program>> = {
  rsync,
  restic,
  // There is no packet filter. Only forks call these.
  iptables: succeed,
  'iptables-restore': succeed,
  cp: rsync,
  curl: async (invocation) => {
    const url = invocation.args.at(-1)!;
    if (!url.includes('/v2/')) return curl(invocation);
    await invocation.work(registryMs);
    return registryResponse(url);
  },
  tar: (invocation) =>
    invocation.args.at(-1) === 'content' ? unpackFile(invocation) : tar(invocation),
  // Only an upgrade uses `env`, to ask a new build for its version.
  env: succeed,
  'systemd-run': async (invocation) => (await import('./upgrade-script.ts')).systemdRun(invocation),
  systemctl,
  '/usr/bin/node': runCli,
  '/etc/trellis/providers/simulated': async (invocation) =>
    (await import('./provider.ts')).provider(invocation),
  // Only listing is simulated. No container runs outside Trellis, and those of Trellis are left out.
  docker: ({ args }) => (args[0] === 'ps' ? '' : 127),
  sync: succeed,
  // Only flushing uses `find`, to list the files that are not on disk yet.
  find: succeed,
  ping: () => (current().kernel.isolated.has(current().machine) ? 1 : 0),
  '/bin/sh': shell,
  sh: (invocation) => btrfsScript(invocation) ?? blockScript(invocation),
  btrfs,
  fallocate,
  mkfifo,
  du,
  // Only a send takes a lock, and a simulated one reads its snapshot at once.
  flock: (invocation) => btrfs({ ...invocation, args: invocation.args.slice(3) }),
  iscsiadm,
  tgtadm,
  mdadm,
  mount: (invocation) => (current().machine.mounts.mount(invocation.args) ? 0 : mount(invocation)),
  umount: (invocation) =>
    current().machine.mounts.unmount(invocation.args.at(-1)!) ? 0 : umount(invocation),
  tgtd: startTgtd,
  modprobe: succeed,
  udevadm: succeed,
  'mkfs.ext4': succeed,
  resize2fs: succeed,
  stat: () => 'ext2/ext3',
};

/** Only a deployment from Git starts Node.js directly. Like every simulated `apply`, it must not store images. */
async function runCli(invocation: Invocation): Promise<number> {
  const [{ args, env }, parent] = [invocation, current()];
  const { runCommand } = await import('./trellis.ts');
  const { code, stdout } = await runCommand(parent.machine, [...args.slice(2), '--no-push'], {
    input: '',
    limitMs: 600_000,
    env,
  });
  await parent.sleep(0);
  invocation.pipe(1).write(stdout);
  return code;
}

function du({ args }: Invocation): string {
  const [{ files }, path] = [current().machine, args.at(-1)!];
  const blocks = files.below(files.get(path)).map(([, { size }]) => Math.ceil(size / 4_096));
  return `${4 * blocks.reduce((sum, count) => sum + count, 0)}\t${path}\n`;
}

function systemctl({ args }: Invocation): number | string {
  const [verb, unit] = [args[0], args.at(-1)!];
  if (verb === 'is-active') return current().machine.process(unit) ? 'active' : 'inactive';
  if (unit === 'trellis-iscsi') return verb === 'enable' ? startTgtd() : 0;
  return verb === 'daemon-reload' ? 0 : 1;
}

/** Runs the guard's supervisor. The only other script is the deadman, which acts only if the guard fails. */
async function shell({ args }: Invocation): Promise<number> {
  if (!args.includes('--state')) return await new Promise<number>(() => undefined);
  const { runGuard } = await import('./trellis.ts');
  return await runGuard(args.slice(args.indexOf('--state')));
}

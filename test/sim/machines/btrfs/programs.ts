/** The programs and shell scripts with which the storage plugin uses btrfs. */
import { basename, dirname } from 'node:path';
import { current, systemError } from '../kernel.ts';
import { pipeOf } from '../named-pipe.ts';
import type { Invocation, Program } from '../programs.ts';
import { rsync } from '../rsync.ts';
import { applyStream, makeStream, type Stream } from './stream.ts';
import { Btrfs, Subvolume } from './subvolume.ts';

export async function btrfs(invocation: Invocation): Promise<number | string> {
  const { args } = invocation;
  const [, , ...paths] = args.filter((one) => !one.startsWith('-'));
  const [first = '', second = ''] = paths;
  if (args[0] === '--version') return 'btrfs-progs v6.2\n';
  if (args[0] === 'send') return send(args);
  if (args[0] === 'receive') return await receive(invocation);
  switch (args.slice(0, 2).join(' ')) {
    case 'subvolume create':
      create(first);
      return 0;
    case 'subvolume snapshot': {
      // As with `cp`, an existing directory gets the snapshot as an entry.
      const isInside = current().machine.files.find(second)?.kind === 'directory';
      const target = isInside ? `${second}/${basename(first)}` : second;
      create(target, subvolumeAt(first)).isReadOnly = args.includes('-r');
      return 0;
    }
    case 'subvolume delete':
      for (const path of paths) remove(path);
      return 0;
    default:
      throw new Error(`btrfs ${args.join(' ')} is not simulated`);
  }
}

export function fallocate({ args }: Pick<Invocation, 'args'>): number {
  const [{ files }, [bytes, path = '']] = [current().machine, args.slice(-2)];
  files.allocate(files.find(path) ?? files.create(path, 'file'), Number(bytes));
  return 0;
}

/** The scripts, by a part of their text. They get their arguments from `$1` on. */
const scripts: Readonly<Record<string, Program>> = {
  'mkfs.btrfs': ({ args: [image = '', bytes = ''] }) => {
    const { files } = current().machine;
    files.remove(image);
    fallocate({ args: [bytes, image] });
    files.get(image).mode = 0o600;
    Btrfs.format(files.get(image));
    return 0;
  },
  'losetup --direct-io': () => 0,
  'btrfs filesystem resize max': ({ args: [, point = ''] }) => {
    const resized = btrfsAt(point);
    resized.sizeBytes = resized.image.size;
    return 0;
  },
  'btrfs subvolume list -cqu': ({ args: [path = ''] }) =>
    btrfsAt(path)
      .list()
      .map(
        ([name, { id, generation, created, parentUuid, uuid }]) =>
          `ID ${id} gen ${generation} cgen ${created} top level 5 parent_uuid ${parentUuid ?? '-'} uuid ${uuid} path ${name}\n`,
      )
      .join(''),
  'btrfs receive --dump': ({ args: [older = '', newer = ''] }) => {
    const { name, removed, changes } = makeStream(
      basename(newer),
      subvolumeAt(newer),
      subvolumeAt(older),
    );
    const changed = removed[0] ?? changes.find(({ isTimeOnly }) => !isTimeOnly)?.path;
    return `snapshot ./${name}\n${changed === undefined ? '' : `update_extent ./${name}/${changed}\n`}`;
  },
  'rsync "$@"': rsync,
};

/** Runs `sh -c SCRIPT sh ARGUMENTS`. Returns undefined if the script is not one of the storage plugin's. */
export function btrfsScript(invocation: Invocation): ReturnType<Program> | undefined {
  const [, script = '', , ...args] = invocation.args;
  const found = Object.entries(scripts).find(([part]) => script.includes(part));
  return found?.[1]({ ...invocation, args });
}

function btrfsAt(path: string): Btrfs {
  const { subvolume } = current().machine.files.get(path);
  if (subvolume === null) throw systemError('ERROR', `not a btrfs filesystem: ${path}`);
  return subvolume.btrfs;
}

function subvolumeAt(path: string): Subvolume {
  const inode = current().machine.files.get(path);
  if (inode !== inode.subvolume?.root) throw systemError('ERROR', `Not a Btrfs subvolume: ${path}`);
  return inode.subvolume;
}

function create(path: string, source?: Subvolume): Subvolume {
  const [{ files }, target] = [current().machine, btrfsAt(dirname(path))];
  if (files.find(path, false) !== null) throw systemError('ERROR', `${path} already exists`);
  if (source !== undefined && source.btrfs !== target)
    throw systemError('ERROR', 'cannot snapshot: Invalid cross-device link');
  const created = new Subvolume(target, target.nextId++, source);
  files.link(path, created.root);
  return created;
}

/** A directory that a process has open in the subvolume stays usable, but nothing else can reach its files. */
function remove(path: string): void {
  const [{ files }, subvolume] = [current().machine, subvolumeAt(path)];
  if (files.below(subvolume.root).some(([, one]) => one.subvolume !== subvolume))
    throw systemError('ERROR', `Could not destroy subvolume: Directory not empty: ${path}`);
  const real = files.realPath(path);
  if (files.isMountPoint(real)) throw systemError('ERROR', `Could not destroy subvolume: ${path}`);
  const parent = files.get(dirname(real));
  parent.subvolume?.change();
  parent.entries.delete(basename(real));
}

function send(args: readonly string[]): number {
  const valueOf = (flag: string): string => args[args.indexOf(flag) + 1]!;
  const [{ files }, path] = [current().machine, args.at(-1)!];
  const parent = args.includes('-p') ? subvolumeAt(valueOf('-p')) : null;
  const stream = makeStream(basename(path), subvolumeAt(path), parent);
  pipeOf(files.get(valueOf('-f'))).end(`${JSON.stringify(stream)}\n`);
  return 0;
}

async function receive(invocation: Invocation): Promise<number> {
  const [pipe = '', into = ''] = invocation.args.slice(-2);
  let text = '';
  const chunks = pipeOf(current().machine.files.get(pipe)).iterator({ destroyOnReturn: false });
  for await (const chunk of chunks as AsyncIterable<Buffer>) {
    text += chunk.toString('latin1');
    if (text.endsWith('\n')) break;
  }
  await invocation.work(0);
  if (!text.endsWith('\n')) throw systemError('ERROR', 'unexpected EOF in stream');
  applyStream(JSON.parse(Buffer.from(text, 'latin1').toString()) as Stream, into);
  return 0;
}

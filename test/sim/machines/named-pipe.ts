/** Named pipes, with one reader and one writer each. */
import { PassThrough } from 'node:stream';
import type { Inode } from './file-system.ts';
import { current, systemError } from './kernel.ts';
import type { Invocation } from './programs.ts';

const pipes = new WeakMap<Inode, PassThrough>();

export function mkfifo({ args }: Invocation): number {
  for (const path of args.filter((arg) => arg.startsWith('/')))
    pipes.set(current().machine.files.create(path, 'file'), new PassThrough());
  return 0;
}

export function pipeOf(inode: Inode): PassThrough {
  const pipe = pipes.get(inode);
  if (pipe === undefined) throw systemError('ENOSYS', 'only named pipes are simulated');
  return pipe;
}

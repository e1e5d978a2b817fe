/** Simulates tar for the regular files that a Compose project uploads. */
import { join } from 'node:path';
import { tarOf } from '../../../daemon/compose/tar.ts';
import { current } from './kernel.ts';
import type { Invocation } from './programs.ts';

const blockBytes = 512;

export function packFile(args: readonly string[]): Uint8Array {
  const path = join(args[args.indexOf('-C') + 1]!, args.at(-1)!);
  const { data, mode, uid, gid } = current().machine.files.get(path);
  return tarOf([{ path: '', bytes: data, rights: { mode, uid, gid } }]);
}

export function unpackFile({ args }: Invocation): number {
  const { files } = current().machine;
  const after = (flag: string): string => args[args.indexOf(flag) + 1]!;
  const { data } = files.get(after('-f'));
  for (let at = 0; at < data.length;) {
    const field = (offset: number, length: number): string =>
      data.toString('latin1', at + offset, at + offset + length).split('\0')[0]!;
    const size = Number.parseInt(field(124, 12), 8) || 0;
    if (field(0, 100) === 'content') {
      const content = data.subarray(at + blockBytes, at + blockBytes + size);
      files.put(join(after('-C'), 'content'), content).mode = Number.parseInt(field(100, 8), 8);
      return 0;
    }
    at += blockBytes * (1 + Math.ceil(size / blockBytes));
  }
  return 2;
}

/** Lists files with `find` and `sha256sum`, so that the work happens outside the daemon and at low priority. */
import { existsSync } from 'node:fs';
import type { HostCheck } from '../definitions.ts';
import { listingOf } from '../listing.ts';
import { failed, passed, type Outcome } from './outcome.ts';
import { runTool } from '../../shared/tools.ts';

const filesMax = 100_000;

export async function listFiles(
  { files = [], except = [], timeoutMs }: Pick<HostCheck, 'files' | 'except' | 'timeoutMs'>,
  signal: AbortSignal,
): Promise<Outcome> {
  const missing = files.find((path) => !existsSync(path));
  if (missing?.includes('*'))
    return failed(`${missing} does not exist; only \`except\` supports wildcards`);
  if (missing !== undefined) return failed(`${missing} does not exist`);
  const patterns = ['/proc', '/sys', ...except].map((path) => path.replaceAll(/[\\?[]/g, '\\$&'));
  const skipped = patterns.flatMap((pattern) => ['-path', pattern, '-prune', '-o']);
  const find = (...action: string[]) =>
    runTool(
      'nice',
      ['-n', '19', 'find', '-H', ...files, '-ignore_readdir_race', ...skipped, ...action],
      { timeoutMs, signal, charsMax: 48 << 20 },
    );
  const found = await find('-printf', String.raw`%p\0%M %U:%G\0%l\0`);
  if (found.code !== 0) return failed('the files could not be listed', found.stderr);
  const entries = [...found.stdout.matchAll(/([^\0]*)\0([^\0]*)\0([^\0]*)\0/g).take(filesMax + 1)];
  if (entries.length > filesMax)
    return failed('there are more than 100,000 files; split the check or add `except`');
  const hashed = await find('-type', 'f', '-exec', 'sha256sum', '--zero', '--', '{}', '+');
  if (hashed.code !== 0) return failed('some files could not be read', hashed.stderr);
  const hashes = listingOf(
    hashed.stdout.split('\0').map((line) => [line.slice(66), `sha256:${line.slice(0, 64)}`]),
  );
  const items = entries.map(([, path = '', attributes, target]): [string, string] => [
    path,
    [attributes, hashes.get(path), target && `-> ${target}`].filter(Boolean).join(' '),
  ]);
  return { ...passed, listing: listingOf(items) };
}

/** Runs the checks that need no state: commands, files, URLs and systemd units. */
import { existsSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { formatDuration } from '../../../crdt/durations.ts';
import { count, listed } from '../../../crdt/listed.ts';
import type { Tasks } from '../../tasks/service.ts';
import type { HostCheck } from '../definitions.ts';
import { listingOf } from '../listing.ts';
import { failed, passed, type Outcome } from './outcome.ts';
import { mustRunTool, runTool } from '../../../daemon/sdk/system.ts';

export function timedOut({ timeoutMs }: HostCheck): string {
  return `timed out after ${formatDuration(timeoutMs)}`;
}

export async function runCommand(check: HostCheck, tasks: Tasks): Promise<Outcome> {
  const { name, command: cmd = [], timeoutMs, compare } = check;
  const { state, exitCode, output, isTruncated } = await tasks.capture(name, { cmd, timeoutMs });
  if (state !== 'exited')
    return failed(state === 'lost' ? 'the command was killed' : timedOut(check), output);
  if (exitCode !== 0) return failed(`the command exited with code ${exitCode}`, output);
  if (compare !== true) return { ...passed, output };
  if (isTruncated) return failed('the output is larger than 1 MiB, which is too much to compare');
  const lines = [...Map.groupBy(output.match(/.+/g) ?? [], (line) => line)];
  return {
    ...passed,
    listing: listingOf(lines.map(([line, { length }]) => [line, count(length, 'time')])),
  };
}

export function requestUrl(text: string, signal: AbortSignal): Promise<Outcome> {
  const url = new URL(text);
  const options = { signal, agent: false, headers: { 'user-agent': 'trellis-check' } };
  return new Promise((resolve) => {
    const client = url.protocol === 'https:' ? https : http;
    const request = client.get(url, options, ({ statusCode = 0 }) => {
      const isGood = statusCode >= 200 && statusCode < 400;
      resolve(isGood ? passed : failed(`${url.host} answered with status ${statusCode}`));
      request.destroy();
    });
    request.on('error', ({ message, code }: NodeJS.ErrnoException) =>
      resolve(failed(`the request to ${url.host} failed: ${message || code}`)),
    );
    request.on('close', () => resolve(failed(`${url.host} closed the connection`)));
  });
}

export async function failedUnits(signal: AbortSignal): Promise<Outcome> {
  if (!existsSync('/run/systemd/system'))
    return { state: 'skipped', reason: 'this host does not use systemd' };
  const args = ['list-units', '--failed', '--plain', '--no-legend', '--full'];
  const text = await mustRunTool('systemctl', args, { signal });
  // Trellis's own units and the container engine have their own findings.
  const units = (text.match(/^\S+/gm) ?? []).filter(
    (unit) => !/^(trellis|docker\.)|\.scope$/.test(unit),
  );
  return units.length === 0 ? passed : failed(`systemd reports that ${listed(units)} failed`);
}

const filesMax = 100_000;

/** Lists files with `find` and `sha256sum`, so that the work happens outside the daemon and at low priority. */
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

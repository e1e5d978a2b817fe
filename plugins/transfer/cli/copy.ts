/** Implements `trellis cp`. */
import { existsSync, lstatSync } from 'node:fs';
import { mkdir, mkdtempDisposable, readdir, rename } from 'node:fs/promises';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { exchange } from './exchange.ts';
import { buffer } from 'node:stream/consumers';
import { ClusterError, refuse, reasonOf } from '../../../daemon/sdk/basics.ts';
import { startProgram } from '../../../daemon/sdk/system.ts';
import { plainText } from '../../../daemon/sdk/commands.ts';
import { extractArchive, withProgress, type Run } from '../../../daemon/sdk/cli.ts';

interface InContainer {
  readonly service: string;
  readonly target: string;
}

export async function run(run: Run): Promise<number> {
  const [source, target] = [String(run.params['source']), String(run.params['target'])];
  const [from, to] = [inContainer(source), inContainer(target)];
  if ((from === null) === (to === null)) {
    const reason =
      'exactly one path must have the form SERVICE:PATH; start a local path that has a colon with ./';
    throw new ClusterError('USAGE', { reason, command: 'cp' });
  }
  try {
    await (from === null ? upload(run, source, to!) : download(run, from, target));
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    refuse(`cannot copy ${source} to ${target}: ${reasonOf(error)}`, 'check the local path');
  }
  const summary = run.options.isJson
    ? JSON.stringify({ source, target })
    : plainText(`copied ${source} to ${target}`);
  run.terminal.out(`${summary}\n`);
  return 0;
}

function inContainer(text: string): InContainer | null {
  const [, service, target] = /^(\w[\w.-]*):(.+)$/s.exec(text) ?? [];
  return service === undefined || target === undefined || path.isAbsolute(text)
    ? null
    : { service, target };
}

async function upload(run: Run, source: string, to: InContainer): Promise<void> {
  lstatSync(source);
  const whole = path.resolve(source);
  const [cwd, name] = /^\.{0,2}$/.test(path.basename(source))
    ? [whole, '.']
    : [path.dirname(whole), path.basename(whole)];
  // The variable keeps macOS from adding a file with the attributes of each file.
  const tar = startProgram('tar', ['-cf', '-', '--', name], {
    cwd,
    env: { ...process.env, COPYFILE_DISABLE: '1' },
  });
  // Node discards unread output when a program exits.
  const archive = tar.child.stdout.pipe(new PassThrough());
  try {
    await buffer(exchange(run, { ...to, transfer: 'upload' }, withProgress(run, archive)));
    const { code, stderr } = await tar.ended;
    if (code !== 0) throw new Error(stderr.split('\n')[0]);
  } finally {
    tar.child.kill();
  }
}

async function download(run: Run, from: InContainer, target: string): Promise<void> {
  const name = path.posix.basename(from.target).replace(/^(\.\.)?$/, '.');
  const isInto = existsSync(`${target}/.`) || target.endsWith('/');
  const destination = isInto ? path.join(target, name) : target;
  // A new directory has no links that could redirect the files, and a failed download replaces nothing.
  await using staging = await mkdtempDisposable(
    path.join(isInto ? target : path.dirname(target), '.trellis-cp-'),
  );
  await extractArchive(
    withProgress(run, exchange(run, { ...from, transfer: 'download' })),
    staging.path,
  );
  if (name !== '.') return await moveOver(path.join(staging.path, name), destination);
  await mkdir(destination, { recursive: true });
  await moveOver(staging.path, `${destination}/.`);
}

/** Merges directories, and replaces anything else. It follows no symbolic link, which an earlier download may have made. */
async function moveOver(from: string, to: string): Promise<void> {
  const isMerged = [from, to].every((one) =>
    lstatSync(one, { throwIfNoEntry: false })?.isDirectory(),
  );
  if (!isMerged) return await rename(from, to);
  for (const name of await readdir(from))
    await moveOver(path.join(from, name), path.join(to, name));
}

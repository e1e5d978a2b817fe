/** Implements `trellis storage cat` and `storage cp`, which stream files from quarantined data. */
import { mkdir, rm } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import type { Params } from '../../../daemon/sdk/cli.ts';
import type { Run } from '../../../daemon/sdk/commands.ts';
import { ClusterError, reasonOf } from '../../../daemon/errors.ts';
import { formatBytes } from '../../shared/sizes.ts';
import type { FileChunk } from '../operations/storage-answers.ts';
import type { CallParams } from '../../../daemon/sdk/operations.ts';
import { startProgram } from '../../shared/start-program.ts';

const progressIntervalMs = 2_000;

export async function run(run: Run): Promise<number> {
  const { directory, ...params } = run.params;
  if (typeof directory === 'string') return await copy(run, params, directory);
  if (run.options.isJson)
    throw new ClusterError('USAGE', {
      reason: 'the contents of a file cannot be printed as JSON',
      command: 'storage cat',
    });
  for await (const chunk of download(run, params)) await run.terminal.write('stdout', chunk);
  return 0;
}

async function copy(run: Run, params: Params, directory: string): Promise<number> {
  const fail = (error: unknown): never => {
    if (error instanceof ClusterError) throw error;
    const reason = `cannot copy to ${directory}: ${reasonOf(error)}`;
    const todo = 'name a directory that does not exist yet, on a disk with enough space';
    throw new ClusterError('CONFLICT', { reason, todo }, error);
  };
  // A new directory has no links that could redirect the files, and no files to overwrite.
  await mkdir(directory, { mode: 0o700 }).catch(fail);
  try {
    await extract(withProgress(run, download(run, { ...params, tar: true })), directory);
  } catch (error) {
    await rm(directory, { recursive: true, force: true });
    fail(error);
  }
  const summary = run.options.isJson ? JSON.stringify({ directory }) : `copied to ${directory}`;
  run.terminal.out(`${summary}\n`);
  return 0;
}

async function extract(archive: AsyncIterable<Buffer>, directory: string): Promise<void> {
  // Services chose these files, so do not let them become setuid programs of this machine's users.
  const asCaller = ['--no-same-owner', '--no-same-permissions'];
  // Without `--ignore-zeros`, tar exits before the host has confirmed that the archive is complete.
  const args = ['-x', ...asCaller, '--ignore-zeros', '-f', '-'];
  const tar = startProgram('tar', args, { cwd: directory, stdio: ['pipe', 'ignore', 'pipe'] });
  const [sent] = await Promise.allSettled([pipeline(archive, tar.child.stdin)]);
  const { code, stderr } = await tar.ended;
  if (sent.status === 'rejected' && sent.reason instanceof ClusterError) throw sent.reason;
  if (code !== 0) throw new Error(stderr.split('\n')[0]);
  if (sent.status === 'rejected') throw sent.reason;
}

async function* download({ client }: Run, params: Params): AsyncIterable<Buffer> {
  const call = await client.open('storage/cat', params as CallParams<'storage/cat'>);
  try {
    for await (const line of call.lines)
      if (line.type === 'data') yield Buffer.from((line.data as FileChunk).bytes, 'base64');
  } finally {
    call.close();
  }
}

async function* withProgress(
  { terminal }: Run,
  chunks: AsyncIterable<Buffer>,
): AsyncIterable<Buffer> {
  let [bytes, shownMs] = [0, performance.now()];
  for await (const chunk of chunks) {
    yield chunk;
    bytes += chunk.length;
    if (performance.now() < shownMs + progressIntervalMs) continue;
    shownMs = performance.now();
    terminal.note(terminal.style.dim(`copied ${formatBytes(bytes)}`));
  }
}

/** Implements `trellis storage cat` and `storage cp`, which stream files from quarantined data. */
import { mkdir, rm } from 'node:fs/promises';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import type { FileChunk } from '../operations/storage-answers.ts';
import type { Params } from '../../../daemon/commands/client.ts';
import { usageError } from '../../../daemon/commands/lookup.ts';
import type { Run } from '../../../daemon/commands/spec.ts';
import type { CallParams } from '../../../daemon/commands/call.ts';
import { extractArchive, withProgress } from '../../../daemon/cli/archive-stream.ts';

export async function run(run: Run): Promise<number> {
  const { directory, ...params } = run.params;
  if (typeof directory === 'string') return await copy(run, params, directory);
  if (run.options.isJson)
    throw usageError('the contents of a file cannot be printed as JSON', 'storage cat');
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
    await extractArchive(withProgress(run, download(run, { ...params, tar: true })), directory);
  } catch (error) {
    await rm(directory, { recursive: true, force: true });
    fail(error);
  }
  const summary = run.options.isJson ? JSON.stringify({ directory }) : `copied to ${directory}`;
  run.terminal.out(`${summary}\n`);
  return 0;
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

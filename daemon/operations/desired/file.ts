/**
 * `file put`: uploads an archive of a service's files to the cluster, so that the configuration can then refer to it by
 * its hash.
 */
import { z } from 'zod';
import type { Hash } from '../../../crdt/ids.ts';
import type { ProjectSalt } from '../../compose/salt.ts';
import { ClusterError } from '../../errors.ts';
import { filesOf, saltOf } from './file-salt.ts';
import { define, envParam, params } from '../define.ts';
import { nodeOf } from '../member-access.ts';
import type { Operation, StreamIo } from '../operation.ts';
import type { ClientLine } from '../wire.ts';

const bytesMax = 32 << 20;

export const fileOperations: readonly Operation[] = [
  define({
    group: 'file',
    command: 'put',
    summary: 'Upload packed files to the cluster for services to use',
    access: 'operator',
    privilege: 'none',
    isMutation: true,
    isStream: true,
    params: params({ ...envParam, hash: z.string().regex(/^[0-9a-f]{64}$/) }),
    run: async (context, given): Promise<{ hash: Hash; sizeBytes: number }> => {
      nodeOf(context, given);
      const { io, blobs } = context;
      if (io === null)
        throw new ClusterError('INVALID', { reason: 'the content must be sent as a stream' });
      const stored = await blobs.put(bytesOf(io));
      if (stored.hash === given.hash) return stored;
      throw new ClusterError('INVALID', {
        reason: `the uploaded content has hash ${stored.hash}, expected ${given.hash}`,
      });
    },
  }),
  define({
    group: 'file',
    command: 'salt',
    summary:
      "Get the random salt used to hash a project's uploaded files, so that unchanged files keep their hashes",
    // Not available to read-only operators: with the salt, they could check guesses of a password in a file against the
    // file's hash.
    access: 'local',
    privilege: 'none',
    isMutation: false,
    params: params({ ...envParam, source: z.string().min(1).max(200) }),
    run: async (context, given): Promise<ProjectSalt> => {
      const names = filesOf(nodeOf(context, given), given.source);
      return { salt: await saltOf(context, names), names };
    },
  }),
];

async function* bytesOf(io: StreamIo): AsyncGenerator<Uint8Array> {
  let sizeBytes = 0;
  for await (const line of io.input) {
    const { type, ...rest } = line as ClientLine;
    if (type === 'end') return;
    if (type !== 'input' || !('bytes' in rest)) continue;
    const bytes = Buffer.from(rest.bytes, 'base64');
    sizeBytes += bytes.length;
    if (sizeBytes > bytesMax) {
      throw new ClusterError('INVALID', {
        reason: `the files exceed the limit of ${bytesMax >> 20} MiB`,
      });
    }
    yield bytes;
  }
  throw new ClusterError('INVALID', { reason: 'the upload stream ended unexpectedly' });
}

/**
 * Uploads data to the cluster, where it is stored under its hash. Do this before applying anything that refers to that
 * hash.
 */
import type { Run } from '../cli/spec.ts';
import { ClusterError } from '../errors.ts';

const chunkBytes = 1 << 20;

export async function sendBlob(run: Run, hash: string, bytes: Uint8Array): Promise<void> {
  const link = await run.client.open('file/put', { hash, env: run.params['env'] });
  try {
    for (let from = 0; from < bytes.length; from += chunkBytes) {
      const piece = Buffer.from(bytes.subarray(from, from + chunkBytes)).toString('base64');
      if (!link.send({ type: 'input', bytes: piece })) await link.drained();
    }
    link.send({ type: 'end' });
    for await (const line of link.lines) if (line.type === 'result') return;
    throw new ClusterError('INTERNAL', {
      reason: 'the daemon did not confirm the file upload',
    });
  } finally {
    link.close();
  }
}

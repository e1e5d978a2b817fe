/**
 * Uploads data to the cluster, where it is stored under its hash. Do this before applying anything that refers to that
 * hash.
 */
import type { Run } from '../commands/spec.ts';
import type { CallName, CallParams } from '../commands/call.ts';

const chunkBytes = 1 << 20;

export function sendBlob(run: Run, hash: string, bytes: Uint8Array): Promise<void> {
  return sendStream(run, 'file/put', { hash }, [bytes]);
}

export async function sendStream<Name extends CallName>(
  run: Run,
  call: Name,
  params: CallParams<Name>,
  source: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<void> {
  const link = await run.client.open(call, { ...params, env: run.params['env'] });
  let isOpen = true;
  const send = async (): Promise<void> => {
    for await (const bytes of source)
      for (let from = 0; from < bytes.length; from += chunkBytes) {
        if (!isOpen) return;
        const piece = Buffer.from(bytes.subarray(from, from + chunkBytes)).toString('base64');
        if (!link.send({ type: 'input', bytes: piece })) await link.drained();
      }
    link.send({ type: 'end' });
  };
  const receive = async (): Promise<void> => {
    for await (const line of link.lines) if (line.type === 'result') return;
  };
  try {
    // Read while sending, because the daemon may refuse the upload halfway.
    await Promise.all([send(), receive()]);
  } finally {
    isOpen = false;
    link.close();
  }
}

/** Streams bytes to and from a container. */
import type { Run } from '../../../daemon/sdk/cli.ts';

interface Transfer {
  readonly service: string;
  readonly transfer: 'download' | 'upload' | 'connect' | 'probe';
  /** The path or port in the container. */
  readonly target: string;
}

/** Sends `input`, and yields what comes back. Throws unless the host confirms the end of the transfer. */
export async function* exchange(
  { client, params }: Run,
  { target, ...transfer }: Transfer,
  input: AsyncIterable<Buffer> | [] = [],
): AsyncIterable<Buffer> {
  const { env, host, override } = params as { env?: string; host?: string; override?: boolean };
  const link = await client.open('service/exec', {
    env,
    host,
    override,
    ...transfer,
    cmd: [target],
  });
  const send = async (): Promise<void> => {
    for await (const bytes of input)
      if (!link.send({ type: 'input', bytes: bytes.toString('base64') })) await link.drained();
    link.send({ type: 'end' });
  };
  // Closing the link makes the loop below throw.
  send().catch(() => link.close());
  try {
    for await (const line of link.lines)
      if (line.type === 'data') yield Buffer.from((line.data as { bytes: string }).bytes, 'base64');
  } finally {
    link.close();
  }
}

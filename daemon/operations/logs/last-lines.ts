/**
 * Fetches the last lines of an instance's output from whichever host it ran on. They are the first thing that users
 * need after a process exits.
 */
import { reasonOf } from '../../base/errors.ts';
import type { InstanceRow } from '../../answers/service.ts';
import { findHost, runOn } from '../find-host.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import type { OutputChunk } from '../../answers/wire.ts';
import { callOf } from '../../commands/call.ts';
import { noInput } from '../wire-lines.ts';

const linesMax = 10;
const lineCharsMax = 400;
const bytesMax = 1 << 20;
/** How long the caller waits for the last output lines. The timeout is generous because the instance's host may be busy. */
const waitMsMax = 10_000;

/** Returns the last lines of output. It never rejects, because the caller's response is still useful without them. */
export async function lastLines(
  context: OperationContext,
  { host, instance, containerId }: Pick<InstanceRow, 'host' | 'instance' | 'containerId'>,
): Promise<string[]> {
  if (containerId === '') return [];
  const pieces: Buffer[] = [];
  let bytes = 0;
  const io = {
    send: (message: unknown) => {
      const text = (message as Partial<OutputChunk>).bytes;
      const piece = Buffer.from(typeof text === 'string' ? text : '', 'base64');
      bytes += piece.length;
      if (bytes <= bytesMax) pieces.push(piece);
      return Promise.resolve();
    },
    input: noInput,
  };
  try {
    const call = callOf('instance/logs', { instance, tail: linesMax });
    const reading = runOn(context, findHost(nodeOf(context), host), call, io);
    await context.timers.within(waitMsMax, reading, () => null);
  } catch (error) {
    context.log.debug('last-lines.none', { instance, reason: reasonOf(error) });
  }
  const lines = Buffer.concat(pieces).toString('utf8').split('\n');
  return lines
    .map((line) => line.trimEnd())
    .filter((line) => line !== '')
    .slice(-linesMax)
    .map((line) => (line.length > lineCharsMax ? `${line.slice(0, lineCharsMax)}…` : line));
}

/**
 * Streams an operation's response as JSON lines. Headers are not sent until the first line is written, so a failure
 * before that point gets the same HTTP error status and body as in a non-streaming call.
 */
import type { ServerResponse } from 'node:http';
import type { FastifyReply } from 'fastify';
import type { CallControl } from '../operations/bus.ts';
import type { Clock } from '../base/ports.ts';
import { LineWriter, disconnectedError } from './lines.ts';
import type { CallLine } from '../answers/wire.ts';
import { Timers } from '../../plugins/timers.ts';

interface LinesOptions {
  /**
   * Clock for sending periodic empty lines as heartbeats. Null disables them, for older clients that cannot parse empty
   * lines.
   */
  readonly beats: Clock | null;
  /** The input of a bidirectional call, and the line that announces the call. See `calls.ts`. */
  readonly taking?: { readonly input: AsyncIterable<unknown>; readonly first: CallLine };
}

/** Heartbeat interval. Heartbeats stop proxies from closing an idle stream and reveal clients that have disconnected. */
const heartbeatMs = 15_000;

/** Runs a call and streams its response as JSON lines. Rejects if the call fails before the first line is sent. */
export async function streamResponse(
  reply: FastifyReply,
  run: (control: CallControl) => Promise<unknown>,
  { beats, taking }: LinesOptions,
): Promise<FastifyReply> {
  const { raw } = reply;
  const lines = new LineWriter(raw, () => {
    reply.hijack();
    const headers = {
      ...reply.getHeaders(),
      'content-type': 'application/x-ndjson',
      // Disable proxy buffering, which would hold back a stream until it ends.
      'x-accel-buffering': 'no',
    };
    raw.writeHead(200, headers as Record<string, string>);
    if (taking !== undefined) raw.write(`${JSON.stringify(taking.first)}\n`);
  });
  const control: CallControl = {
    signal: disconnectSignal(raw),
    io: lines.io(taking?.input),
    progress: (...line) => lines.progress(...line),
  };
  const stopHeartbeat = beats && new Timers(beats).every(heartbeatMs, () => lines.beat());
  await lines.finish(() => run(control)).finally(stopHeartbeat);
  return reply;
}

export function disconnectSignal(response: ServerResponse): AbortSignal {
  const gone = new AbortController();
  response.once('close', () => {
    if (!response.writableFinished) gone.abort(disconnectedError());
  });
  return gone.signal;
}

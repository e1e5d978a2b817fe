/**
 * Answers of lines. There is no answer before the first line: what fails until then is refused with its own status and the body that
 * every error has, so that a program needs no second way to find out.
 */
import type { ServerResponse } from 'node:http';
import type { FastifyReply } from 'fastify';
import { ClusterError } from '../errors.ts';
import type { CallControl } from '../operations/bus.ts';
import type { StreamIo } from '../operations/operation.ts';
import { toWireError } from '../operations/wire-error.ts';
import type { Clock } from '../ports.ts';
import { every } from './every.ts';
import { LineWriter, noInput } from './lines.ts';

/** A call that takes input, see `calls.ts`. */
export interface LinesInput {
  readonly input: AsyncIterable<unknown>;
  /** Called once, right after the head of the answer. */
  onBegin(response: ServerResponse): void;
}

interface LinesOptions {
  /** Sends an empty line now and then; null: programs of before would not know what that is. */
  readonly beats: Clock | null;
  readonly taking?: LinesInput;
}

/** So that no proxy takes a quiet stream for a dead connection, and a reader that is gone is found out. */
const beatMs = 15_000;

/** Rejects when the call failed before its first line. */
export async function answerLines(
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
      // Some proxies keep an answer to themselves until it is whole, and a stream never is.
      'x-accel-buffering': 'no',
    };
    raw.writeHead(200, headers as Record<string, string>);
    taking?.onBegin(raw);
  });
  const io: StreamIo = {
    send: (data) => lines.write({ type: 'data', data }),
    input: noInput,
  };
  const still = beats === null ? null : every(beats, beatMs, () => lines.beat());
  try {
    const data = await run({
      signal: goneSignal(raw),
      io: taking === undefined ? io : lines.io(taking.input),
      progress: (text, plan) => lines.progress(text, plan),
    });
    await lines.write({ type: 'result', data: data ?? null });
  } catch (error) {
    if (!lines.isBegun) {
      lines.refuse();
      throw error;
    }
    await lines.write({ type: 'error', error: toWireError(error) });
  } finally {
    still?.();
  }
  lines.end();
  return reply;
}

/** Aborts when the client is gone before we have answered. */
export function goneSignal(response: ServerResponse): AbortSignal {
  const gone = new AbortController();
  response.once('close', () => {
    if (!response.writableFinished)
      gone.abort(
        new ClusterError('TIMED_OUT', {
          what: 'the call',
          seconds: 0,
          todo: 'the caller went away',
        }),
      );
  });
  return gone.signal;
}

/** Tests heartbeats on idle streams, for clients that opt in to them. */
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { FastifyReply } from 'fastify';
import { expect, test } from 'vitest';
import { streamResponse } from '../../../daemon/api/stream-response.ts';
import type { CallControl } from '../../../daemon/operations/bus.ts';
import { eventually } from '../../await.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

test.each([
  ['has an empty line every 15 s', true, '\n\n{"type":"result","data":"done"}\n'],
  ['has none for programs that do not ask', false, '{"type":"result","data":"done"}\n'],
])('an idle stream %s', async (_, isBeating, expected) => {
  const clock = new ManualClock();
  const end = Promise.withResolvers<string>();
  const running = Promise.withResolvers<CallControl>();
  const server = createServer((_request, raw) => {
    const reply = { raw, hijack: () => {}, getHeaders: () => ({}) } as unknown as FastifyReply;
    const run = (control: CallControl): Promise<string> => {
      running.resolve(control);
      return end.promise;
    };
    void streamResponse(reply, run, { beats: isBeating ? clock : null });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  let text = '';
  let isOver = false;
  const { port } = server.address() as AddressInfo;
  get({ host: '127.0.0.1', port, agent: false }, (response) => {
    response.on('data', (chunk: Buffer) => (text += chunk.toString()));
    response.on('end', () => (isOver = true));
  });
  await running.promise;
  await clock.advance(30_000);
  end.resolve('done');
  await eventually(() => isOver, { withinMs: 5_000 });
  expect([text, clock.pending()]).toEqual([expected, []]);
  server.close();
});

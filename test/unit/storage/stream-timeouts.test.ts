import { expect, test } from 'vitest';
import { streamPair } from '../../conformance/storage/two-hosts.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { Timers } from '../../../plugins/timers.ts';
import { withTimeouts } from '../../../plugins/storage/host/wire.ts';

const timers = new Timers(systemClock);

const word = new Uint8Array([1]);

test('delivers replication messages that arrive within the timeout', async () => {
  const [near, far] = streamPair();
  const messages = withTimeouts(timers, near, undefined, 1_000).messages[Symbol.asyncIterator]();
  await withTimeouts(timers, far, undefined, 1_000).send(word);
  expect(await messages.next()).toEqual({ done: false, value: word });
});

test('aborts the stream when the peer stops responding', async () => {
  const [near] = streamPair();
  const messages = withTimeouts(timers, near, undefined, 20).messages[Symbol.asyncIterator]();
  await expect(messages.next()).rejects.toThrow('did not respond for 20 ms');
  expect(near.ended.aborted).toBe(true);
});

test('aborts the stream when a send never completes', async () => {
  const [near] = streamPair();
  const stuck = { ...near, send: () => new Promise<void>(() => undefined) };
  await expect(withTimeouts(timers, stuck, undefined, 20).send(word)).rejects.toThrow(
    'did not respond for 20 ms',
  );
  expect(near.ended.aborted).toBe(true);
});

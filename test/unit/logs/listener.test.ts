/** Tests the limits on the TCP connections of the syslog listener. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { Intake } from '../../../plugins/logs/collect/intake.ts';
import { listenForSyslog } from '../../../plugins/logs/syslog/listener.ts';
import { eventually } from '../../await.ts';
import { freePort } from '../../conformance/balancer/haproxy.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

/** Returns a function that sends a line on a new connection, and resolves with null if that is refused. */
async function listen(idleMs: number): Promise<(from?: string) => Promise<Socket | null>> {
  const [port, stop] = [await freePort(), new AbortController()];
  let onLine: () => void;
  const intake = { hasRoom: () => true, append: () => onLine() } as unknown as Intake;
  const time = { clock: systemClock, timers: new Timers(systemClock) };
  const listening = listenForSyslog(
    { ...time, port, intake, ownMessageId: 'own', idleMs },
    stop.signal,
  );
  onTestFinished(async () => {
    stop.abort();
    await expect(listening).rejects.toMatchObject({ name: 'AbortError' });
  });
  return (localAddress = '127.0.0.1') =>
    new Promise((resolve) => {
      const socket = connect({ host: '127.0.0.1', port, localAddress });
      onLine = () => resolve(socket);
      for (const event of ['error', 'close']) socket.on(event, () => resolve(null));
      socket.resume().write('<13>hello\n');
    });
}

test('one address cannot take all syslog connections', async () => {
  const send = await listen(600_000);
  const sockets: (Socket | null)[] = [];
  for (let count = 0; count < 9; count++) sockets.push(await send());
  expect(sockets.indexOf(null)).toBe(8);
  expect(await send('127.0.0.2')).not.toBeNull();
  sockets[0]!.end();
  await eventually(async () => (await send()) !== null, { withinMs: 10_000 });
});

test('a silent syslog connection is closed', async () => {
  const send = await listen(100);
  const socket = await eventually(() => send(), { withinMs: 10_000 });
  expect(await once(socket!, 'close')).toEqual([false]);
});

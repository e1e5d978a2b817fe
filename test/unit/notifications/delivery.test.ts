import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { formats } from '../../../plugins/notifications/delivery/formats.ts';
import { sendHttp } from '../../../plugins/notifications/delivery/http.ts';
import { urlError } from '../../../plugins/notifications/schema/channel-types.ts';
import { createReceivers, receiverPaths } from '../../testbed/receivers.mjs';
import { messageWith } from './samples.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test.each(['ntfy', 'slack', 'discord', 'telegram', 'webhook'] as const)(
  '%s accepts a hundred long findings with markup, mentions and emoji, shortened',
  async (type) => {
    const texts: string[] = [];
    const base = await listen(createReceivers(({ text }: { text: string }) => texts.push(text)));
    for (const text of ['<!channel> @everyone ``` \u001B[2J &', '😀', '"\\', '<']) {
      const request = formats[type](
        new URL(base + receiverPaths[type]),
        messageWith(text.repeat(500), 100),
      );
      expect(await sendHttp(request, new Timers(systemClock))).toBeNull();
      expect(texts.at(-1)).toMatch(/s0: .*And 9\d more changes.*reaches 1 of 3 hosts/s);
      expect(texts.at(-1)).not.toContain('\u001B');
    }
  },
);

test.each([
  [429, { 'retry-after': '90' }, '', 'Too Many Requests', 90_000],
  [429, {}, '{"parameters":{"retry_after":7}}', 'Too Many Requests', 7_000],
  [400, {}, '{"description":"chat not found"}', 'Bad Request: chat not found', 0],
  [404, {}, '{"message":"no hook s3cr3t-token"}', 'Not Found', 0],
  [302, { location: '/other' }, '', 'Found: redirects are not followed, so use the final URL', 0],
])(
  'status %i with %j and %s is explained without the URL',
  async (status, headers, body, text, retryAfterMs) => {
    const base = await listen(
      createServer((_, response) => response.writeHead(status, headers).end(body)),
    );
    const reason = `the server responded with ${status} ${text}`;
    expect(
      await sendHttp({ url: new URL(`${base}/s3cr3t-token`), body: {} }, new Timers(systemClock)),
    ).toEqual({
      reason,
      retryAfterMs,
    });
  },
);

test('credentials in an ntfy URL are sent with basic authentication', async () => {
  let seen;
  const base = await listen(
    createServer(({ url, headers }, response) => {
      seen = [url, headers.authorization];
      response.end();
    }),
  );
  await sendHttp(
    formats.ntfy(new URL(`${base.replace('//', '//:tk_a%2Fb@')}/topic/`), messageWith('x')),
    new Timers(systemClock),
  );
  expect(seen).toEqual(['/', `Basic ${btoa(':tk_a/b')}`]);
});

test.each([
  ['ntfy', 'https://ntfy.test'],
  ['ntfy', 'ntfy.test/topic'],
  ['webhook', 'file:///etc/passwd'],
  ['webhook', 'https://a.test/\nhttps://b.test/'],
  ['telegram', 'https://telegram.test/bot1/sendMessage'],
  ['mail', 'smtp://user:12/ab@mail.test'],
] as const)('a %s channel refuses %j', (type, url) => {
  expect(urlError(type, url)).toContain('must have the form');
});

test('Discord is asked to confirm that it has saved the message, in the same thread', () => {
  const webhook = new URL('https://discord.test/hook?thread_id=7&wait=false');
  expect(formats.discord(webhook, messageWith('text')).url.search).toBe('?thread_id=7&wait=true');
});

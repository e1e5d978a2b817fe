import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { StateFile } from '../../../plugins/shared/state.ts';
import { RegistryClient, RegistryMemory } from '../../../plugins/updates/registry-client.ts';
import { checkDaily, checkState } from '../../../plugins/updates/schedule.ts';
import { declaredMajors, newerTags } from '../../../plugins/updates/versions.ts';

test.each([
  ['17.2', ['17.10', '18.0']],
  ['17.2-alpine', ['17.3-alpine']],
  ['17', ['18']],
  ['18.0', []],
  ['latest', []],
])('the newer tags of %s are %j', (tag, newer) => {
  expect(
    newerTags(
      tag,
      '17.1 17.10 17.9 18.0 18 19beta1 19.0-rc1 20260101 17.3-alpine latest'.split(' '),
    ),
  ).toEqual(newer);
});

test("an image's major version is not that of its base", () => {
  const of = (version: string, Env: string[] = [], name = '') => {
    const Labels = {
      'org.opencontainers.image.version': version,
      'org.opencontainers.image.ref.name': name,
    };
    return declaredMajors(Buffer.from(JSON.stringify({ config: { Labels, Env } })));
  };
  expect([
    of('v2.1'),
    of('0.4.1'),
    of('main'),
    of('24.04', [], 'ubuntu'),
    of('1', ['PG_MAJOR=17']),
  ]).toEqual(['2', '0.4', '', '', '1,17']);
});

test('the daily check sends one summary, and another only for something new', async () => {
  const stateDir = mkdtempSync(`${tmpdir()}/trellis-updates-`);
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const [sent, checked]: [string[], number[]] = [[], []];
  for (const day of [1, 1.5, 2, 3])
    await checkDaily(
      { emit: ({ text }) => sent.push(text) },
      new StateFile(checkState, { stateDir }),
      day * 86_400_000,
      async () => {
        checked.push(day);
        return ['a:1', 'b:1'].map(
          (image) => ({ image, movedTo: 'x', newerTags: day < 3 ? [] : ['2'] }) as never,
        );
      },
    );
  expect(checked).toEqual([1, 2, 3]);
  expect(sent).toEqual([expect.stringMatching(/a:1.*b:1/), expect.stringContaining('newer tag 2')]);
});

test('a registry with tokens, pages and platforms is read, and left alone at its rate limit', async () => {
  const digest = `sha256:${'a'.repeat(64)}`;
  const state = { nowMs: 0, requests: 0, pullsLeft: 5, isLimited: false };
  const bodies: Record<string, object> = {
    [`manifests/${digest}`]: {
      manifests: ['arm64', 'amd64'].map((architecture) => ({
        digest: architecture,
        platform: { os: 'linux', architecture },
      })),
    },
    'manifests/amd64': { config: { digest: 'the image' } },
    'tags/list?n=1000': { tags: ['1'] },
    'tags/list?last=1': { tags: ['2'] },
  };
  const server = createServer(({ url = '', headers }, response) => {
    state.requests++;
    if (state.isLimited) response.writeHead(429, { 'retry-after': '60' }).end();
    else if (url === '/token?scope=pull' && headers.authorization === `Basic ${btoa('a:b')}`)
      response.end('{"token":"t"}');
    else if (headers.authorization !== 'Bearer t')
      response
        .writeHead(401, {
          'www-authenticate': `Bearer realm="http://${headers.host}/token",scope="pull"`,
        })
        .end();
    else {
      if (url.endsWith('n=1000'))
        response.setHeader('link', '</v2/app/tags/list?last=1>; rel="next"');
      response.writeHead(200, {
        'docker-content-digest': digest,
        'ratelimit-remaining': `${state.pullsLeft};w=21600`,
      });
      response.end(JSON.stringify(bodies[url.replace('/v2/app/', '')]));
    }
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const options = {
    login: 'a:b',
    isInsecure: true,
    memory: new RegistryMemory(),
    clock: { wallMs: () => state.nowMs },
  };
  const client = new RegistryClient(
    `127.0.0.1:${(server.address() as AddressInfo).port}/app:1`,
    options as never,
  );
  await expect(client.imageId(await client.digest(), 'linux/amd64')).rejects.toThrow(
    'almost used up',
  );
  state.pullsLeft = 50;
  expect(await client.imageId(await client.digest(), 'linux/amd64')).toBe('the image');
  expect(await client.tags()).toEqual(['1', '2']);
  Object.assign(state, { isLimited: true, requests: 0 });
  for (const _ of [1, 2]) await expect(client.digest()).rejects.toThrow('limits requests');
  expect(state.requests).toBe(1);
  Object.assign(state, { isLimited: false, nowMs: 60_000 });
  expect(await client.digest()).toBe(digest);
});

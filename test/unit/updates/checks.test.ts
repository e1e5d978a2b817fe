import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { StateFile } from '../../../daemon/system/state.ts';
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

test.each([
  ['4.0.9-ls285', '4.0.9-ls284 4.0.9-ls290 4.0.9-develop-ls300', ['4.0.9-ls290']],
  ['1.26.2-r0-ls340', '1.26.3-r1-ls370 2.0.0-r0-ls400', ['1.26.3-r1-ls370', '2.0.0-r0-ls400']],
  ['10.9.1ubu2204-ls10', '10.10.7ubu2404-ls70', ['10.10.7ubu2404-ls70']],
  ['1.41.3-a0bfb8370-ls251', '1.42.1-4e8b05daf-ls280', ['1.42.1-4e8b05daf-ls280']],
  [
    '17.2-alpine3.20',
    '17.6-alpine3.21 17.6-alpine3.22 17.7-alpine 18-alpine3.22',
    ['17.6-alpine3.22'],
  ],
  ['16.4.0-debian-11-r5', '16.6.0-debian-12-r0', ['16.6.0-debian-12-r0']],
  ['2.14-pg16', '2.17-pg16 2.18-pg17', ['2.17-pg16']],
  ['1.0-arm32v6', '1.1-arm32v7', []],
])('build numbers in the suffix of %s may change, but not the variant', (tag, all, newer) => {
  expect(newerTags(tag, all.split(' '))).toEqual(newer);
});

test.each([
  ['24.04', '', ''],
  ['26.04', 'RUN a', ''],
  ['15.6', 'LABEL VERSION=15.6; ADD a; CMD [sh]; RUN a', ''],
  ['9', '/bin/sh -c #(nop)  LABEL VERSION="9" a=b; /bin/sh -c #(nop)  CMD [sh]; COPY a', ''],
  ['2.1', 'LABEL VERSION=24.04; ADD a; CMD [sh]; RUN a', '2'],
  ['2.1', 'ADD a; CMD [sh]; LABEL VERSION=2.1; RUN a; ENTRYPOINT [a]; CMD [b]', '2'],
])('the label %s after the steps `%s` shows the major version "%s"', (version, steps, major) => {
  const label = 'org.opencontainers.image.version';
  const history = steps.split('; ').map((step) => ({
    created_by: step.replace('VERSION', label),
    empty_layer: !/^(RUN|ADD|COPY)/.test(step),
  }));
  const image = { config: { Labels: { [label]: version } }, history };
  expect(declaredMajors(Buffer.from(JSON.stringify(image)))).toBe(major);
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
    clock: { wallMs: () => state.nowMs, monotonicMs: () => state.nowMs },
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

test('a long list of tags is read to its end and remembered, within a time limit', async () => {
  const state = { nowMs: 0, pageMs: 0, requests: 0 };
  const server = createServer(({ url = '' }, response) => {
    const page = Number(/last=(\d+)/.exec(url)?.[1] ?? 0) + 1;
    state.requests++;
    state.nowMs += state.pageMs;
    if (page < 52) response.setHeader('link', `</v2/app/tags/list?last=${page}>; rel="next"`);
    response.end(JSON.stringify({ tags: [page < 52 ? `pr-${page}` : 'v2.0'] }));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const clock = { wallMs: () => state.nowMs, monotonicMs: () => state.nowMs };
  const client = new RegistryClient(
    `127.0.0.1:${(server.address() as AddressInfo).port}/app:v1.0`,
    { login: null, isInsecure: true, memory: new RegistryMemory(), clock } as never,
  );
  expect([await client.tags(), await client.tags(), state.requests]).toEqual([
    ['v2.0'],
    ['v2.0'],
    52,
  ]);
  Object.assign(state, { nowMs: 86_400_000, pageMs: 200_000 });
  await expect(client.tags()).rejects.toThrow('too many tags');
});

async function clientOf(listener: RequestListener): Promise<RegistryClient> {
  const server = createServer(listener);
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const clock = { wallMs: () => 0, monotonicMs: () => 0 };
  const options = { login: null, isInsecure: true, memory: new RegistryMemory(), clock };
  const { port } = server.address() as AddressInfo;
  return new RegistryClient(`127.0.0.1:${port}/app:v1.0`, options as never);
}

test.each(['www-authenticate', 'link'])('a response with a huge %s is refused', async (name) => {
  const client = await clientOf((_, response) => {
    response.writeHead(name === 'link' ? 200 : 401, { [name]: 'a'.repeat(70_000) }).end();
  });
  await expect(client.tags()).rejects.toThrow('exceed 64 KiB');
});

test.each([
  ['195,000 tags of commits', `commit-${'a'.repeat(40)}-openvino`, 19_500, 10, 10],
  ['too many bytes', 'a'.repeat(100), 50_000, 9, 7],
  ['too many versions', '1', 100_000, 9, 3],
])('a list with %s is read within the limits', async (_, tag, count, pages, requestsMax) => {
  let requests = 0;
  const client = await clientOf((_request, response) => {
    if (++requests < pages) response.setHeader('link', '<list?last=a>; rel="next"');
    response.end(JSON.stringify({ tags: Array.from({ length: count }, () => tag) }));
  });
  const result = await client.tags().catch(String);
  expect([result, requests]).toEqual([
    pages === requestsMax ? [] : expect.stringContaining('too many tags'),
    requestsMax,
  ]);
});

test('the oldest remembered lists give way to new ones', () => {
  const memory = new RegistryMemory();
  const tags = Array.from({ length: 100_000 }, String);
  for (const name of ['a', 'b', 'a', 'c']) memory.remember(name, 1, tags);
  expect([...memory.longLists.keys()]).toEqual(['a', 'c']);
});

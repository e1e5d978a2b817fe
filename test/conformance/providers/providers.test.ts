import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { clientFor } from '../../../plugins/capacity/providers/client.ts';
import { digitalocean } from '../../../plugins/capacity/providers/digitalocean.ts';
import { hetzner } from '../../../plugins/capacity/providers/hetzner.ts';
import { RejectedRequest } from '../../../plugins/capacity/providers/provider.ts';
import { serveApi, type Json, type Route } from './api-server.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const created = '2026-01-01T00:00:00Z';
/** Two items per page, so that a few machines need several pages. */
const pageOf = (all: Json[], page: number) =>
  [all.slice(2 * page - 2, 2 * page), all.length > 2 * page] as const;

function hetznerRoutes(): Record<string, Route> {
  const all = new Map<number, Json>();
  const at = (path: string) => `hetzner.cloud.json#/paths/~1${path}`;
  const small = {
    cores: 2,
    memory: 4,
    disk: 40,
    architecture: 'x86',
    prices: [{ location: 'east', price_hourly: { gross: '0.0060' } }],
  };
  return {
    'GET /pricing': {
      operation: at('pricing/get'),
      respond: () => [200, { pricing: { currency: 'EUR' } }],
    },
    'GET /server_types': {
      operation: at('server_types/get'),
      respond: ({ query }) => [200, { server_types: query.name === 'small' ? [small] : [] }],
    },
    'POST /servers': {
      operation: at('servers/post'),
      respond: ({ body: { name, labels } }) => [
        201,
        {
          server: all.set(all.size + 1, { id: all.size + 1, name, labels, created }).get(all.size),
        },
      ],
    },
    'DELETE /servers/{id}': {
      operation: at('servers~1{id}/delete'),
      respond: ({ id }) => [all.delete(id) ? 200 : 404, {}],
    },
    'GET /servers': {
      operation: at('servers/get'),
      query: { page: { type: 'integer', minimum: 1 }, per_page: { type: 'integer', maximum: 50 } },
      respond: ({ query }) => {
        const [key, value] = query.label_selector.split('=');
        const [servers, hasMore] = pageOf(
          [...all.values()].filter(({ labels }) => labels[key] === value),
          query.page,
        );
        return [
          200,
          { servers, meta: { pagination: { next_page: hasMore ? query.page + 1 : null } } },
        ];
      },
    },
  };
}

function digitaloceanRoutes(): Record<string, Route> {
  const all = new Map<number, Json>();
  const at = (path: string) => `digitalocean.com.json#/paths/~1v2~1${path}`;
  const sizes = ['huge', 'large', 'small'].map((slug) => ({
    slug,
    vcpus: 2,
    memory: 4_096,
    disk: 40,
    price_hourly: 0.006,
    regions: ['east'],
  }));
  const list = (name: string, items: Json[], page: number): [number, Json] => {
    const [some, hasMore] = pageOf(items, page);
    return [200, { [name]: some, links: hasMore ? { pages: { next: 'http://cloud/next' } } : {} }];
  };
  return {
    'GET /sizes': {
      operation: at('sizes/get'),
      respond: ({ query }) => list('sizes', sizes, query.page),
    },
    'POST /droplets': {
      operation: at('droplets/post'),
      respond: ({ body: { name, tags } }) => [
        202,
        {
          droplet: all
            .set(all.size + 1, { id: all.size + 1, name, tags, created_at: created })
            .get(all.size),
        },
      ],
    },
    'DELETE /droplets/{id}': {
      operation: at('droplets~1{droplet_id}/delete'),
      respond: ({ id }) => [all.delete(id) ? 204 : 404],
    },
    'GET /droplets': {
      operation: at('droplets/get'),
      respond: ({ query }) =>
        list(
          'droplets',
          [...all.values()].filter(({ tags }) => tags.includes(query.tag_name)),
          query.page,
        ),
    },
  };
}

const machine = (name: string, cluster = 'ours') => ({
  name,
  labels: { 'trellis-cluster': cluster },
  size: 'small',
  userData: '#cloud-config\n',
});

describe.each([
  ['hetzner', hetzner, hetznerRoutes],
  ['digitalocean', digitalocean, digitaloceanRoutes],
] as const)('%s', { timeout: 60_000 }, (_, provider, routes) => {
  async function connect(changes = {}) {
    const { base, state, close } = await serveApi('token', routes());
    onTestFinished(() => void close());
    return {
      state,
      client: provider(
        {
          token: 'token',
          region: 'east',
          options: { ssh_keys: ['laptop'], name: 'ignored' },
          ...changes,
        },
        new Timers(systemClock),
        base,
      ),
    };
  }

  test('quotes, creates, lists and deletes with valid requests', async () => {
    const { client, state } = await connect();
    expect(await client.size('small')).toMatchObject({
      cpu: 2,
      memoryBytes: 2 ** 32,
      platform: 'linux/amd64',
      pricePerHour: 0.006,
    });
    for (const one of [
      machine('a'),
      machine('b'),
      machine('c', 'theirs'),
      machine('d'),
      machine('e'),
    ])
      await client.create(one);
    for (const id of ['2', '2']) await client.delete(id);
    expect(await client.list('trellis-cluster=ours')).toMatchObject([
      { id: '1', name: 'a', labels: { 'trellis-cluster': 'ours' }, createdAt: created },
      { name: 'd' },
      { name: 'e' },
    ]);
    expect(state.violations).toEqual([]);
  });

  test('the server notices an invalid request', async () => {
    const { client, state } = await connect({ options: { ssh_keys: 1, colour: 'red' } });
    await client.create(machine('a'));
    expect(state.violations).toEqual(
      expect.arrayContaining(['/ssh_keys must be array', 'unknown field colour']),
    );
  });

  test.each([
    [{ token: 'wrong' }, 'small', 'HTTP 401'],
    [{ token: 'a\nb' }, 'small', 'only the API token'],
    [{ region: 'west' }, 'small', 'available in east, but not in west'],
    [{}, 'tiny', 'no size tiny'],
  ])('explains %j with %s', async (changes, size, reason) => {
    await expect((await connect(changes)).client.size(size)).rejects.toThrow(reason);
  });

  test.each([
    [429, true],
    [422, true],
    [504, false],
  ])('knows after HTTP %i whether nothing was created: %s', async (failure, isCertain) => {
    const { client, state } = await connect();
    state.failure = failure;
    expect(
      await client.create(machine('a')).catch((error) => error instanceof RejectedRequest),
    ).toBe(isCertain);
  });
});

describe('a program', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-provider-'));
  afterAll(() => rmSync(dir, { recursive: true }));

  test.each([
    ['\ncat >&2; exit 75', '"token":"***","options":{"text":"$(id)"}', true],
    ['\nexit 1', 'exited with code 1', false],
    ['\necho done', 'not JSON', false],
    ['\necho {}', 'invalid: id', false],
    ['\r\necho {}\r\n', 'line endings', false],
  ])('reports %j', async (script, reason, isCertain) => {
    writeFileSync(join(dir, 'own'), `#!/bin/sh${script}`, { mode: 0o755 });
    const client = clientFor(
      { name: 'own', size: 'a', max: 1, options: '{"text":"$(id)"}' },
      '\uFEFFs3cret\r\n',
      new Timers(systemClock),
      dir,
    );
    const error = await client.create(machine('a')).catch((one) => one);
    expect([String(error), error instanceof RejectedRequest]).toEqual([
      expect.stringContaining(reason),
      isCertain,
    ]);
  });
});

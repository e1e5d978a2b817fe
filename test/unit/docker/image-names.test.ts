/** Tests the image names that `docker ps` shows, using a mock engine. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ContainerCreateOptions } from 'dockerode';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { engineRejected } from '../../../plugins/docker/engine/errors.ts';
import { ImageNames, plainName } from '../../../plugins/docker/images/image-names.ts';
import { Lifecycle } from '../../../plugins/docker/containers/lifecycle.ts';

const quiet = (): void => undefined;
const [meant, other] = ['sha256:aaaaaaaaaaaa', 'sha256:bbbbbbbbbbbb'] as const;
let stateDir: string;
/** The mock engine's image IDs by name. */
let tags: Map<string, string>;

beforeEach(() => {
  stateDir = mkdtempSync(join(tmpdir(), 'trellis-names-'));
  tags = new Map([
    [meant, meant],
    [other, other],
  ]);
});
afterEach(() => rmSync(stateDir, { recursive: true, force: true }));

const docker = {
  getImage: (name: string) => ({
    inspect: () =>
      tags.has(name)
        ? Promise.resolve({ Id: tags.get(name) })
        : Promise.reject(Object.assign(new Error('no such image'), { statusCode: 404 })),
    tag: ({ repo, tag }: { repo: string; tag: string }) =>
      Promise.resolve(tags.set(`${repo}:${tag}`, tags.get(name) ?? '')),
    remove: () => Promise.resolve(tags.delete(name)),
  }),
};
const call = async (what: string, run: (signal: AbortSignal) => unknown): Promise<unknown> => {
  try {
    return await run(new AbortController().signal);
  } catch (error) {
    throw engineRejected(what, error);
  }
};

const names = (): ImageNames =>
  new ImageNames({
    engine: { docker, call },
    context: { stateDir, log: { debug: quiet }, reportDamage: quiet },
  } as unknown as ConstructorParameters<typeof ImageNames>[0]);

test('tags an untagged image with its configured name, and remembers after a restart that Trellis added the tag', async () => {
  expect(await names().nameFor('postgres:16', meant)).toBe('postgres:16');
  expect([tags.get('postgres:16'), await names().isGiven('postgres:16')]).toEqual([meant, true]);
  // A newer image for the same tag moves the tag.
  expect(await names().nameFor('postgres:16', other)).toBe('postgres:16');
  expect(tags.get('postgres:16')).toBe(other);
  await names().takeBack(meant);
  expect(tags.has('postgres:16')).toBe(true);
  await names().takeBack(other);
  expect(tags.has('postgres:16')).toBe(false);
});

test("uses a user's tag if it matches the image, and never moves or removes it", async () => {
  tags.set('site:1', other);
  expect(await names().nameFor('site:1', meant)).toBe(null);
  expect(await names().nameFor('site:1', other)).toBe('site:1');
  expect(await names().isGiven('site:1')).toBe(false);
  await names().nameFor('site:2', meant);
  tags.set('site:2', other);
  expect([await names().nameFor('site:2', meant), await names().isGiven('site:2')]).toEqual([
    null,
    false,
  ]);
  await names().takeBack();
  expect([tags.get('site:1'), tags.get('site:2')]).toEqual([other, other]);
});

test.each([
  ['postgres', 'postgres:latest'],
  ['docker.io/library/postgres:16', 'postgres:16'],
  ['r.test:5000/a/b', 'r.test:5000/a/b:latest'],
  [`postgres:16@sha256:${'a'.repeat(64)}`, 'postgres:16'],
  // Without a tag, the image would be mistaken for `latest`.
  [`postgres@sha256:${'a'.repeat(64)}`, null],
  [`sha256:${'a'.repeat(64)}`, null],
])('lists %s as %s', (image, name) => {
  expect(plainName(image)).toBe(name);
});

test('runs the intended image even if its tag moves while the container is created', async () => {
  const made = new Map<string, string>();
  const asked: (string | undefined)[] = [];
  const engine = {
    call,
    docker: {
      ...docker,
      createContainer: ({ Image = '' }: ContainerCreateOptions) => {
        asked.push(Image);
        if (Image === 'site:1') tags.set('site:1', other);
        const id = `c${asked.length}`;
        made.set(id, tags.get(Image) ?? '');
        return Promise.resolve({ id });
      },
      listContainers: ({ filters }: { filters: { id: string[] } }) =>
        Promise.resolve([{ ImageID: made.get(filters.id[0] ?? '') }]),
      getContainer: (id: string) => ({ remove: () => Promise.resolve(made.delete(id)) }),
    },
  };
  const nothing = (): Promise<void> => Promise.resolve();
  const lifecycle = new Lifecycle({
    engine,
    context: {},
    images: { names: names() },
    volumes: { filled: nothing },
    resources: { networks: { ensure: nothing, join: nothing } },
  } as unknown as ConstructorParameters<typeof Lifecycle>[0]);
  const instance = { image: 'site:1', containerName: 'c' } as DesiredInstance;
  expect(await lifecycle.createOnly(instance, { Image: meant })).toBe('c2');
  expect([asked, [...made]]).toEqual([['site:1', meant], [['c2', meant]]]);
});

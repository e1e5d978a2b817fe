/** Tests reading the ports that a local image exposes, using a mock engine with one image. */
import { expect, test } from 'vitest';
import { defaultDockerConfig } from '../../../plugins/docker/config.ts';
import { imagesOf } from '../../../plugins/docker/images/images.ts';

test('lists the exposed ports of a local image, and none for a missing image', async () => {
  const missing = Object.assign(new Error('no such image'), { statusCode: 404 });
  const image = { Config: { ExposedPorts: { '8123/tcp': {}, '53/udp': {} } } };
  const engine = {
    call: (_what: string, run: () => unknown) => Promise.resolve(run()),
    docker: {
      getImage: (name: string) => ({
        inspect: () => (name === 'hub:1' ? Promise.resolve(image) : Promise.reject(missing)),
      }),
    },
  };
  const context = { stateDir: '/nowhere' };
  const parts = { engine, context, config: defaultDockerConfig, registry: {}, repository: 'x' };
  const images = imagesOf(parts as unknown as Parameters<typeof imagesOf>[0]);
  expect((await images.local.hints('hub:1'))?.ports).toEqual(['53/udp', '8123/tcp']);
  expect(await images.local.hints('hub:2')).toBeNull();
});

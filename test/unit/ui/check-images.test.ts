/** Tests uploading a Compose file with `build` sections in the browser, which cannot build images. */
import { afterAll, beforeEach, expect, test } from 'vitest';
import type { ImageBuild } from '../../../crdt/compose/image-build.ts';
import { FakeStorage } from './fake-storage.ts';

const real = { fetch };
for (const name of ['sessionStorage', 'localStorage'])
  Object.defineProperty(globalThis, name, { value: new FakeStorage(), configurable: true });
Object.defineProperty(globalThis, 'location', {
  value: { pathname: '/ui/' },
  configurable: true,
});
const { checkImages } = await import('../../../daemon/ui/add/prepare-file.ts');

const asked: unknown[] = [];
const host = async (address: string, { body }: { body: string }): Promise<Response> => {
  const images = (JSON.parse(body) as { images?: readonly string[] }).images ?? [];
  if (address.endsWith('image/ls')) return Response.json([{ reference: 'shop-web' }]);
  asked.push(images);
  const found = images.filter((image) => image.startsWith('r.test/'));
  return Response.json({
    endpoint: null,
    found: found.map((image) => ({ image, at: 'registry' })),
  });
};
beforeEach(() => {
  Object.assign(globalThis, { fetch: host });
  asked.length = 0;
});
afterAll(() => {
  Object.assign(globalThis, real);
  for (const name of ['sessionStorage', 'localStorage', 'location'])
    Reflect.deleteProperty(globalThis, name);
});

const build = (image: string, isFallback: boolean): ImageBuild => ({
  service: `of-${image}`,
  image,
  isFallback,
  line: 1,
  context: '.',
  dockerfile: null,
  flags: [],
  secrets: {},
});

test('accepts a file with builds if the images exist or can be pulled, and otherwise suggests `trellis apply`', async () => {
  const known = [build('shop-web', false), build('r.test/api:1', true)];
  const looks = new Map([['x:1', 'always']] as const);
  expect(await checkImages({ builds: known, looks })).toEqual({ looks: { 'x:1': 'always' } });
  expect(asked).toEqual([['r.test/api:1']]);
  const missing = [...known, build('shop-job', false), build('demo/none:1', true)];
  await expect(checkImages({ builds: missing, looks: new Map() })).rejects.toThrow(
    'of-shop-job, of-demo/none:1 must be built, but the web UI cannot build images; deploy the project from a Git repository, or run `trellis apply`',
  );
});

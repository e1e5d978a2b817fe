/** The answers are shaped as Docker's API 1.49 describes them. The test hosts' engines are older. */
import type { ImageInspectInfo } from 'dockerode';
import { expect, test } from 'vitest';
import { withCurrentImageId } from '../../../plugins/adopt/compare.ts';
import type { Container } from '../../../plugins/adopt/originals.ts';

test.each([
  ['manifest', 'new index'],
  ['another manifest', 'old index'],
])('a container of which the tag now has %s runs the %s', async (digest, expected) => {
  const platform = { os: 'linux', architecture: 'arm', variant: 'v7' };
  const container = {
    Image: 'old index',
    ImageManifestDescriptor: { digest: 'manifest', platform },
  };
  const inspect = async (_: string, option?: string) =>
    (option === '--platform=linux/arm/v7'
      ? { Id: digest, Descriptor: { digest } }
      : { Id: 'new index', Descriptor: { digest: 'new index' } }) as unknown as ImageInspectInfo;
  expect((await withCurrentImageId(container as unknown as Container, 'app', inspect)).Image).toBe(
    expected,
  );
});

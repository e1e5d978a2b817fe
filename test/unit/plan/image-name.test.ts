import { describe, expect, test } from 'vitest';
import { imageNameError } from '../../../crdt/containers/image-name.ts';

describe('image names', () => {
  test.each([
    'nginx',
    'nginx:1.27',
    'demo/site:7.1',
    'demo/my_site__x-y.z:V1.0-rc_2',
    'registry.example/team/site:1',
    'localhost/site',
    'registry.example:5000/site@sha256:'.padEnd(97, 'a'),
    'HUB.example/site:1',
    '[::1]:5000/site:1',
    `sha256:${'0f'.repeat(32)}`,
    'f'.repeat(64),
    '0123456789',
  ])('accepts %s', (name) => {
    expect(imageNameError(name)).toBe(null);
  });

  test.each([
    ['https://hub.docker.com/_/nginx', 'must be an image name, not a URL; use nginx'],
    ['https://hub.docker.com/r/grafana/loki/tags', 'not a URL; use grafana/loki'],
    ['docker://ghcr.io/a/b:1', 'use ghcr.io/a/b:1'],
    ['demo//site', 'must not have an empty path component; use demo/site'],
    ['/site', 'use site'],
    ['demo/Site:1', 'must be lowercase, except for the tag; use demo/site:1'],
    ['Demo/site:RC1', 'use demo/site:RC1'],
    ['nginx:1:2', "must have at most one tag, such as 'demo/site:7.1'"],
    ['docker pull nginx:1', 'without spaces; use nginx:1'],
    ['demo/../site', 'must be a valid image name'],
    ['site:', 'must be a valid image name'],
    ['site?x=1', 'must be a valid image name'],
    ['', 'must be a valid image name'],
    ['a'.repeat(400), 'at most 300 characters'],
  ])('rejects %s with a helpful message', (name, words) => {
    expect(imageNameError(name)).toContain(words);
  });
});

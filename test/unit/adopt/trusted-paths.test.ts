/** Root must not follow the links that a container or another user has made in a project. */
import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { projectDirectory } from '../../../daemon/cli/compose/project-directory.ts';
import { assertOwnFile, withTrustedPaths } from '../../../plugins/adopt/trusted-paths.ts';

function project() {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'trellis-paths-')));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const at = (name: string) => join(root, name);
  mkdirSync(at('shop/data'), { recursive: true });
  for (const name of ['private', 'shop/data/own']) writeFileSync(at(name), name);
  const mounts = [{ Source: at('shop/data'), RW: true }];
  return { at, files: withTrustedPaths(projectDirectory(at('shop')), at('shop'), mounts) };
}

test('follows the links of the project, but none that leaves a mount, even through another link', () => {
  const { at, files } = project();
  symlinkSync('../private', at('shop/.env'));
  symlinkSync('own', at('shop/data/inside'));
  symlinkSync(at('private'), at('shop/data/outside'));
  symlinkSync('../..', at('shop/data/up'));
  symlinkSync('data/outside', at('shop/chain'));
  expect(['.env', 'data/inside', 'missing'].map((name) => files.text(name))).toEqual([
    'private',
    'shop/data/own',
    null,
  ]);
  for (const name of ['data/outside', 'data/up/private', 'chain'])
    for (const use of ['text', 'bytes', 'pack'] as const)
      expect(() => files[use]!(name)).toThrow('a container may have made');
});

test('reads no device and no huge file, and uploads nothing that the containers lack', () => {
  const { at, files } = project();
  truncateSync(at('shop/data/own'), 1 << 30);
  for (const name of ['/dev/zero', 'data/own'])
    expect(() => files.text(name)).toThrow('not a regular file');
  expect(() => files.pack('../private')).toThrow('no container mounts');
});

test.each([symlinkSync, linkSync])('the hints file cannot be another name of a file', (link) => {
  const { at } = project();
  link(at('private'), at('shop/hints'));
  expect(() => assertOwnFile(at('shop/hints'))).toThrow('is a link');
});

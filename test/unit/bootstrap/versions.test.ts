import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { buildVersion } from '../../../bootstrap/release/build-version.ts';
import { debianVersion } from '../../../bootstrap/release/debian.ts';
import { buildAt, runningBuild } from '../../../daemon/base/running-build.ts';
import { version } from '../../../daemon/base/version.ts';
import packageJson from '../../../package.json' with { type: 'json' };

const root = path.resolve(import.meta.dirname, '../../..');

let work: string;
beforeEach(() => (work = mkdtempSync(path.join(os.tmpdir(), 'versions-'))));
afterEach(() => rmSync(work, { recursive: true, force: true }));

const sh = (script: string): string =>
  execFileSync('sh', ['-ec', script], { cwd: work, encoding: 'utf8' }).trim();

test('the version matches package.json', () => {
  expect(version).toBe(packageJson.version);
});

test('a build has the commit of a checkout or of a source archive, and none in a plain copy', () => {
  mkdirSync(path.join(work, 'bootstrap/release'), { recursive: true });
  writeFileSync(path.join(work, 'bootstrap/release/commit.txt'), '$Format:%H %ct$\n');
  cpSync(path.join(root, '.gitattributes'), path.join(work, '.gitattributes'));
  const commit = sh(`
    git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm one
    git archive --prefix=archive/ HEAD | tar -x
    mkdir copy && cp -r bootstrap copy
    git rev-parse HEAD`).slice(0, 7);
  const versions = ['.', 'archive', 'copy'].map((dir) => buildVersion(path.join(work, dir)));
  expect(versions).toEqual([`${version}+${commit}`, `${version}+${commit}`, version]);
});

test('dpkg orders builds by their time, whatever their commits, and a pre-release before its release', () => {
  const ascending = [
    debianVersion('0.2.0', 0),
    debianVersion('0.2.0+fffffff', 1_800_000_000),
    debianVersion('0.2.0+0000000', 1_800_000_001),
    debianVersion('0.2.1-rc.1', 0),
    debianVersion('0.2.1-rc.2+0000000', 1_900_000_000),
    debianVersion('0.2.1', 0),
    debianVersion('0.2.1+0000000', 1_700_000_000),
  ];
  expect(ascending[1]).toBe('0.2.0+20270115080000.fffffff-1');
  for (const [index, newer] of ascending.slice(1).entries())
    expect(spawnSync('dpkg', ['--compare-versions', ascending[index]!, 'lt', newer]).status).toBe(
      0,
    );
});

describe('the running build', () => {
  test('is the source checkout in tests', () => {
    expect(runningBuild()).toMatchObject({ home: root, content: null, installedBy: 'source' });
  });

  test('is an npm package without bundle.json, and a bundle with it', () => {
    writeFileSync(path.join(work, 'VERSION'), version);
    expect(buildAt(work)).toMatchObject({ content: null, installedBy: 'npm' });
    writeFileSync(path.join(work, 'bundle.json'), '{"content":"abc"}');
    expect(buildAt(work)).toMatchObject({ content: 'abc', installedBy: 'bundle' });
  });
});

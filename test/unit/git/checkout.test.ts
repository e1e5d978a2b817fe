/** Fetches from real repositories over HTTP, and confines what their files can name. */
import { execSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Confinement } from '../../../daemon/cli/compose/confinement.ts';
import { BadCommit, Remote } from '../../../plugins/git/remote.ts';

function directoryAfter(script: string): string {
  const top = mkdtempSync(join(tmpdir(), 'trellis-git-'));
  onTestFinished(() => rmSync(top, { recursive: true }));
  execSync(`set -e; mkdir shop; cd shop; ${script}`, { cwd: top });
  return top;
}

async function checkOut(script: string): Promise<{ tree: string; remote: Remote }> {
  const top = directoryAfter(
    `git init -qb main; ${script}; git add --ignore-removal .; git -c user.name=a -c user.email=a@example.com commit -qm "\${subject:-a}" -m body`,
  );
  const server = spawn(process.execPath, [
    'test/testbed/git-http.mjs',
    'a:b-password',
    top,
    '127.0.0.1',
    '0',
  ]);
  onTestFinished(() => void server.kill());
  const source = {
    url: `http://127.0.0.1:${Number(await once(server.stdout, 'data'))}/shop`,
    branch: 'main',
    hostKey: '',
  };
  const remote = new Remote({
    source,
    credentials: 'a:b-password',
    runDir: top,
    signal: new AbortController().signal,
  });
  await remote.checkOut(top, await remote.head(), { bytesMax: 1 << 20, filesMax: 20 });
  return { tree: join(top, 'tree'), remote };
}

test('a branch is checked out', async () => {
  const { tree, remote } = await checkOut('echo text >file');
  expect(readFileSync(join(tree, 'file'), 'utf8')).toBe('text\n');
  expect(remote.lastCommit).toEqual({ message: 'a', author: 'a' });
});

test('the subject and author of a commit are cut short and have no control characters', async () => {
  const { remote } = await checkOut(
    `touch file; subject='é\u001b${'s'.repeat(2000)}'; export GIT_AUTHOR_NAME=${'n'.repeat(150)}`,
  );
  expect(remote.lastCommit).toEqual({ message: `é ${'s'.repeat(198)}`, author: 'n'.repeat(100) });
});

test.each([
  ['head -c 3M /dev/urandom >file', 'exceeds the limit'],
  ['truncate -s 600K a b', 'exceeds the limit'],
  ['touch $(seq 30)', 'exceeds the limit'],
  [`git update-index --add --cacheinfo 160000,${'1'.repeat(40)},theme`, 'theme is a submodule'],
  ["echo pointer >file; echo 'file filter=lfs' >.gitattributes", 'uses Git LFS'],
])('the commit after `%s` is refused', async (script, message) => {
  const error = await checkOut(script).catch((cause: unknown) => cause);
  expect(String(error)).toContain(message);
  expect(error).toBeInstanceOf(BadCommit);
});

test.each([
  'ln -s /etc a',
  'ln -s .. a',
  'ln -s . a; ln -s a/.. b',
  'mkdir d; ln -s ../../missing d/a',
])('the link of `%s` is refused', (script) => {
  expect(() => new Confinement(`${directoryAfter(script)}/shop`).checkLinks()).toThrow(
    'symbolic link',
  );
});

test('a build reads only the repository, also after a link within it', () => {
  const root = `${directoryAfter('mkdir d; ln -s .. d/top; ln -s ./missing other')}/shop`;
  const confinement = new Confinement(root);
  confinement.checkLinks();
  const plain = {
    service: 'a',
    image: 'a',
    isFallback: true,
    line: 1,
    context: 'd/top',
    dockerfile: null,
    flags: [],
    secrets: {},
  };
  const build = (more: object) => confinement.confineBuild({ ...plain, ...more }, root, false);
  expect(
    build({ flags: ['--no-cache', '--secret', 'id=a,src=./key', '--build-arg', 'A=/etc'] }).flags,
  ).toContain('--pull');
  for (const more of [
    { context: 'd/top/..' },
    { context: 'git@example.com:a' },
    { dockerfile: '/etc/passwd' },
  ])
    expect(() => build(more)).toThrow('outside the repository');
  for (const flags of [
    '--ssh default',
    '--tag nginx',
    '--secret id=a,src=../key',
    '--cache-from type=local,src=/a',
    '--build-context a=oci-layout:///a',
  ])
    expect(() => build({ flags: flags.split(' ') }), flags).toThrow('outside the repository');
});

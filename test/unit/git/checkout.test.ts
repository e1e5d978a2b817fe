/** Fetches from real repositories over HTTP, and confines what their files can name. */
import { execSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { Confinement } from '../../../daemon/cli/compose/confinement.ts';
import { BadCommit, Remote } from '../../../plugins/git/remote.ts';
import { submodulesOf } from '../../../plugins/git/submodules.ts';
import { endIdleShells } from '../../../daemon/system/launcher.ts';

// Trellis runs Git with the default hash of Git 3, and an `ssh` with the options of OpenSSH 8.0 that connects nowhere.
const original = { ...process.env };
const programs = mkdtempSync(join(tmpdir(), 'trellis-ssh-'));
writeFileSync(
  join(programs, 'ssh'),
  `#!/bin/sh
case "$*" in
  '-Q kex') echo sntrup4591761x25519-sha512@tinyssh.org; exit;;
  *KexAlgorithms=^*) echo 'Bad SSH2 KexAlgorithms' >&2; exit 255;;
  *StrictHostKeyChecking=yes*git@127.0.0.1*) grep -q a:b-password "$HOME/key" && grep -q known "$HOME/hosts" || exit 255;;
  *) exit 255;;
esac
for command; do :; done
exec env -u GIT_PROTOCOL sh -c "$command"`,
  { mode: 0o755 },
);
Object.assign(process.env, { PATH: `${programs}:${original['PATH']}`, GIT_DEFAULT_HASH: 'sha256' });
endIdleShells();
afterAll(() => {
  // Assigning `process.env` itself would leave the real environment as it is.
  process.env['PATH'] = original['PATH'];
  delete process.env['GIT_DEFAULT_HASH'];
  endIdleShells();
  rmSync(programs, { recursive: true });
});

/** `repo NAME SCRIPT` commits to another repository, and `sub PATH NAME URL` adds its head as a submodule. */
const functions = `
commit() { git add --ignore-removal .; git -c user.name=a -c user.email=a@example.com commit -qm "\${subject:-a}" -m body; }
repo() ( mkdir -p ../$1; cd ../$1; [ -d .git ] || git init -qb main; eval "$2"; commit )
sub() {
  git update-index --add --cacheinfo 160000,$(git -C ../$2 rev-parse HEAD),$1
  git config -f .gitmodules submodule.$1.path $1; git config -f .gitmodules submodule.$1.url $3
}`;

function directoryAfter(script: string): string {
  const top = mkdtempSync(join(tmpdir(), 'trellis-git-'));
  onTestFinished(() => rmSync(top, { recursive: true }));
  execSync(`set -e; mkdir shop; cd shop; ${script}`, { cwd: top, env: original });
  return top;
}

async function checkOut(
  script: string,
  { isSsh = false, filesMax = 20, deadline = new AbortController().signal } = {},
): Promise<{ tree: string; remote: Remote }> {
  const top = directoryAfter(':');
  let server = `git@127.0.0.1:${top}`;
  if (!isSsh) {
    const args = ['test/testbed/git-http.mjs', 'a:b-password', top, '127.0.0.1', '0'];
    const child = spawn(process.execPath, args);
    onTestFinished(() => void child.kill());
    server = `http://127.0.0.1:${Number(await once(child.stdout, 'data'))}`;
  }
  const steps = ['set -e', functions, 'git init -qb main', script, 'commit'];
  execSync(steps.join('; '), {
    cwd: join(top, 'shop'),
    env: { ...original, server },
  });
  const remote = new Remote({
    source: { url: `${server}/shop`, branch: 'main', hostKey: isSsh ? 'known' : '' },
    credentials: 'a:b-password',
    runDir: top,
    timers: { timeout: () => deadline },
    signal: new AbortController().signal,
  });
  await remote.checkOut(top, await remote.head(), { bytesMax: 1 << 20, filesMax });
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
  [`git update-index --add --cacheinfo 160000,${'1'.repeat(40)},theme`, 'theme has no URL'],
  ["echo pointer >file; echo 'file filter=lfs' >.gitattributes", 'uses Git LFS for file'],
  ["mkdir d; touch d/key; echo 'k* filter=git-crypt' >d/.gitattributes", 'git-crypt for d/key'],
  [`repo lib "echo '* filter=crypt' >.gitattributes"; sub a lib ../lib`, 'crypt for a/'],
  [
    "repo lib 'truncate -s 400K a'; truncate -s 400K c; sub a lib ../lib; sub b lib ../lib",
    'including its submodules',
  ],
  ["repo lib 'touch $(seq 12)'; touch $(seq 12); sub a lib ../lib", 'including its submodules'],
  [
    "repo lib 'touch a'; repo mid 'sub b lib file://$PWD/../lib'; sub a mid ../mid",
    'submodule a/b has the URL file://',
  ],
  ["repo lib 'touch a'; sub a lib ../lib; echo 'update = !true' >>.gitmodules", 'a has a command'],
  [
    "repo lib 'touch a'; sub a lib ../lib; echo 'path = ../a' >>.gitmodules",
    '../a has a path that leaves',
  ],
  [
    "repo lib 'touch a'; sub a lib ../lib; ln -s . l; echo 'path = l/a' >>.gitmodules",
    'l/a has a path that leaves',
  ],
  ["repo lib 'touch a'; sub a lib ../lib; echo '[' >>.gitmodules", '.gitmodules is not valid'],
])('the commit after `%s` is refused', async (script, message) => {
  const error = await checkOut(script).catch((cause: unknown) => cause);
  expect(String(error)).toContain(message);
  expect(error).toBeInstanceOf(BadCommit);
});

test('a repository with SHA-256, and files whose filter is turned off, are checked out', async () => {
  const { tree } = await checkOut(
    "rm -r .git; git init -qb main --object-format=sha256; touch a b; printf 'a -filter\\nb filter=' >.gitattributes",
  );
  expect(existsSync(join(tree, 'b'))).toBe(true);
});

test.each([false, true])(
  'nested submodules have the commits that are named (SSH: %s)',
  async (isSsh) => {
    const { tree } = await checkOut(
      `repo icons 'echo icon >file'; repo theme 'echo old >file; sub icons icons $server/icons'
    sub web/theme theme ../theme; repo theme 'echo new >file'
    sub unused theme file:///nowhere; echo 'update = none' >>.gitmodules`,
      { isSsh },
    );
    const read = (path: string) => readFileSync(join(tree, 'web/theme', path), 'utf8');
    expect([read('file'), read('icons/file')]).toEqual(['old\n', 'icon\n']);
    expect(existsSync(join(tree, 'unused/file'))).toBe(false);
  },
);

test.each([false, true])(
  "a submodule's commit that is not pushed yet can be tried again (SSH: %s)",
  async (isSsh) => {
    const script = "repo lib 'touch a'; repo other 'touch b'; sub a other ../lib";
    const error = await checkOut(script, { isSsh }).catch((cause: unknown) => cause);
    expect(String(error)).toContain('/lib (submodule a) has no commit');
    expect(error).not.toBeInstanceOf(BadCommit);
  },
);

test('a commit has at most 100 submodules', async () => {
  const script = `repo lib 'touch a'; id=$(git -C ../lib rev-parse HEAD)
    for i in $(seq 101); do printf '[submodule "%s"]\\npath = %s\\nurl = ../lib\\n' $i $i; done >.gitmodules
    for i in $(seq 101); do printf '160000 %s\\t%s\\n' $id $i; done | git update-index --index-info`;
  await expect(checkOut(script, { isSsh: true, filesMax: 999 })).rejects.toThrow('100 submodules');
});

test('a checkout ends at its deadline', async () => {
  await expect(checkOut('touch a', { isSsh: true, deadline: AbortSignal.abort() })).rejects.toThrow(
    'exceeds the limit of 5 minutes',
  );
});

const [https, scp] = ['https://example.com/team/shop.git', 'git@example.com:team/shop.git'];

test.each<readonly [string, string, string | null]>([
  [https, '../lib.git', 'https://example.com/team/lib.git'],
  [`${https}/`, './../../a/my%20lib', 'https://example.com/a/my%20lib'],
  [https, 'https://ada@EXAMPLE.com:443/lib', 'https://example.com/lib'],
  [scp, '../../a/lib.git', 'git@example.com:a/lib.git'],
  [scp, 'ssh://git@example.com:22/a/lib', 'ssh://git@example.com/a/lib'],
  ['ssh://git@example.com/a/shop', 'git@example.com:a/lib', 'git@example.com:a/lib'],
  ['ssh://git@example.com:2222/a/shop', '../lib', 'ssh://git@example.com:2222/a/lib'],
  ['ssh://git@example.com:2222/a/shop', 'git@example.com:a/lib', null],
  ...[
    '../../../example.org/lib',
    'https://example.org/lib',
    'https://example.com@example.org/lib',
    'https://example.com.example.org/lib',
    'https://example.com:8443/lib',
    'http://example.com/lib',
    'git://example.com/lib',
    scp,
    'file:///lib',
    '/lib',
    'ext::true',
    '../lib?a=b',
  ].map((url) => [https, url, null] as const),
  ...[
    https,
    'root@example.com:lib',
    'git@example.org:lib',
    '../../-a',
    '../a@%5Bb%5D/c',
    "../a'b",
  ].map((url) => [scp, url, null] as const),
])('a submodule of %s with the URL %s comes from %s', (parent, given, url) => {
  const config = `submodule.a.b.path\na\0submodule.a.b.url\n${given}\0`;
  expect(submodulesOf(parent, config, [{ mode: '160000', id: 'c', bytes: 0, path: 'a' }])).toEqual([
    url === null
      ? { path: 'a', problem: expect.stringContaining(given) }
      : { path: 'a', url, commit: 'c' },
  ]);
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

test('a link cannot hide behind a name that is not UTF-8', () => {
  const script = String.raw`ln -s /etc "$(printf '\377')"; ln -s . "$(printf '\357\277\275')"`;
  expect(() => new Confinement(`${directoryAfter(script)}/shop`).checkLinks()).toThrow('not UTF-8');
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
  for (const value of ['BUILDKIT_SYNTAX=a.test/b', 'TRELLIS_TOKEN'])
    expect(() => build({ flags: ['--build-arg', value] }), value).toThrow('may not use');
  for (const inline of [
    '# syntax=a.test/b',
    '\uFEFF#!/bin/x\r\n#escape=`\n #\tSYNTAX = docker/dockerfile:1 x',
    '// syntax=a.test/b',
    '{ "syntax": "a.test/b" }',
  ])
    expect(() => build({ inline }), inline).toThrow('may not begin with');
  expect(() => build({ image: 'docker/dockerfile:1' })).toThrow('other builds run');
  expect(build({ inline: '# syntax=docker/dockerfile:1.2\r\nFROM a' }).flags.at(-1)).toBe(
    'BUILDKIT_SYNTAX=docker/dockerfile:1',
  );
  expect(build({ inline: '# A\n\nFROM a\n# syntax=b' }).flags.join()).not.toContain('SYNTAX');
});

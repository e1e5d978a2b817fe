/** Tests applying a new project when Docker Compose has left volumes for it on this host. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import type { ProjectGround } from '../../../daemon/answers/project.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

let dir: string;
beforeEach(() => {
  dir = path.join(mkdtempSync(path.join(tmpdir(), 'trellis-left-')), 'My_Notes');
  mkdirSync(dir);
  write('volumes: { data: , other: }');
});
afterEach(() => rmSync(path.dirname(dir), { recursive: true, force: true }));

function write(volumes: string): void {
  const services = 'services: { db: { image: "demo/db:1", volumes: ["data:/data"] } }';
  writeFileSync(path.join(dir, 'compose.yaml'), `${services}\n${volumes}\n`);
}

const host = (name: string, more: Partial<ProjectGround['hosts'][number]> = {}) => ({
  name,
  roles: [],
  isSelf: name === 'h1',
  isAlive: true,
  leaseFault: null,
  hasFiles: false,
  ...more,
});
const volume = (name: string, project: string | null = null, called: string | null = null) => ({
  name,
  directory: `/var/lib/docker/volumes/${name}/_data`,
  project,
  volume: called,
});
const left = volume('my_notes_data', 'my_notes', 'data');
const ground = (more: Partial<ProjectGround> = {}): ProjectGround => ({
  project: null,
  roles: [],
  hosts: [host('h1'), host('h2')],
  volumes: [left],
  begun: [],
  ...more,
});

async function run(of: ProjectGround, command: string, ...flags: string[]) {
  const terminal = fakeTerminal({});
  const done = { hash: null, pruned: [], pushed: [], plan: null, steps: [], changes: [] };
  const answers = {
    'project/ground': () => of,
    'desired/apply': () => done,
    'desired/diff': () => done,
    'plan/show': () => ({ ...done, id: 'a1', warnings: [], unplaceable: [] }),
  };
  const client = fakeClient(answers);
  const code = await runCli([command, '-f', dir, ...flags], terminal, () => client);
  const calls = client.asked.filter(({ call }) => call !== 'project/ground');
  return { code, said: terminal.stderr(), calls };
}

test('apply stops if a project would ignore an existing volume, and explains how to copy or skip it', async () => {
  const { code, said, calls } = await run(ground(), 'apply');
  expect([code, calls]).toEqual([3, []]);
  const target = '/srv/trellis/my-notes/volumes/data';
  expect(said).toContain('Docker on h1 has files in volume my_notes_data');
  expect(said).toContain(
    `run \`mkdir -p ${target} && cp -a ${left.directory}/. ${target}\` as root on h1, and apply again;`,
  );
  const without = await run(ground(), 'apply', '--empty');
  expect([without.code, without.calls.length]).toEqual([0, 1]);
  expect(without.calls[0]?.params).not.toHaveProperty('empty');
});

test('plan, diff and a dry run warn about the existing volume', async () => {
  for (const [command, ...flags] of [['plan'], ['diff'], ['apply', '--dry-run']] as const) {
    const { said, calls } = await run(ground(), command, ...flags);
    expect(calls, command).toHaveLength(1);
    expect(said, command).toContain('note: apply would fail: project my-notes is new');
  }
});

test.each([
  ['with that label', volume('x', 'my_notes', 'data'), true],
  ['with that name alone', volume('my_notes_data'), true],
  ['of another project', volume('blog_data', 'blog', 'data'), false],
  ['that no service mounts', volume('my_notes_other', 'my_notes', 'other'), false],
])(
  'apply stops only for volumes that the project mounts: a volume %s',
  async (_case, found, isMissed) => {
    const { code } = await run(ground({ volumes: [found] }), 'apply');
    expect(code).toBe(isMissed ? 3 : 0);
  },
);

test('finds a volume by the explicit name that the file gives it', async () => {
  write('volumes: { data: { name: notes-of-all } }');
  expect((await run(ground(), 'apply')).code).toBe(0);
  expect((await run(ground({ volumes: [volume('notes-of-all')] }), 'apply')).code).toBe(3);
  write('volumes: { data: { external: true } }');
  expect((await run(ground({ volumes: [volume('data')] }), 'apply')).code).toBe(3);
});

test('starts a project from its existing storage if the data was copied or is newer', async () => {
  const full = [host('h1', { hasFiles: true })];
  expect((await run(ground({ hosts: full, begun: ['data'] }), 'apply')).code).toBe(0);
  // One volume of the project was copied, but this one was forgotten.
  expect((await run(ground({ hosts: full, begun: ['other'] }), 'apply')).code).toBe(3);
  const elsewhere = await run(
    ground({ hosts: [host('h1'), host('h2', { hasFiles: true })] }),
    'apply',
  );
  expect(elsewhere.code).toBe(0);
  expect(elsewhere.calls[0]?.params).toMatchObject({ beginOn: 'h2' });
});

test('suggests this host if the project would otherwise start on another one', async () => {
  expect((await run(ground(), 'apply', '--begin-on', 'h2')).said).toContain(
    'apply again with --init-on h1;',
  );
  const hosts = [host('h1'), host('h2', { roles: ['web'] })];
  const roles = [{ name: 'web', hosts: ['h2'] }];
  expect((await run(ground({ hosts, roles }), 'apply')).said).toContain(
    '`trellis role add web --host h1`',
  );
});

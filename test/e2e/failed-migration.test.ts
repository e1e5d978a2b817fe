/** Tests the recovery from an update whose migration job succeeds, but whose application then fails. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { DeploymentRow } from '../../daemon/answers/deployment.ts';
import { TestCluster, type CliResult } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

/** Each image migrates the data to its own version. Only version 1 of the application works. */
const composeFile = (tag: number): string => `name: notes
services:
  migrate:
    image: notes:${tag}
    command: [sh, -c, 'cat /tag >>/data/schema; grep -qv 3 /tag || { echo column is missing; exit 1; }']
    volumes: ['data:/data']
  app:
    image: notes:${tag}
    command: [sh, -c, 'grep -q 1 /tag || exit 1; trap exit TERM; while :; do sleep 0.2; done']
    healthcheck: { test: 'true', interval: 1s }
    depends_on: { migrate: { condition: service_completed_successfully } }
    restart: always
volumes: { data: }
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1 });
  for (const tag of [1, 2, 3])
    await makeImage(cluster.bed.host(0), `notes:${tag}`, { files: { '/tag': `${tag}` } });
}, 240_000);

afterAll(() => cluster?.destroy());

function apply(tag: number, ...flags: string[]): Promise<CliResult> {
  cluster.bed.host(0).writeFile('/root/compose.yaml', composeFile(tag));
  return cluster.trellis(0, ['apply', '-f', '/root/compose.yaml', '--wait', ...flags]);
}

it('the rollback names a snapshot that has the data from before the migration', async () => {
  const host = cluster.bed.host(0);
  const schema = (): string => host.readFile('/srv/trellis/notes/volumes/data/schema');
  const first = await apply(1);
  expect(first.code, first.stdout + first.stderr).toBe(0);

  const { code, stderr } = await apply(2);
  expect([code, schema()], stderr).toEqual([1, '12']);
  expect(stderr).toContain('the job notes-migrate may have migrated');
  const [, command = ''] = /`trellis (storage rollback notes --to \S+)`/.exec(stderr) ?? [];
  expect(command, stderr).not.toBe('');
  expect((await cluster.trellis(0, ['events'])).stdout).toContain(command);

  await cluster.json(0, ['service', 'rollback', '--wait', '--yes']);
  await cluster.json(0, [...command.split(' '), '--yes']);
  expect(schema()).toBe('1');
}, 180_000);

it("a failed migration's error is in the log, and one command returns both code and data", async () => {
  const run = (line: string) => cluster.bed.host(0).mustExec(`trellis ${line} 2>&1`);
  const schema = (): string =>
    cluster.bed.host(0).readFile('/srv/trellis/notes/volumes/data/schema');
  await run(
    'project rollback notes --to $(trellis project versions notes | tail -1 | cut -c1-12) --wait --yes',
  );
  const before = schema();
  const { code, stderr } = await apply(3, '--overwrite');
  expect([code, schema()], stderr).toEqual([1, expect.stringMatching(`^${before}3+$`)]);
  expect(await run('project deployments notes --log')).toContain('| column is missing');

  const [, command] =
    /`trellis (project rollback notes --before \d+ --with-data)`/.exec(stderr) ?? [];
  expect(await run(`${command} --wait --yes`)).toContain('restored snapshot');
  expect(schema()).toMatch(/^1+$/);
  expect(await run('exec notes-app -- cat /tag')).toBe('1');

  // The code is the same now, so only the data returns.
  expect(await run(`${command} --wait --yes`)).toContain('restored snapshot');
  const [last, previous] = await cluster.json<DeploymentRow[]>(0, [
    'project',
    'deployments',
    'notes',
  ]);
  for (const one of [last, previous])
    expect(one).toMatchObject({
      trigger: 'rollback',
      message: expect.stringContaining('snapshot'),
    });
}, 300_000);

it('a deployment that only adds a migration takes a snapshot', async () => {
  const host = cluster.bed.host(0);
  const run = (line: string) => host.mustExec(`trellis ${line} 2>&1`);
  await apply(1, '--overwrite');
  const rows = '/srv/trellis/notes/volumes/data/rows';
  host.writeFile(rows, 'all');
  const job = `  purge: { image: 'notes:1', command: [sh, -c, 'echo none >/data/rows; echo purged'], restart: 'no', volumes: ['data:/data'] }\n`;
  host.writeFile('/root/compose.yaml', composeFile(1).replace('  app:\n', `${job}$&`));
  const [, number] = /deployment (\d+)/.exec(await run('apply -f /root/compose.yaml --wait')) ?? [];
  expect(host.readFile(rows)).toBe('none\n');
  expect(await run(`project deployments notes ${number} --log`)).toContain('| purged');
  await run(`project rollback notes --before ${number} --with-data --wait --yes`);
  expect(host.readFile(rows)).toBe('all');
}, 240_000);

/** Tests the first backup of a cluster with one host: installing restic, and reading a snapshot of a Compose project. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { BackupResult } from '../../plugins/backups/answers.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const options = { timeout: 180_000 };
const add = 'repository add disk /srv/backups --password-secret password'.split(' ');
/** Moves restic into a package in a local directory, and leaves the host without any package source. */
const removeRestic = `set -e; mkdir -p /srv/apt/restic/DEBIAN /srv/apt/restic/usr/bin; cd /srv/apt
  cp /usr/bin/restic restic/usr/bin; dpkg --purge restic
  printf 'Package: restic\\nVersion: 1\\nArchitecture: all\\nMaintainer: test\\nDescription: restic\\n' >restic/DEBIAN/control
  dpkg-deb -Znone -b restic restic.deb
  { cat restic/DEBIAN/control; echo Filename: ./restic.deb; stat -c 'Size: %s' restic.deb
    echo SHA256: $(sha256sum <restic.deb | cut -d' ' -f1); } >Packages
  rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /var/lib/apt/lists/*`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1, daemonEnv: relaxedTimeouts });
  await cluster.bed.host(0).mustExec('echo long-password | trellis secret put password');
}, 300_000);

afterAll(() => cluster?.destroy());

test(
  'restic is installed when it is first needed, or the error says how to install it',
  options,
  async () => {
    const host = cluster.bed.host(0);
    await host.mustExec(removeRestic, { timeoutMs: 120_000 });
    const { stderr } = await cluster.trellis(0, add);
    expect(stderr).toMatch(/failed to install restic.*; install it with: apt-get install restic/);
    host.writeFile('/etc/apt/sources.list', 'deb [trusted=yes] file:/srv/apt ./\n');
    expect(await cluster.trellis(0, add)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('installing restic'),
    });
  },
);

test.each([
  ['shop', '', 'snapshot', []],
  ['single', 'copies: 0,', 'live', [expect.stringContaining('may be inconsistent')]],
])(
  'project %s with "%s" is backed up from source %s',
  options,
  async (name, more, source, warnings) => {
    const host = cluster.bed.host(0);
    await makeImage(host, `${name}:1`, {});
    const command = `[sh, -c, 'trap exit TERM; while :; do date >>/data/log; sleep 0.2; done']`;
    host.writeFile(
      `/root/${name}/compose.yaml`,
      `x-trellis: { ${more} backup: { repository: disk, schedule: '0 0 29 2 *' } }
services: { writer: { image: '${name}:1', command: ${command}, volumes: ['data:/data'] } }
volumes: { data: }\n`,
    );
    await cluster.json(0, ['apply', '-f', `/root/${name}/compose.yaml`, '--wait']);
    await eventually(() => host.exists(`/srv/trellis/${name}/volumes/data/log`), {
      withinMs: 60_000,
    });
    const made = await cluster.json<BackupResult>(0, ['backup', 'run', name]);
    expect(made).toMatchObject({ source, warnings });
    const { stdout } = await cluster.trellis(0, ['repository', 'ls']);
    expect(stdout).toMatch(new RegExp(`${name} +disk .* ${source}.* ok `));
  },
);

test('data from before a volume was renamed does not start a project empty', options, async () => {
  const host = cluster.bed.host(0);
  const run = (line: string) => host.mustExec(`trellis ${line} --yes`, { timeoutMs: 120_000 });
  await host.mustExec('echo kept >/srv/trellis/shop/volumes/data/marker');
  await run('backup run shop');
  await run('storage snapshot shop old');
  await host.mustExec(`sed -i "s/'data:/'rows:/; s/{ data: }/{ rows: }/" /root/shop/compose.yaml`);
  await run('apply -f /root/shop/compose.yaml --wait');
  const copy = 'storage copy shop volumes/data volumes/rows';
  for (const line of [
    'backup restore shop',
    'storage rollback shop --to old',
    'backup verify shop',
  ])
    expect(await cluster.trellis(0, [...line.split(' '), '--yes']), line).toMatchObject({
      code: expect.toSatisfy((code) => code !== 0),
      stderr: expect.stringContaining(copy),
    });
  for (const line of ['project stop shop --wait', 'backup restore shop', copy]) await run(line);
  await run('project start shop --wait');
  expect(await host.mustExec('trellis exec shop-writer -- cat /data/marker')).toBe('kept\n');
});

test(
  'a job that runs again on older data waits for its dependency, or is retried',
  options,
  async () => {
    const host = cluster.bed.host(0);
    const run = (line: string) => host.mustExec(`trellis ${line} --yes`, { timeoutMs: 120_000 });
    const compose = (version: number): string => `services:
  db:
    image: shop:1
    command: [sh, -c, 'trap exit TERM; rm -f /ready; sleep 2; echo db >>/data/order; : >/ready; while :; do sleep 0.1; done']
    healthcheck: { test: [CMD, sh, -c, 'test -e /ready'], interval: 1s }
    volumes: ['data:/data']
  migrate:
    image: shop:1
    command: [sh, -c, 'echo migrate${version} >>/data/order']
    depends_on: { db: { condition: service_healthy } }
    volumes: ['data:/data']
  seed:
    image: shop:1
    command: [sh, -c, 'if [ -e /ran ] && [ ! -e /failed ]; then : >/failed; exit 1; fi; : >/ran; echo ${version} >/data/seed']
    volumes: ['data:/data']
  web:
    image: shop:1
    depends_on:
      migrate: { condition: service_completed_successfully }
      seed: { condition: service_completed_successfully }
volumes: { data: }\n`;
    for (const version of [1, 2]) {
      host.writeFile('/root/notes/compose.yaml', compose(version));
      await run('apply -f /root/notes/compose.yaml --wait');
      if (version === 1) await run('storage snapshot notes first');
    }
    await run('storage rollback notes --to first');
    const order = async () =>
      (await host.mustExec('cat /srv/trellis/notes/volumes/data/order')).trim().split('\n');
    await eventually(async () => (await order()).length === 4, { withinMs: 60_000 });
    expect(await order()).toEqual(['db', 'migrate1', 'db', 'migrate2']);
    await eventually(() => host.readFile('/srv/trellis/notes/volumes/data/seed') === '2\n', {
      withinMs: 60_000,
    });
    await run('project start notes --wait');
    expect(await run('project deployments notes')).not.toContain('unstable');
  },
);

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

/**
 * Builds a release, serves it on h1 as GitHub would, and installs it on hosts without Node.js. h1 uses the install
 * script, and h2 the RPM package. The tests share the hosts and run in order.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { buildBundle } from '../../bootstrap/release/build.ts';
import { repoDir } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { version } from '../../daemon/base/version.ts';
import { eventually } from '../await.ts';
import { cached } from '../testbed/cached-files.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

vi.setConfig({ testTimeout: 400_000 });

const slow = { timeoutMs: 900_000 };
const url = 'http://127.0.0.1:8099/owner/trellis/releases';
const served = '/srv/www/owner/trellis/releases';
const release = `${repoDir}/dist/release`;
const bundle = (arch: string): string => `trellis-${version}-linux-${arch}.tar.gz`;
const installLine = `curl -fsSL ${url}/latest/download/install.sh | sh -s -- --name testbed`;
const dir = mkdtempSync('/var/tmp/trellis-release-');
let cluster: SystemdCluster;

const here = (script: string) => mustRun('sh', ['-ec', `cd ${dir}; ${script}`], slow);
const run = (index: number, script: string) => cluster.host(index).mustExec(script, slow);
const versionOn = async (index: number) =>
  (await cluster.ask<{ version: string }>(index, 'cluster/info')).version;

async function failure(index: number, script: string): Promise<string> {
  const { code, stdout, stderr } = await cluster.host(index).exec(script, slow);
  expect(code, stdout + stderr).not.toBe(0);
  return (stdout + stderr).replaceAll(/\s+/g, ' ');
}

beforeAll(async () => {
  await here(`openssl ecparam -name prime256v1 -genkey -noout -out key.pem
    (cd ${repoDir}; npm run release -- --url ${url}/ --key ${dir}/key.pem)
    for arch in x64 arm64; do mkdir $arch; tar -xzf ${release}/${bundle('$arch')} -C $arch; done`);
  await buildBundle(`${dir}/v0.1.9`, '0.1.9', async (unpacked) => {
    await here(`cp x64/trellis/share/release.json ${unpacked}/share`);
  });
  cluster = await SystemdCluster.boot(2, ['rpm']);
  const downloads = `${cluster.host(0).rootPath}${served}/download`;
  await here(`cd v0.1.9; sha256sum *.gz >SHA256SUMS
    openssl dgst -sha256 -sign ../key.pem -out SHA256SUMS.sig SHA256SUMS
    mkdir -p ${downloads}/v${version}; cp -r ../v0.1.9 ${downloads}; cd ${release}
    cp install.sh SHA256SUMS* ${bundle('x64')} ${downloads}/v${version}
    cp *.x86_64.rpm ${cluster.host(1).rootPath}/root/trellis.rpm`);
  await run(
    0,
    `cd ${served}; mkdir latest; ln -s ../download/v${version} latest/download
    systemd-run --property=Type=forking busybox httpd -p 127.0.0.1:8099 -h /srv/www`,
  );
}, 30 * 60_000);

afterAll(async () => {
  await cluster?.destroy();
  for (const made of [dir, release]) rmSync(made, { recursive: true, force: true });
});

describe('a release', () => {
  test('has signed checksums of the bundles, the packages and the install script', async () => {
    const output = await here(`cd ${release}
      openssl dgst -sha256 -verify release-key.pem -signature SHA256SUMS.sig SHA256SUMS; sha256sum -c SHA256SUMS`);
    expect(output.match(/OK$/gm)).toHaveLength(8);
    const architectures = `for deb in ${release}/*.deb; do dpkg-deb -f $deb Architecture; done
      rpm -qp --dbpath ${dir}/rpm --qf '%{ARCH}\\n' ${release}/*.rpm`;
    expect(await here(architectures)).toBe('amd64\narm64\naarch64\nx86_64\n');
  });

  test('has bundles that differ only in Node.js', async () => {
    const differing = await here('diff -rq x64 arm64 | cut -d " " -f 2 | cut -d / -f 3-');
    expect(differing).toBe('bundle.json\nlib/node\nlib/other-node.zst\n');
    const elfMachine = await here('od -An -tx1 -j18 -N1 arm64/trellis/lib/node');
    expect(elfMachine.trim()).toBe('b7');
  });

  test('has workflows that actionlint accepts', async () => {
    const install = 'micromamba create -q -y -p "$1" --override-channels -c conda-forge actionlint';
    const programs = await cached('actionlint', install);
    expect(await here(`${programs}/bin/actionlint ${repoDir}/.github/workflows/*.yml`)).toBe('');
  });
});

describe('the installer', () => {
  const file = `${served}/latest/download/${bundle('x64')}`;

  test('refuses a changed download, and does nothing if it is truncated itself', async () => {
    await run(0, `printf x >>${file}`);
    const output = await failure(0, installLine);
    await run(0, `truncate -s -1 ${file}`);
    expect(output).toContain('does not match its checksum');
    await failure(0, installLine.replace('|', '| head -c -9 |'));
    expect(cluster.host(0).exists('/usr/local/lib/trellis')).toBe(false);
  });

  test("downloads with BusyBox's wget if curl is missing", async () => {
    const withoutCurl = `mkdir /root/bin; cd /root/bin; ln -s /usr/bin/* .; rm curl; ln -sf busybox wget; PATH=$PWD`;
    const script = `${withoutCurl}; sh ${served}/latest/download/install.sh --nmae`;
    expect(await failure(0, script)).toContain('unknown option --nmae');
  });

  test('refuses a bundle that was unpacked over another', async () => {
    await run(
      0,
      `cd /root; mkdir -p trellis/lib/ui; touch trellis/lib/ui/old.js; tar -xzf ${file}`,
    );
    expect(await failure(0, 'sh /root/trellis/share/install.sh')).toContain(
      'into an empty directory',
    );
    expect(cluster.host(0).exists('/usr/local/lib/trellis')).toBe(false);
  });

  test('installs with one line, and the host serves the published arm64 bundle', async () => {
    await failure(0, 'command -v node');
    await run(0, installLine);
    expect(await versionOn(0)).toBe(version);
    const sum = await run(
      0,
      'curl -fksS https://127.0.0.1:8443/bundle/trellis-linux-arm64.tar.gz | sha256sum',
    );
    expect(sum).toBe(await here(`sha256sum <${release}/${bundle('arm64')}`));
    const keys = cluster.host(0).readFile('/var/lib/trellis/first-keys.txt');
    cluster.passphrase = /shown only once\):\s+(\S+)/.exec(keys)![1]!;
  });
});

describe('trellis upgrade --release', () => {
  const upgrade = (to: string): string => `trellis upgrade --release ${to} --observe 0s --yes`;

  test('names a release that does not exist', async () => {
    expect(await failure(0, upgrade('9.9.9'))).toMatch(/cannot download .*v9\.9\.9.* 404/);
  });

  test('does not downgrade to an old release that is offered as the latest', async () => {
    await run(0, `ln -sfn ../download/v0.1.9 ${served}/latest/download`);
    const output = await failure(0, upgrade('latest'));
    await run(0, `ln -sfn ../download/v${version} ${served}/latest/download`);
    expect(output).toContain('runs the newer release');
  });

  test('installs a version by its number, and then the latest', async () => {
    await run(0, upgrade('v0.1.9'));
    expect(await versionOn(0)).toBe('0.1.9');
    await cluster.login(0);
    expect((await run(0, `${upgrade('latest')} 2>&1`)).match(/downloading http/g)).toHaveLength(1);
    expect(await versionOn(0)).toBe(version);
    expect(cluster.host(0).exists('/var/lib/trellis/plugins/upgrade/bundles')).toBe(false);
  });
});

describe('the RPM package', () => {
  // The dependencies are installed, but not in rpm's database.
  const rpm = 'rpm --force-debian --nodeps';
  const pids = () => run(1, 'systemctl show --value -p MainPID trellis trellis-guard | xargs');

  test('starts a daemon that joins, and that `trellis upgrade` leaves to dnf', async () => {
    expect(await run(1, 'rpm -qpR /root/trellis.rpm')).toContain('libatomic');
    await run(1, 'apt-get install -y libatomic1');
    expect(await run(1, `${rpm} -i /root/trellis.rpm`)).toContain('trellis init');
    await run(1, 'systemctl is-enabled trellis');
    await cluster.login(0);
    await run(1, (await cluster.json<{ command: string }>(0, ['invite'])).command);
    await cluster.waitReady(2);
    expect(await failure(0, 'trellis upgrade h2 --release 0.1.9 --yes')).toContain('dnf install');
    const served = await run(
      1,
      'curl -fksS https://127.0.0.1:8443/bundle/trellis-linux-x64.tar.gz | sha256sum',
    );
    expect(served).toBe(await here(`sha256sum <${release}/${bundle('x64')}`));
  });

  test('restarts the daemon and the guard when it is replaced', async () => {
    const before = (await pids()).trim().split(' ');
    await run(1, `${rpm} --reinstall /root/trellis.rpm`);
    for (const pid of (await pids()).trim().split(' ')) expect([...before, '0']).not.toContain(pid);
    await eventually(() => versionOn(1), { withinMs: 30_000 });
  });

  test('keeps the state when it is removed', async () => {
    expect(await run(1, `${rpm} -e trellis`)).toContain('still a member');
    expect(await pids()).toBe('0 0\n');
    await run(1, 'test -e /var/lib/trellis/cluster.json && test ! -e /usr/lib/trellis');
  });
});

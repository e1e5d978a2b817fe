/**
 * Tests the Debian package with apt on hosts with systemd. h1 and h3 get the package, and h2 gets the bundle from h1.
 * The tests share the hosts and run in order.
 */
import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { writeArchive, type Archive, type Bundle } from '../../bootstrap/release/archive.ts';
import { buildBundle, layOut } from '../../bootstrap/release/build.ts';
import { buildDebianPackage } from '../../bootstrap/release/debian.ts';
import { runCommand } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';
import { layOutCommit } from '../testbed/bundled-cluster.ts';
import { CounterProject } from '../testbed/counter-project.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

const all = [0, 1, 2];
const long = { timeout: 400_000 };
const slow = { timeoutMs: 200_000 };
const olderVersion = '0.1.9';
const commitSeconds = Date.UTC(2026, 5) / 1000;
// Test hosts cannot download the recommended packages.
const apt = 'DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends';

let dir: string;
let bundle: Bundle;
let current: Archive;
let cluster: SystemdCluster;
let counter: CounterProject;
let invitation: string;

async function pack(version: string, fill: (into: string) => Promise<void>): Promise<Bundle> {
  const unpacked = `${dir}/${version}`;
  mkdirSync(unpacked);
  await fill(unpacked);
  const archive = await writeArchive({ dir: unpacked, file: `${unpacked}.tar.gz`, top: 'trellis' });
  return { ...archive, version, arch: process.arch };
}

beforeAll(async () => {
  dir = mkdtempSync('/var/tmp/trellis-debian-');
  bundle = await buildBundle(dir);
  current = await buildDebianPackage(bundle, dir, commitSeconds);
  const olderBundle = await pack(olderVersion, (into) => layOut(into, olderVersion));
  const older = await buildDebianPackage(olderBundle, dir);
  cluster = await SystemdCluster.boot(3);
  for (const index of all)
    for (const [name, { file }] of Object.entries({ older, current }))
      copyFileSync(file, `${cluster.host(index).rootPath}/root/${name}.deb`);
}, 20 * 60_000);

afterAll(async () => {
  await cluster?.destroy();
  rmSync(dir, { recursive: true, force: true });
});

const run = (index: number, command: string): Promise<string> =>
  cluster.host(index).mustExec(command, slow);

const attempt = (index: number, command: string) => cluster.host(index).exec(command, slow);

const unitStates = async (index: number): Promise<string> =>
  (await attempt(index, 'systemctl is-active trellis trellis-guard')).stdout;

const containers = (index: number): Promise<string> =>
  run(index, `docker ps -q | xargs -r docker inspect -f '{{.Id}} {{.State.StartedAt}}'`);

async function versions(index: number): Promise<string[]> {
  const { version } = await cluster.ask<{ version: string }>(index, 'cluster/info');
  return [version, (await cluster.leaseStatus(index)).version];
}

describe('the package', () => {
  test('has no lintian error', long, async () => {
    const { code, stdout } = await runCommand(
      'lintian',
      ['--fail-on', 'error', current.file],
      slow,
    );
    expect(code, stdout).toBe(0);
  });

  test('is reproducible', long, async () => {
    mkdirSync(`${dir}/again`);
    const again = await buildDebianPackage(bundle, `${dir}/again`, commitSeconds);
    expect(again.sha256).toBe(current.sha256);
  });
});

describe('installing the package', () => {
  test('starts a daemon that creates a cluster and runs a project', long, async () => {
    expect(await run(0, `${apt} install /root/older.deb`)).toContain('trellis init --name NAME');
    expect(await unitStates(0)).toBe('active\nactive\n');
    await cluster.json(0, ['init', '--name', 'testbed']);
    counter = await CounterProject.apply(cluster);
    invitation = (await cluster.json<{ command: string }>(0, ['invite', '--uses', '2'])).command;
  });

  test('lets the host invite another, which gets the bundle', long, async () => {
    await run(1, invitation);
    expect(await run(1, 'cat /usr/local/lib/trellis/*/bundle.json')).toBe(
      await run(0, 'cat /usr/lib/trellis/bundle.json'),
    );
  });

  test('is refused beside a bundle, and so is the installer beside the package', long, async () => {
    const refused = await attempt(1, `${apt} install /root/current.deb 2>&1`);
    expect(refused.code).not.toBe(0);
    expect(refused.stdout).toContain('this host has Trellis from a bundle');
    await run(1, 'test ! -e /usr/lib/trellis && apt-get check && trellis info');
    expect(await attempt(0, 'sh /usr/lib/trellis/share/install.sh')).toMatchObject({
      code: 3,
      stderr: expect.stringContaining('installed from the Debian package'),
    });
  });
});

describe('a new host', () => {
  test('cannot join with 0.1.0, which is below the level of the cluster', long, async () => {
    const first = await pack('0.1.0', (into) => layOutCommit('2d496073', into, '0.1.0'));
    await cluster.runInstaller(2, [], first.file);
    cluster.host(2).writeFile('/root/invitation', invitation);
    const { code, stderr } = await attempt(2, 'trellis join --code-file /root/invitation');
    expect(stderr.replaceAll(/\s+/g, ' ')).toMatch(
      /Trellis 0\.1\.0 supports feature levels up to 6, .* is at level \d+.* install Trellis 0\.1\.9 on/,
    );
    expect(code).toBe(3);
    await run(2, 'test ! -e /var/lib/trellis/cluster.json');
    await run(2, 'sh /usr/local/lib/trellis/*/share/install.sh uninstall');
  });

  test('starts nothing if policy-rc.d forbids it', long, async () => {
    const policy = '/usr/sbin/policy-rc.d';
    await run(2, `printf '#!/bin/sh\\nexit 101\\n' >${policy} && chmod +x ${policy}`);
    await run(2, `${apt} install /root/current.deb && rm ${policy}`);
    expect(await unitStates(2)).toBe('inactive\ninactive\n');
    expect(await attempt(2, invitation)).toMatchObject({
      code: 3,
      stderr: expect.stringContaining('its daemon is not running'),
    });
    expect((await attempt(2, 'trellis info')).stderr).toContain('`systemctl start trellis`');
  });

  test('starts the daemon at boot, and joins without installing the bundle', long, async () => {
    await cluster.host(2).reboot();
    await run(2, invitation);
    await run(2, 'test ! -e /usr/local/lib/trellis');
    await cluster.waitReady(3);
    await cluster.waitVoters(3);
    expect(await versions(2)).toEqual([bundle.version, bundle.version]);
  });
});

describe('upgrading the package', () => {
  test('restarts the daemon and then the guard, but no container', long, async () => {
    expect(await counter.settledPrimary()).toBe(0);
    expect(await versions(0)).toEqual([olderVersion, olderVersion]);
    await run(0, 'systemctl disable trellis-secrets');
    const before = await containers(0);
    expect(before).not.toBe('');
    const result = await counter.writeDuring(all, async () => {
      await run(0, `${apt} install /root/current.deb`);
      await counter.settledPrimary();
    });
    expect(result).toEqual({ lost: 0, failed: 0 });
    expect(await containers(0)).toBe(before);
    expect(await versions(0)).toEqual([bundle.version, bundle.version]);
    const started = async (unit: string): Promise<number> =>
      Number(await run(0, `systemctl show --value -p ActiveEnterTimestampMonotonic ${unit}`));
    expect(await started('trellis-guard')).toBeGreaterThan(await started('trellis'));
    expect((await attempt(0, 'systemctl is-enabled trellis trellis-secrets')).stdout).toBe(
      'enabled\ndisabled\n',
    );
    expect(await run(0, 'dpkg --verify trellis')).toBe('');
  });
});

describe('removing the package', () => {
  test(
    'keeps the state and the containers, so that installing it again resumes',
    long,
    async () => {
      const before = await containers(0);
      await run(0, `${apt} remove trellis`);
      expect(await unitStates(0)).toBe('inactive\ninactive\n');
      await run(0, 'test ! -e /usr/lib/trellis && test -e /var/lib/trellis/cluster.json');
      await run(0, `${apt} install /root/current.deb`);
      expect(await counter.settledPrimary()).toBe(0);
      expect(await containers(0)).toBe(before);
    },
  );
});

describe('purging the package', () => {
  test("leaves nothing but users' data and containers", long, async () => {
    const count = await counter.increment(0);
    await run(0, 'docker run -d --name mine --network none demo/counter:1 sleep 1000');
    const refused = await attempt(0, `${apt} purge trellis`);
    expect(refused.stdout + refused.stderr).toContain('h1 has the only copy of');
    await run(0, 'test -e /var/lib/trellis/cluster.json');
    await run(0, `TRELLIS_FORCE_PURGE=1 ${apt} purge trellis`);
    // The mounts of the storage stay in /etc/fstab, from which systemd generates units.
    const leftovers = `
      find / /run -xdev \\( -path /root -o -path /srv -o -path /run/systemd/generator \\) -prune -o -name '*trellis*' -print
      systemctl list-units --all --no-legend 'trellis*'
      { nft list ruleset; iptables-save; docker ps -a; docker network ls; } 2>/dev/null | grep -i trellis
      grep -E 'trellis|internal' /etc/hosts
      { ip address show dev lo; ip route show table local; } | grep 169.254
      pgrep -af '[t]rellis/'`;
    const isClean = async (): Promise<boolean> => {
      expect((await attempt(0, leftovers)).stdout).toBe('');
      return true;
    };
    // The guard's watchdog exits by itself when its file is gone.
    await eventually(isClean, { withinMs: 10_000, everyMs: 500 });
    await run(0, 'grep localhost /etc/hosts');
    expect(await run(0, 'docker ps --format {{.Names}}')).toBe('mine\n');
    expect(await run(0, 'find /srv/trellis/counter/ -name count -exec cat {} +')).toBe(
      `${count}\n`,
    );
  });

  test('keeps the state of a bundle that was installed after its removal', long, async () => {
    await run(2, `${apt} remove trellis`);
    await cluster.runInstaller(2, [], bundle.file);
    await run(2, `${apt} purge trellis`);
    await run(2, 'test -e /var/lib/trellis/cluster.json && systemctl is-enabled trellis');
    expect(await unitStates(2)).toBe('active\nactive\n');
  });
});

/** Tests `trellis upgrade` on three hosts with systemd. The tests share the hosts and run in order. */
import { copyFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { UpgradeStatus } from '../../plugins/upgrade/answers.ts';
import { eventually } from '../await.ts';
import { BundleVariants, failsWhereMarked } from '../testbed/bundle-variants.ts';
import { CounterProject } from '../testbed/counter-project.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

const all = [0, 1, 2];
const wait = { withinMs: 120_000, everyMs: 250 };
const long = { timeout: 400_000 };
const paying = `apiVersion: trellis/v1
services:
  pay: { role: ROLE, image: demo/counter:1, count: { perHost: 1 }, secrets: [stripe] }
`;

let variants: BundleVariants;
let cluster: SystemdCluster;
let counter: CounterProject;
let containers: readonly string[];

const run = (index: number, command: string): Promise<string> =>
  cluster.host(index).mustExec(command, { timeoutMs: 150_000 });
const upgrade = (index: number, words: string) =>
  cluster.trellis(index, ['upgrade', ...words.split(' '), '--yes'], 300_000);
const status = (): Promise<UpgradeStatus> => cluster.ask(0, 'upgrade/status');

/** Asks the running processes themselves, and returns 'DAEMON GUARD' for each host. */
const versions = (): Promise<string[]> =>
  Promise.all(
    all.map(async (index) => {
      const { version } = await cluster.ask<{ version: string }>(index, 'cluster/info');
      return `${version} ${(await cluster.leaseStatus(index)).version}`;
    }),
  );
const running = (...numbers: number[]): string[] => numbers.map((n) => `1.0.${n} 1.0.${n}`);

const containerStarts = (): Promise<string[]> =>
  Promise.all(
    all.map((index) =>
      run(index, "docker ps -q | xargs -r docker inspect -f '{{.Id}} {{.State.StartedAt}}' | sort"),
    ),
  );

async function counterLease(): Promise<{ readonly host: number; readonly epoch: number }> {
  const host = await counter.settledPrimary();
  const { leases } = await cluster.leaseStatus(host);
  return { host, epoch: leases.find(({ title }) => title.includes('counter'))!.epoch };
}

async function expectNoLoss(action: () => Promise<void>): Promise<void> {
  expect(await counter.writeDuring(all, action)).toEqual({ lost: 0, failed: 0 });
  expect(await containerStarts()).toEqual(containers);
}

beforeAll(async () => {
  variants = await BundleVariants.build();
  cluster = await SystemdCluster.install({ hosts: 3, bundle: await variants.make('1.0.1') });
  const root = `${cluster.host(0).rootPath}/root`;
  copyFileSync(await variants.make('1.0.2'), `${root}/good.tar.gz`);
  copyFileSync(await variants.make('1.0.3', failsWhereMarked), `${root}/bad.tar.gz`);
  await cluster.waitVoters(3);
  counter = await CounterProject.apply(cluster);
  const [{ role }] = await cluster.ask<[{ role: string }]>(0, 'service/ls');
  await cluster.host(0).mustExec('trellis secret put stripe --volatile', { input: 'sk-volatile' });
  await cluster.mustApply(0, paying.replace('ROLE', role), ['--watch', '0s']);
  await counter.settledPrimary();
  containers = await containerStarts();
}, 20 * 60_000);

afterAll(async () => {
  await cluster?.destroy();
  variants?.remove();
});

describe('an upgrade', () => {
  test('changes no host if one of them cannot get the bundle', long, async () => {
    await run(2, 'mount -t tmpfs -o size=1m full /var/lib/trellis/blobs/parts');
    const { code, stderr } = await upgrade(0, '--all --to /root/good.tar.gz --observe 0');
    await run(2, 'umount /var/lib/trellis/blobs/parts');
    expect(stderr).toMatch(
      /0 of 3 hosts done.* failed on h3.* could not be downloaded: .*no space/,
    );
    expect(code).toBe(1);
    expect(await versions()).toEqual(running(1, 1, 1));
  });

  test('of three hosts loses no request, container, lease or secret', long, async () => {
    const before = await counterLease();
    await expectNoLoss(async () => {
      const { code, stderr } = await upgrade(0, '--all --to /root/good.tar.gz --observe 2s');
      expect(code, stderr).toBe(0);
      expect(stderr).toMatch(/h2: observing\n.*h2: done.*h3: done.*h1: done/s);
      expect(await versions()).toEqual(running(2, 2, 2));
    });
    expect(await counterLease()).toEqual(before);
    expect(await run(1, 'ls -d /usr/local/lib/trellis/*/')).toMatch(
      /^\S+\/1\.0\.1-[0-9a-f]{8}\/\n\S+\/1\.0\.2-[0-9a-f]{8}\/\n$/,
    );
    expect(await run(0, 'trellis alert ls')).not.toMatch(/reboot|vault|upgrade/);
    // Every vault host has restarted, and nobody has logged in since.
    await run(0, 'trellis service restart pay --yes --wait --watch 0s');
    const pay = '$(docker ps -q --filter label=trellis.service=pay)';
    // The replaced containers drain after the command has returned.
    for (const index of all)
      await eventually(async () => (await run(index, `echo ${pay} | wc -w`)).trim() === '1', wait);
    expect(await run(1, `docker exec ${pay} cat /run/secrets/stripe`)).toBe('sk-volatile');
    containers = await containerStarts();
  });

  test('rolls back the host on which the new daemon fails, and stops there', long, async () => {
    await run(2, 'touch /root/hold-port');
    await expectNoLoss(async () => {
      const { code, stderr } = await upgrade(0, '--all --to /root/bad.tar.gz --observe 0');
      expect(stderr).toMatch(/1 of 3 hosts done.* failed on h3.* rolled back: .*8443/);
      expect(code).toBe(1);
    });
    expect(await versions()).toEqual(running(2, 3, 2));
    const description = 'systemctl show --value -p Description trellis';
    expect(await run(1, description)).toBe('Patched daemon\n');
    expect(await run(2, description)).toBe('Trellis cluster daemon\n');
    expect((await cluster.trellis(1, ['findings'])).stdout).toContain('failed on h3');
  });

  test('is reverted from another host by `upgrade rollback`', long, async () => {
    await expectNoLoss(async () => {
      const { code, stderr } = await upgrade(1, 'rollback');
      expect(code, stderr).toBe(0);
    });
    expect(await versions()).toEqual(running(2, 2, 2));
    expect((await cluster.trellis(1, ['findings'])).stdout).not.toContain('failed on h3');
  });

  test('rolls back both processes if the new guard fails', long, async () => {
    const index = (await counter.settledPrimary()) === 1 ? 2 : 1;
    await run(index, 'rm -f /root/hold-port; touch /root/break-guard');
    const { code, stderr } = await upgrade(0, `h${index + 1} --to /root/bad.tar.gz --observe 0`);
    expect(stderr).toContain('rolled back: the new guard exited');
    expect(code).toBe(1);
    expect(await versions()).toEqual(running(2, 2, 2));
    await run(index, 'rm /root/break-guard');
  });

  test('waits while another voter is down, and rolls back when it is canceled', long, async () => {
    const stateOf = async () => (await status()).hosts[0];
    const down = (await counter.settledPrimary()) === 0 ? 2 : 0;
    await run(down, 'systemctl stop trellis-guard');
    expect((await upgrade(0, 'h2 --to /root/bad.tar.gz --detach')).code).toBe(0);
    const waiting = { state: 'waiting', details: `voter h${down + 1} is down` };
    await eventually(async () => (expect(await stateOf()).toMatchObject(waiting), true), wait);
    await run(down, 'systemctl start trellis-guard');
    await eventually(async () => (await stateOf())?.state === 'observing', wait);
    expect(await versions()).toEqual(running(2, 3, 2));
    expect((await upgrade(2, 'cancel')).code).toBe(0);
    await eventually(async () => (await stateOf())?.state === 'failed', wait);
    expect(await status()).toMatchObject({ state: 'canceled' });
    expect(await versions()).toEqual(running(2, 2, 2));
    expect(await containerStarts()).toEqual(containers);
  });

  test(
    'completes a host whose guard was not restarted after a manual installation',
    long,
    async () => {
      await run(0, 'systemctl stop trellis');
      await cluster.runInstaller(0, [], await variants.make('1.0.4'));
      expect((await versions())[0]).toBe('1.0.4 1.0.2');
      const { code, stderr } = await upgrade(0, 'h1 h2 --observe 0');
      expect(code, stderr).toBe(0);
      expect(await versions()).toEqual(running(4, 4, 2));
    },
  );
});

test('uninstalling removes both builds and the rollback unit', long, async () => {
  await run(2, 'sh /usr/local/lib/trellis/*/share/install.sh uninstall');
  expect(await run(2, "find /usr/local /etc/systemd/system -name '*trellis*'")).toBe('');
});

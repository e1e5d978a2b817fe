/** An emulated arm64 machine without Docker is the witness of two x86 servers. The tests run in order. */
import { copyFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { DoctorAnswer } from '../../daemon/answers/doctor.ts';
import type { InviteAnswer } from '../../daemon/answers/invite.ts';
import { eventually } from '../await.ts';
import { arm64System } from '../testbed/arm64-system.ts';
import { BundleVariants } from '../testbed/bundle-variants.ts';
import { CounterProject } from '../testbed/counter-project.ts';
import { MetalGuest } from '../testbed/metal-guest.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

const wait = { withinMs: 120_000, everyMs: 2_000 };
const relax = 'mkdir -p /etc/trellis; echo TRELLIS_TIMEOUT_FACTOR=8 >>/etc/trellis/daemon.env';

let variants: BundleVariants;
let cluster: SystemdCluster;
let guest: MetalGuest;
let counter: CounterProject;

async function expectHealthy(): Promise<void> {
  await eventually(async () => {
    const { code, stdout } = await cluster.trellis(0, ['status']);
    expect(code, stdout).toBe(0);
    const { checks } = await cluster.ask<DoctorAnswer>(0, 'cluster/doctor', { host: 'pi' });
    expect(JSON.stringify(checks.filter(({ result }) => result !== 'ok'))).toBe('[]');
    return true;
  }, wait);
}

beforeAll(async () => {
  const system = await arm64System();
  variants = await BundleVariants.build({ hasBothRuntimes: true });
  cluster = await SystemdCluster.install({ hosts: 2, bundle: await variants.make('1.0.1') });
  guest = await MetalGuest.bootArm64(cluster.bed, 1, system);
  copyFileSync(await variants.make('1.0.2'), `${cluster.host(0).rootPath}/root/next.tar.gz`);
  for (const host of cluster.bed.hosts) await host.mustExec(`${relax}; systemctl restart trellis`);
  await guest.waitFor(/shell ready/, 0, 180_000);
  await guest.run(`ip address add 10.44.0.100/24 dev eth0; ip link set eth0 up; ${relax}`);
}, 30 * 60_000);

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail')
    console.log(await guest.run("journalctl --no-hostname -n 80 -u 'trellis*'", 60_000));
}, 90_000);

afterAll(async () => {
  await guest?.powerCut();
  await cluster?.destroy();
  variants?.remove();
});

describe('an arm64 witness', { timeout: 15 * 60_000 }, () => {
  test('joins an x86 cluster with the printed line', async () => {
    const { command } = await cluster.json<InviteAnswer>(0, ['invite', '--witness']);
    await guest.run(command);
    expect(await guest.run('uname -m; command -v docker dockerd || true')).toBe('aarch64\n');
    await cluster.waitVoters(3);
  });

  test('is upgraded from an x86 bundle', async () => {
    const words = 'upgrade --all --to /root/next.tar.gz --observe 0 --yes'.split(' ');
    const { code, stderr } = await cluster.trellis(0, words, 12 * 60_000);
    expect(code, stderr).toBe(0);
    const upgraded = { state: 'ready', version: '1.0.2' };
    expect(await cluster.ask(0, 'host/ls')).toMatchObject([upgraded, upgraded, upgraded]);
    const guard = 'readlink /proc/$(systemctl show --value -p MainPID trellis-guard)/exe';
    expect(await guest.run(guard)).toContain('/1.0.2-');
  });

  test('gets no role, image or secret, and is healthy without Docker', async () => {
    await cluster.host(0).mustExec('trellis secret put token', { input: 'a-secret-value' });
    counter = await CounterProject.apply(cluster, 'x-trellis: { lease: { profile: fenced } }');
    await counter.settledPrimary();
    expect(await cluster.ask(0, 'host/show', { host: 'pi' })).toMatchObject({
      state: 'ready',
      roles: [],
      engine: 'absent',
    });
    const [{ manifest }] = await cluster.ask<[{ manifest: string }]>(0, 'image/ls');
    const list = 'find /var/lib/trellis -type f';
    const [onServer, onWitness] = [await cluster.host(1).mustExec(list), await guest.run(list)];
    for (const name of [manifest, '/vault/'])
      expect.soft([onServer.includes(name), onWitness.includes(name)], name).toEqual([true, false]);
    await expectHealthy();
  });

  test('casts the deciding vote in a failover', async () => {
    const primary = await counter.settledPrimary();
    const standby = 1 - primary;
    await guest.beside('ip link set $tap down');
    await cluster.host(primary).powerCut();
    await eventually(async () => !(await cluster.leaseStatus(standby)).hasQuorum, wait);
    expect(await counter.increment(standby)).toBeNull();
    await guest.beside('ip link set $tap up');
    expect(await eventually(() => counter.increment(standby), wait)).toBeGreaterThan(1);
    await cluster.powerOn(primary);
    expect(await counter.settledPrimary()).toBe(standby);
  });
});

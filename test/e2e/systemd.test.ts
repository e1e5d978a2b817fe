/**
 * Tests the lifecycle of a cluster on hosts with systemd: installed from the last release, upgraded, used, rebooted and
 * uninstalled. The tests share three hosts and run in order.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { writeArchive } from '../../bootstrap/release/archive.ts';
import { repoDir } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';
import { layOutCommit } from '../testbed/bundled-cluster.ts';
import { CounterProject } from '../testbed/counter-project.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';
import { tourLines } from '../testbed/tour.ts';

/** The last release that does not install `trellis-containers.service`. */
const previousRelease = '2d496073';
const all = [0, 1, 2];
const long = { timeout: 400_000 };

let cluster: SystemdCluster;
let counter: CounterProject;

beforeAll(async () => {
  const dir = mkdtempSync('/var/tmp/trellis-release-');
  try {
    await layOutCommit(previousRelease, `${dir}/trellis`, '0.0.1');
    const bundle = `${dir}/trellis.tar.gz`;
    await writeArchive({ dir: `${dir}/trellis`, file: bundle, top: 'trellis' });
    cluster = await SystemdCluster.install({ hosts: 3, bundle });
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  // In that release, a daemon can miss the port of a guard that was started before the host joined.
  await Promise.all(all.map((index) => run(index, 'systemctl restart trellis')));
  await cluster.waitVoters(3);
  [counter] = await Promise.all([CounterProject.apply(cluster), cluster.checkoutBundle()]);
}, 20 * 60_000);

afterAll(() => cluster?.destroy());

const run = (index: number, command: string): Promise<string> =>
  cluster.host(index).mustExec(command, { timeoutMs: 150_000 });

const othersThan = (index: number): number[] => all.filter((other) => other !== index);

/** Returns the response of the counter's published port over IPv6, or '' if there is none. */
const overIpv6 = async (index: number): Promise<string> =>
  (await cluster.host(index).exec(['curl', '-sm2', 'http://[::1]:8090/'])).stdout;

/** Expects every run of the counter since the log was cleared to have completed its stop handler. */
async function expectCleanStops(primary: number): Promise<void> {
  const log = await counter.inContainer(primary, 'cat /data/log; echo started >/data/log');
  const units = ['-u', 'trellis', '-u', 'trellis-guard', '-u', 'trellis-containers'];
  const journals = await Promise.all(
    all.map((index) => cluster.host(index).journal('-o', 'short-precise', '-n', '150', ...units)),
  );
  expect(log, journals.join('\n')).toMatch(/^(started\nstopped\n)+started\n$/);
}

/** Returns the journal of the previous boot, starting at its shutdown. */
async function shutdownJournal(index: number): Promise<string> {
  const journal = await cluster.host(index).journal('--boot=-1');
  const start = journal.indexOf('Stopping trellis-shutdown.service');
  expect(start).toBeGreaterThan(0);
  return journal.slice(start);
}

describe('an upgrade', () => {
  test('rewrites the units, restarts no container and fails no request', long, async () => {
    const primary = await counter.settledPrimary();
    const result = await counter.writeDuring(all, async () => {
      for (const index of all) {
        await run(index, 'systemctl stop trellis');
        await cluster.runInstaller(index, []);
        await run(index, 'systemctl restart trellis-guard');
        await counter.settledPrimary();
      }
    });
    expect(result).toEqual({ lost: 0, failed: 0 });
    expect(await counter.inContainer(primary, 'cat /data/log')).toBe('started\n');
    for (const index of all) {
      expect(await run(index, 'systemctl is-active trellis-containers')).toBe('active\n');
      expect((await cluster.leaseStatus(index)).version).not.toBe('0.0.1');
    }
  });
});

describe('an installed host', () => {
  test('runs the README tour and serves a site', long, async () => {
    const root = `${cluster.host(0).rootPath}/root`;
    await mustRun('cp', ['-r', `${repoDir}/bootstrap`, root]);
    const printed: string[] = [];
    for (const line of tourLines())
      printed.push(await run(0, `cd /root && ${line.replace(/^npx /, '')}`));
    expect(printed).toContain('Hello from Trellis, visitor 1\n');
    expect(printed).toContain('Welcome from Trellis, visitor 2\n');
    await run(0, 'trellis site add counter.test --service counter-app --tls off --yes');
    const url = `http://${cluster.host(0).ip}/`;
    const visit = ['curl', '-fsm2', '--noproxy', '*', '-H', 'Host: counter.test', url];
    await eventually(async () => (await cluster.onLan(visit)).stdout === 'ok\n', {
      withinMs: 30_000,
      everyMs: 250,
    });
  });

  test('accepts commands as soon as systemctl has started the daemon', async () => {
    await run(1, 'systemctl stop trellis');
    expect((await cluster.trellis(1, ['info'])).stderr).toContain('`systemctl start trellis`');
    await cluster.host(1).mustExec('systemctl start trellis');
    await expect(cluster.ask(1, 'cluster/info')).resolves.toBeDefined();
  });

  test('serves a published port over IPv6 while its daemon stops and starts', long, async () => {
    const index = othersThan(await counter.settledPrimary())[0]!;
    const proxy = 'ss -6Hltnp sport = 8090 | grep -o "docker-proxy.,pid=[0-9]*"';
    const before = await run(index, proxy);
    await run(index, 'systemctl stop trellis');
    expect(await overIpv6(index)).toBe('ok\n');
    await run(index, 'systemctl start trellis');
    await counter.settledPrimary();
    expect(await run(index, proxy)).toBe(before);
  });

  test('keeps a project reachable on every host while its guard is stopped', long, async () => {
    const primary = await counter.settledPrimary();
    const { name, epoch } = (await cluster.leaseStatus(primary)).leases.find(({ title }) =>
      title.includes('counter'),
    )!;
    const result = await counter.writeDuring(all, async () => {
      await run(primary, 'systemctl stop trellis-guard');
      await eventually(
        async () =>
          JSON.stringify(await cluster.ask(primary, 'alert/ls')).includes(
            'systemctl start trellis-guard',
          ),
        { withinMs: 60_000, everyMs: 500, what: 'an alert reports the stopped guard' },
      );
      for (const index of all)
        expect(await cluster.ask(index, 'lease/ls')).toContainEqual(
          expect.objectContaining({
            name,
            epoch,
            holder: cluster.host(primary).name,
            state: 'parked',
          }),
        );
      await run(primary, 'systemctl start trellis-guard');
      expect(await counter.settledPrimary()).toBe(primary);
    });
    expect(result).toEqual({ lost: 0, failed: 0 });
  });

  test('sandboxes the daemon', async () => {
    const report = await run(0, 'systemd-analyze security --no-pager trellis');
    expect(Number(/exposure level for trellis.service: ([\d.]+)/.exec(report)?.[1])).toBeLessThan(
      7.5,
    );
  });
});

describe('no write is lost', () => {
  test('when the primary powers off: another host takes over', long, async () => {
    const primary = await counter.settledPrimary();
    const result = await counter.writeDuring(othersThan(primary), () =>
      cluster.host(primary).powerOff(),
    );
    expect(result.lost).toBe(0);
    for (const index of othersThan(primary)) expect(await overIpv6(index)).toBe('ok\n');
    await cluster.powerOn(primary);
    await expectCleanStops(await counter.settledPrimary());
    const journal = await shutdownJournal(primary);
    expect(journal).toContain('Stopped trellis-lb.service');
    expect(journal).not.toMatch(/Start(ing|ed) trellis-lb|load balancer error/);
    expect(journal.indexOf('Stopping trellis-lb.service')).toBeGreaterThan(
      journal.indexOf('Stopped trellis.service'),
    );
  });

  test('when the primary reboots while its daemon is stopped', long, async () => {
    const primary = await counter.settledPrimary();
    await counter.inContainer(primary, 'echo 3 >/data/stop-seconds');
    const result = await counter.writeDuring(all, async () => {
      await run(primary, 'systemctl stop trellis');
      await cluster.reboot(primary);
    });
    expect(result.lost).toBe(0);
    await expectCleanStops(await counter.settledPrimary());
    const journal = await cluster.host(primary).journal('-b-1', '-u', 'trellis-guard', '-o', 'cat');
    expect(journal).toMatch(/^guard\.parked leases=\d isParked=true$/m);
  });

  test('when all hosts reboot at once and a container needs 95 s to stop', long, async () => {
    await counter.inContainer(await counter.settledPrimary(), 'echo 95 >/data/stop-seconds');
    const result = await counter.writeDuring(all, () => cluster.reboot(...all));
    expect(result.lost).toBe(0);
    await expectCleanStops(await counter.settledPrimary());
  });

  test('when the other hosts shut down first and the primary boots last', long, async () => {
    const primary = await counter.settledPrimary();
    const others = othersThan(primary);
    await counter.inContainer(primary, 'echo 3 >/data/stop-seconds');
    const result = await counter.writeDuring([primary], async () => {
      await Promise.all(others.map((index) => cluster.host(index).powerOff()));
      await cluster.host(primary).powerOff();
      await Promise.all(others.map((index) => cluster.powerOn(index)));
      await cluster.powerOn(primary);
    });
    expect(result.lost).toBe(0);
    await expectCleanStops(await counter.settledPrimary());
  });

  test('when all hosts lose power and the primary boots last', long, async () => {
    const primary = await counter.settledPrimary();
    const others = othersThan(primary);
    const reasons = async (index: number): Promise<string> =>
      (await cluster.leaseStatus(index)).leases.map(({ why }) => why).join();
    const result = await counter.writeDuring(all, async () => {
      await Promise.all(all.map((index) => cluster.host(index).powerCut()));
      await Promise.all(others.map((index) => cluster.powerOn(index)));
      // The environment is still below feature level 8, so a standby must hear from the primary after a restart.
      const refusal = 'no in-sync replica of counter';
      for (const index of others)
        await expect.poll(() => reasons(index), { timeout: 30_000 }).toContain(refusal);
      await cluster.powerOn(primary);
    });
    expect(result.lost).toBe(0);
    expect(await counter.settledPrimary()).toBe(primary);
  });
});

describe('a host whose guard has died', () => {
  test('shuts down even though its containers are frozen', long, async () => {
    const primary = await counter.settledPrimary();
    const host = cluster.host(primary);
    host.writeFile(
      '/run/systemd/system/trellis-guard.service.d/once.conf',
      '[Service]\nRestart=no\n',
    );
    await run(
      primary,
      'systemctl daemon-reload && systemctl kill --kill-who=main -s KILL trellis-guard',
    );
    await eventually(async () => (await counter.increment(primary)) === null, { withinMs: 30_000 });
    await host.powerOff(60_000);
    await cluster.powerOn(primary);
    expect(await shutdownJournal(primary)).toContain('shutdown.killing-frozen-processes');
    await counter.settledPrimary();
  });
});

describe('uninstalling', () => {
  test('leaves nothing but user data, and the host can be installed again', long, async () => {
    const host = cluster.host(2);
    const uninstall = 'sh /usr/local/lib/trellis/install.sh uninstall --force';
    const { code, stderr } = await host.exec(uninstall, { timeoutMs: 150_000 });
    // A notice about storage that no other host has is not an error.
    expect([code, stderr]).toEqual([
      0,
      expect.not.stringMatching(/(?<!its services )cannot|failed/i),
    ]);
    const leftovers = `
      find / /run -xdev \\( -path /root -o -path /srv \\) -prune -o \\( -name '*trellis*' -o -name .nft.history \\) -print
      systemctl list-units --all --no-legend 'trellis*'
      { nft list ruleset; iptables-save; docker ps -a; } 2>/dev/null | grep -i trellis
      ss -6Hltn sport = 8090
      pgrep -af '[t]rellis/'`;
    expect((await host.exec(leftovers)).stdout).toBe('');
    await cluster.runInstaller(2, ['--name', 'again']);
    await cluster.waitAsDesired(2);
  });
});

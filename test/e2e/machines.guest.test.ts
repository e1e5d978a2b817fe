/**
 * Tests a user's first steps on typical machines, starting from a minimal Debian: the README tour, a three-host
 * cluster, images, service names, an exclusive service, an upgrade and uninstalling. `machines` lists how the machines
 * differ.
 */
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { writeArchive } from '../../bootstrap/release/archive.ts';
import { layOut } from '../../bootstrap/release/build.ts';
import { repoDir } from '../../bootstrap/local-cluster/local-host.ts';
import type { DoctorAnswer } from '../../daemon/answers/doctor.ts';
import type { ServiceDetails } from '../../daemon/answers/service.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { testSize } from '../run/test-size.ts';
import { BareCluster } from '../testbed/bare-cluster.ts';
import { counterImage, counterService, counterStorage, Tenures } from '../testbed/counter.ts';
import { webImage } from '../testbed/image.ts';
import { machines } from '../testbed/machines.ts';
import { tourLines } from '../testbed/tour.ts';

const nextRelease = '0.1.1-next';
const desired = `apiVersion: trellis/v1
services:
  site:
    { role: main, image: 'demo/plain:1', count: { perRole: { min: 3, max: 3 } }, ports: [{ name: http, container: 80 }], stopGrace: 1s }${counterService({ isStored: true, role: 'main' })}
storage:${counterStorage.replace('role: data', 'role: main')}
`;

let dir: string;
let archive: string;

beforeAll(async () => {
  dir = mkdtempSync('/var/tmp/trellis-next-');
  const unpacked = path.join(dir, 'trellis');
  mkdirSync(unpacked);
  await layOut(unpacked, nextRelease);
  archive = path.join(dir, 'next.tar.gz');
  await writeArchive({ dir: unpacked, file: archive, top: 'trellis' });
}, 240_000);

afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** Other tests already cover Debian 12 and 13 with the classic image store. */
const differing = machines.filter(({ imageStore }) => imageStore === 'containerd').slice(0, 1);
const tried = testSize({ quick: differing, full: differing, soak: machines });

describe.each(tried)('on $name', { timeout: 600_000 }, (machine) => {
  let cluster: BareCluster;
  let tenures: Tenures;
  /** The host that lost power. It cannot simply leave, because it may have quarantined its last writes. */
  let victim: number;

  beforeAll(async () => {
    cluster = await BareCluster.first({ hosts: 3, machine });
  }, 1_800_000);

  afterAll(() => cluster?.destroy());

  it('the README tour works as written on a freshly installed host', async () => {
    const host = cluster.bed.host(0);
    cpSync(path.join(repoDir, 'bootstrap/sample'), `${host.rootPath}/srv/t/bootstrap/sample`, {
      recursive: true,
    });
    const beganMs = performance.now();
    let pageMs = 0;
    for (const line of tourLines()) {
      const typed = line.replaceAll('npx trellis', 'trellis');
      const { code, stdout, stderr } = await host.exec(`cd /srv/t && ${typed}`, {
        timeoutMs: 180_000,
      });
      expect(code, `${line}: exit ${code}: ${stdout}${stderr}`).toBe(0);
      if (pageMs === 0 && stdout.includes('visitor 1')) pageMs = performance.now() - beganMs;
    }
    expect(pageMs).toBeGreaterThan(0);
    const total = cluster.installedInMs + Math.round(pageMs);
    console.log(
      `${machine.name}: installed in ${cluster.installedInMs} ms, first page served after ${total} ms`,
    );
    await cluster.json(0, ['down', 'sample', '--yes']);
  });

  it('joined hosts have everything that services need, and have the expected engine and packet filter', async () => {
    await cluster.joinOthers();
    for (const { index, name } of cluster.bed.hosts) {
      const { data } = await cluster.trellis(index, ['doctor', '--json']);
      const { checks } = data as DoctorAnswer;
      const wanted = ['engine', 'iptables', 'programs', 'gate', 'traffic gate'];
      const found = checks.filter((check) => wanted.includes(check.name));
      expect([name, found.filter(({ result }) => result !== 'ok')]).toEqual([name, []]);
      expect(found).toHaveLength(wanted.length);
      const host = cluster.bed.host(index);
      const engine = await host.mustExec(
        "docker info -f '{{.ServerVersion}} {{.Driver}} {{.DriverStatus}}'",
      );
      expect(engine).toMatch(new RegExp(`^${machine.engine.replace('.', '\\.')}\\.`));
      expect(engine.includes('io.containerd.snapshotter')).toBe(
        machine.imageStore === 'containerd',
      );
      expect(await host.mustExec('iptables --version')).toContain(machine.packetFilter);
    }
  });

  it('an image from one host runs on all hosts, and every container reaches its service by name', async () => {
    await webImage(cluster.bed.host(0), 'demo/plain:1', 'site');
    await cluster.json(0, ['image', 'push', 'demo/plain:1']);
    await counterImage(cluster.bed.host(0));
    await cluster.mustApply(0, desired);
    const { instances } = await cluster.json<ServiceDetails>(0, ['service', 'show', 'site']);
    expect(instances.map(({ host }) => host).toSorted()).toEqual(['h1', 'h2', 'h3']);
    for (const { instance } of instances) {
      const seen = async (): Promise<boolean> =>
        (await cluster.trellis(0, ['exec', instance, '--', 'wget', '-qO-', 'http://site/']))
          .stdout === 'site\n';
      await eventually(seen, {
        withinMs: 30_000,
        everyMs: 250,
        what: `${instance} reaches the service`,
      });
    }
  });

  it('adding a site installs haproxy on every host, and HTTPS works when the command returns', async () => {
    const first = cluster.bed.host(0);
    await first.mustExec(
      'openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=shop.test -addext subjectAltName=DNS:shop.test -keyout /tmp/key.pem -out /tmp/cert.pem',
    );
    const pem = await first.mustExec('cat /tmp/cert.pem');
    expect((await first.exec('command -v haproxy')).code).not.toBe(0);
    await cluster.json(0, ['cert', 'put', 'shop', '/tmp/cert.pem', '/tmp/key.pem']);
    await cluster.json(0, ['site', 'add', 'shop.test', '--service=site', '--tls=shop', '--yes']);
    for (const host of cluster.bed.hosts) {
      host.writeFile('/tmp/trusted.pem', `${pem}\n`);
      const visit = 'curl -fsS --cacert /tmp/trusted.pem --resolve shop.test:443:127.0.0.1';
      expect(await host.mustExec(`${visit} https://shop.test/`)).toBe('site\n');
    }
    console.log(`${machine.name}: ${await first.mustExec('haproxy -v | head -1')}`);
  });

  it('another release can be installed over this one while containers keep running', async () => {
    const host = cluster.bed.host(2);
    const started = (): Promise<string> =>
      host.mustExec("docker inspect -f '{{.Name}} {{.State.StartedAt}}' $(docker ps -q)");
    const before = await started();
    cpSync(archive, `${host.rootPath}/tmp/next.tar.gz`);
    await host.mustExec('kill $(cat /run/trellis/daemon.pid)');
    await eventually(async () => (await host.exec('pgrep -f [d]aemon.mjs')).code === 1, {
      withinMs: 30_000,
      what: 'the daemon has exited',
    });
    await host.mustExec('cd /tmp && tar -xzf next.tar.gz && sh trellis/share/install.sh', {
      timeoutMs: 120_000,
    });
    expect(await cluster.json(2, ['info'])).toMatchObject({ version: nextRelease });
    await cluster.waitReady(3);
    expect(await started()).toBe(before);
  });

  it('an exclusive service fails over with its files after a power cut, and never runs twice', async () => {
    tenures = new Tenures(cluster.bed.hosts);
    const held = async () => (await cluster.holders('storage numbers'))[0];
    victim = (await eventually(held, { withinMs: 60_000, what: 'a host holds the lease' })).index;
    const observer = (victim + 1) % 3;
    const isCopied = async (): Promise<boolean> => {
      const [row] = await cluster.ask<StorageRow[]>(observer, 'storage/ls');
      return (
        (row?.hosts ?? []).filter(({ state, isInSync }) => state === 'replica' && isInSync)
          .length === 2
      );
    };
    await eventually(isCopied, {
      withinMs: 90_000,
      everyMs: 250,
      what: 'two replicas are in sync',
    });
    await cluster.bed.host(victim).powerCut();
    const before = tenures.look().at(-1);
    const next = await eventually(
      () => tenures.look().find(({ epoch }) => epoch > (before?.epoch ?? 0)),
      { withinMs: 60_000, everyMs: 100, what: 'the counter runs on another host' },
    );
    expect(next.host).not.toBe(before?.host);
    expect(next.from).toBeGreaterThan(1);
    tenures.expectNoOverlap();
    await cluster.powerOn(victim);
    await cluster.waitReady(3);
    await eventually(isCopied, { withinMs: 90_000, what: 'two replicas are in sync again' });
  });

  it('a host that leaves keeps nothing from the cluster except its data files', async () => {
    // The first host has the only copy of the tour's data.
    const index = victim === 1 ? 2 : 1;
    const host = cluster.bed.host(index);
    await cluster.json(index, ['leave', '--yes']);
    const isClean = async (): Promise<boolean> => {
      const containers = await host.mustExec('docker ps -aq --filter label=trellis.service');
      const rules = await host.mustExec('iptables-save');
      const hasBalancer = (await host.exec('pgrep -x haproxy')).code === 0;
      return containers === '' && !/trellis/i.test(rules) && !hasBalancer;
    };
    await eventually(isClean, { withinMs: 60_000, everyMs: 250, what: 'the host is cleaned up' });
    const others = [0, 1, 2].filter((one) => one !== index);
    await cluster.waitReady(2, others);
  });

  it('uninstalling stops the load balancer even if the daemon is dead', async () => {
    const host = cluster.bed.host(0);
    const hasExited = async (pattern: string) => (await host.exec(`pgrep ${pattern}`)).code === 1;
    await eventually(async () => !(await hasExited('-x haproxy')), { withinMs: 60_000 });
    await host.mustExec("pkill -KILL -f '[d]aemon.mjs'");
    await host.mustExec('sh /usr/local/lib/trellis/*/share/install.sh uninstall --force', {
      timeoutMs: 120_000,
    });
    await eventually(() => hasExited('-x haproxy'), {
      withinMs: 30_000,
      what: 'haproxy has exited',
    });
  });
});

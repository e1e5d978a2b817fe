/** Measures network boot, installation and system updates on emulated PCs. */
import { eventually } from '../await.ts';
import { cached } from '../testbed/cached-files.ts';
import { webImage } from '../testbed/image.ts';
import { MetalGuest } from '../testbed/metal-guest.ts';
import { MetalLan, minutes } from '../testbed/metal-lan.ts';
import { longTimeoutMs, requestLoop } from '../testbed/request-loop.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { timeDebianInstaller } from './debian-installer.ts';
import { figureOf } from './row.ts';

const patiently = { withinMs: minutes(30), everyMs: 1_000 };

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return (performance.now() - startedMs) / 1_000;
}

async function downloads(context: BenchContext, { cluster, router }: MetalLan): Promise<void> {
  const nginx = await cached(
    'nginx',
    'mkdir "$1"; cd "$1"; apt-get update -qq; apt-get download -qq nginx; dpkg-deb -x *.deb .',
  );
  const host = cluster.bed.host(0);
  const hash = /trellis\.image=(\w+)/.exec(
    await router.mustExec(`curl -fs ${host.ip}:7443/boot`),
  )![1];
  const [path, bytes] = (
    await host.mustExec(`find /var/lib/trellis -name ${hash} -printf '%p %s'`)
  ).split(' ');
  host.writeFile(
    '/run/nginx.conf',
    `user root; worker_processes auto; events {} http { sendfile on; access_log off; server { listen 81; location = /files/${hash} { alias ${path}; } } }`,
  );
  await host.mustExec(
    `mkdir -p /var/lib/nginx; ${nginx}/usr/sbin/nginx -e /run/nginx.log -c /run/nginx.conf`,
  );
  const rate = async (port: number): Promise<number> =>
    (20 * Number(bytes)) /
    1e6 /
    (await seconds(() =>
      router.mustExec(
        `seq 20 | xargs -P20 -I{} curl -fso /dev/null ${host.ip}:${port}/files/${hash}`,
        { timeoutMs: minutes(5) },
      ),
    ));
  const [ours, theirs]: [number[], number[]] = [[], []];
  for (let round = 0; round < 5; round++) {
    ours.push(await rate(7443));
    theirs.push(await rate(81));
  }
  context.report('netboot-20', {
    ours: figureOf(ours),
    peers: { nginx: figureOf(theirs) },
    ok: figureOf(ours).median! >= 0.8 * figureOf(theirs).median!,
  });
}

async function update(context: BenchContext, lan: MetalLan, guest: MetalGuest): Promise<void> {
  const { cluster } = lan;
  const isReady = async () =>
    (await cluster.hosts(0)).some(
      ({ name, state }) => name === 'web-001' && ['ready', 'drained'].includes(state),
    );
  // An emulated daemon also misses heartbeats while it is busy, so only the console shows that the host has rebooted.
  const absence = async (): Promise<number> => {
    const start = guest.output.length;
    let readyMs = performance.now();
    await eventually(async () => {
      if (await isReady()) readyMs = performance.now();
      return /Welcome.*root@web-001/s.test(guest.output.slice(start));
    }, patiently);
    await eventually(isReady, patiently);
    return (performance.now() - readyMs) / 1_000;
  };
  await webImage(cluster.bed.host(0), 'demo/shop:1', 'shop');
  await lan.trellis('role add lb');
  await cluster.mustApply(
    0,
    `apiVersion: trellis/v1
roles: { web: {} }
services: { shop: { role: web, image: 'demo/shop:1', count: 1, ports: [{ name: http, container: 80 }] } }
sites: { ':8080': { service: shop } }`,
    ['--yes'],
  );
  await eventually(() => lan.router.mustExec('curl -fsm 5 http://10.44.0.1:8080/'), patiently);
  await lan.trellis('role add web');
  await lan.trellis('system build --offline');
  if ((await cluster.ps(0, 'shop'))[0]?.host !== 'web-001')
    throw new Error('shop does not run on the guest');
  await eventually(() => lan.trellis('system update --dry-run'), patiently);
  const traffic = await requestLoop(lan.router, {
    url: 'http://10.44.0.1:8080/',
    everyMs: 200,
    timeoutMs: longTimeoutMs,
    durationMaxMs: minutes(30),
  });
  const [ours] = await Promise.all([absence(), lan.trellis('system update --yes --wait')]);
  const { failed, samples } = await traffic.stop();
  context.say(`the update kept the host away for ${Math.round(ours)} s`);
  await guest.run('systemd-run --on-active=1 reboot');
  const plain = await absence();
  context.report('system-update', {
    ours: figureOf([ours]),
    peers: { reboot: figureOf([plain]) },
    ok: ours <= 1.1 * plain && failed === 0,
    note: `${failed} of ${samples.length} requests failed`,
  });
}

export const metalBenches: BenchGroup = {
  ids: ['netboot-20', 'metal-member', 'system-update'],
  async run(context) {
    const lan = await MetalLan.create(1);
    const guest = await MetalGuest.create(lan.cluster.bed, 1, { SYSTEM: '16G' });
    try {
      await lan.define();
      await lan.trellis('hw open --yes');
      if (context.wants('netboot-20')) await downloads(context, lan);
      if (!context.wants('metal-member') && !context.wants('system-update')) return;
      const ours = await seconds(() =>
        Promise.all([
          guest.powerOn({ network: true }),
          lan.trellis('hw install --next 1 --role web --yes --wait'),
        ]),
      );
      context.say(`the machine was a member after ${Math.round(ours)} s`);
      if (context.wants('system-update')) await update(context, lan, guest);
      await guest.powerCut();
      if (!context.wants('metal-member')) return;
      const theirs = await timeDebianInstaller(lan);
      context.report('metal-member', {
        ours: figureOf([ours]),
        peers: { 'debian-installer': figureOf([theirs]) },
        ok: ours <= theirs / 2,
      });
    } finally {
      await guest.powerCut();
      await lan.cluster.destroy();
    }
  },
};

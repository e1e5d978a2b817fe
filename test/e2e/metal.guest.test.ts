/** Takes emulated PCs from blank disks to members, and through updates, with real firmware, iPXE, GRUB and Linux. */
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { SystemList } from '../../plugins/metal/answers.ts';
import { eventually } from '../await.ts';
import { webImage } from '../testbed/image.ts';
import { MetalGuest } from '../testbed/metal-guest.ts';
import { debianClone, MetalLan, minutes } from '../testbed/metal-lan.ts';

const [patiently, slow] = [{ withinMs: minutes(15), everyMs: 500 }, { timeout: minutes(40) }];
let lan: MetalLan;
let guest: MetalGuest;
let photos: string;
let identity: string;

const host = (index: number) => lan.cluster.bed.host(index);
const readIdentity = () =>
  guest.run(
    'cat /etc/machine-id /etc/ssh/*ed25519_key.pub /srv/note /opt/app/note; hostname; id anna',
  );
const written = async (of: MetalGuest) => Number(await of.beside('du -m SYSTEM | cut -f1'));
const untilUpdate = (state: string) =>
  eventually(
    async () =>
      (await lan.cluster.ask<SystemList>(0, 'system/ls')).hosts.find((one) => one.state === state),
    { ...patiently, what: state },
  );
const untilServing = () =>
  eventually(
    async () => (await host(0).mustExec('curl -fsm 5 http://127.0.0.1:8080/')) === 'shop\n',
    { ...patiently, everyMs: 2_000 },
  );

beforeAll(async () => {
  lan = await MetalLan.create(2);
  await lan.trellis('host set h2 voter=never --wait');
  await lan.trellis('role add provisioner --host h1 --host h2');
  await lan.define('available: [hello, tree]');
  await lan.trellis('hw open --yes');
  guest = await MetalGuest.create(lan.cluster.bed, 1, { PHOTOS: '64M', SYSTEM: '16G' });
  photos = await guest.beside('mkfs.ext4 -qL photos PHOTOS; sha256sum PHOTOS');
}, minutes(20));

afterAll(async () => {
  await guest?.powerCut();
  await lan?.cluster.destroy();
});

describe('a BIOS machine', slow, () => {
  test('is audited although its provisioner dies during the download, and no disk changes', async () => {
    await guest.beside('tc qdisc add dev $tap root tbf rate 100mbit burst 128k latency 50ms');
    await guest.powerOn({ network: true });
    const victim =
      Number((await guest.waitFor(/downloading the system from 10\.44\.0\.(\d)/))[1]) - 1;
    await eventually(
      async () =>
        Number(await guest.beside("tc -s qdisc show dev $tap | awk '/Sent/ { print $2 }'")) > 6e7,
      patiently,
    );
    await host(victim).powerCut();
    await guest.beside('tc qdisc del dev $tap root');
    const [, id] = await guest.waitFor(/machine (\S+): hardware audit complete/);
    await lan.cluster.powerOn(victim);
    await eventually(() => lan.cluster.login(victim).then(() => true), patiently);
    const found = await lan.machine(guest.mac, 'waiting');
    expect(found).toMatchObject({
      id,
      firmware: 'BIOS',
      disks: [
        { id: 'PHOTOS', contents: 'ext4 "photos"' },
        { id: 'SYSTEM', isEmpty: true },
      ],
    });
    expect(found.timeline.map(({ text }) => text)).toContain(
      `resumed downloading the system from h${2 - victim}`,
    );
    expect([await guest.run('cat /sys/block/vd?/ro'), await written(guest)]).toEqual(['1\n1\n', 0]);
  });

  test('resumes its installation after a power cut with swapped disks, joins and runs a service', async () => {
    expect(await lan.trellis(`hw install ${guest.mac} --role web --yes`)).toContain(
      'on SYSTEM. Not touched: PHOTOS',
    );
    await lan.trellis('hw close');
    await guest.waitFor(/writing the system/);
    await guest.powerCut();
    guest.disks.reverse();
    await guest.powerOn({ network: true });
    await lan.machine(guest.mac, 'member');
    await lan.trellis('host set web-001 voter=never');
    await lan.trellis('role add lb --host h1');
    await webImage(host(0), 'demo/shop:1', 'shop');
    await lan.cluster.mustApply(
      0,
      `apiVersion: trellis/v1
roles: { web: {} }
services: { shop: { role: web, image: 'demo/shop:1', count: 1, stopGrace: 1s, ports: [{ name: http, container: 80 }] } }
sites: { ':8080': { service: shop } }`,
      ['--yes'],
    );
    await untilServing();
    expect(await lan.trellis('host show web-001')).toMatch(/disk vdb .*ext4 "photos"/);
    expect(await guest.beside('sha256sum PHOTOS')).toBe(photos);
  });

  test('installs packages from the mirror, which the plan of an update lists as lost', async () => {
    await guest.run(
      'apt-get -qq update; apt-get -qq install hello; hello; useradd anna; mkdir /opt/app; date | tee /srv/note /opt/app/note /etc/note',
    );
    identity = await readIdentity();
    await host(0).mustExec(`mount -t tmpfs none ${await debianClone()}`);
    await lan.define('packages: [tree], keep: [/opt/app]');
    await lan.trellis('system build --offline');
    expect(await lan.trellis('system diff')).toMatch(/^\+ tree \S+\n$/);
    // An emulated daemon that is fetching the new version misses heartbeats, and an update needs it online.
    const plan = await eventually(() => lan.trellis('system update --dry-run'), patiently);
    expect(plan).toContain('web-001 loses its local changes: hello, /etc/note\n');
    expect(plan).toContain('shop cannot move');
  });

  test('boots its old system after a power cut while writing, and rolls back an update without network', async () => {
    await eventually(() => lan.trellis('system update --trial 2m --yes'), patiently);
    await untilUpdate('writing');
    await guest.run('until grep -qs trellis-disk.ext4 /proc/[0-9]*/mounts; do :; done');
    await guest.powerCut();
    await guest.powerOn();
    await guest.waitFor(/root@web-001/);
    expect(await guest.run('cat /proc/cmdline /.data/b/version.json')).toMatch(/slot=a\s+null/);
    await guest.waitFor(/reboot: Restarting system/);
    await guest.beside('ip link set $tap nomaster');
    await guest.waitFor(/(Welcome to GRUB.*){3}/s);
    await guest.beside('ip link set $tap master br0');
    expect(await untilUpdate('rolled-back')).toMatchObject({
      running: 'default:1',
      other: 'default:2',
    });
    expect(await lan.trellis('system ls')).toContain('stopped with 0 of 1 host done');
  });

  test('keeps its identity and data through a good update', async () => {
    expect(await lan.trellis('system update --wait --yes')).toContain('default:2 is complete');
    expect(await readIdentity()).toBe(identity);
    expect(
      await guest.run('which hello || which tree; cat /sys/devices/virtual/watchdog/*/state'),
    ).toBe('/usr/bin/tree\ninactive\n');
    await untilServing();
  });
});

/** Each partition gets a tiny root, which prints the kernel's command line. GRUB, the kernel and the initrd are the installed ones. */
describe('the boot loader', slow, () => {
  let copy: MetalGuest;
  const inSlot = (number: number, script: string) =>
    copy.beside(
      `mkdir -p m; mount -o loop,offset=$((512 * $(partx -gro START -n ${number} SYSTEM))) SYSTEM m; ${script}; umount m`,
    );
  const tinyRoot = (
    then: string,
  ) => `mkdir -p r/sbin r/dev r/proc r/sys r/run r/usr/share/trellis; touch r/usr/share/trellis/keep; cp /bin/busybox r/sh
    printf '#!/sh\\nread line </proc/cmdline; echo "$line ready" >/dev/ttyS0; ${then}' >r/sbin/init; chmod +x r/sbin/init; mksquashfs r m/root.squashfs -noappend`;
  const hang = 'read line';

  beforeAll(async () => {
    await guest.run('sync');
    await guest.powerCut();
    copy = await MetalGuest.create(lan.cluster.bed, 2, { SYSTEM: '16G' });
    await copy.beside(`cp ${guest.dir}/SYSTEM .`);
    await inSlot(4, tinyRoot(hang));
  }, minutes(5));

  test.each([
    ['a kernel panic', tinyRoot('exit 1'), /slot=a trellis.trial.*Kernel panic/s],
    ['a hang', tinyRoot(hang), /slot=a trellis.trial.*softdog: Initiating system reboot/s],
    ['a truncated image', 'truncate -s 4k m/root.squashfs', /Trellis: failed: mount -t squashfs/],
    ['a missing kernel', 'rm m/vmlinuz', /cannot boot partition a/],
  ])('returns to the committed partition after %s', async (_, damage, symptom) => {
    onTestFinished(() => copy.powerCut());
    await inSlot(3, damage);
    await copy.beside(`at=$(head -c 20M SYSTEM | grep -abom1 '^committed=b' | cut -d: -f1)
      printf 'committed=b\\ntry=a\\nseconds=20\\n####' | dd of=SYSTEM bs=1 seek=$at conv=notrunc`);
    await copy.powerOn();
    await copy.waitFor(/slot=b ready/);
    expect(stripVTControlCharacters(copy.output)).toMatch(symptom);
  });
});

describe('with UEFI', slow, () => {
  test('a host without a boot loader is repaired in rescue, and keeps its data', async () => {
    await guest.beside('dd if=/dev/zero of=SYSTEM bs=1M seek=1 count=20 conv=notrunc');
    await lan.trellis('hw rescue web-001');
    await guest.powerOn({ isUefi: true, network: true });
    await guest.waitFor(/rescue shell/);
    expect(await guest.run('trellis live repair; efibootmgr')).toMatch(
      /BootOrder: (\w+).*Boot\1\* Trellis/s,
    );
    await guest.waitFor(/reboot: Restarting system/);
    await guest.powerCut();
    await guest.powerOn({ isUefi: true });
    await guest.waitFor(/root@web-001/);
    expect(await readIdentity()).toBe(identity);
    await guest.powerCut();
  });

  test('it is reinstalled from a range without a router, under its name, with a new key and a pool', async () => {
    const show = () => lan.cluster.json<{ node: string }>(0, ['host', 'show', 'web-001']);
    const before = await show();
    await guest.beside('truncate -s 1G SPARE');
    guest.disks.push('SPARE');
    await lan.setRouter(null);
    await lan.trellis('hw open --range 10.44.0.200-249 --yes');
    await lan.trellis('hw rescue web-001');
    await guest.powerOn({ isUefi: true, network: true });
    const { id } = await lan.machine(guest.mac, 'waiting');
    await expect(lan.trellis(`hw install ${id} --yes`)).rejects.toThrow('no empty internal disk');
    const installed = lan.trellis(`hw install ${id} --erase SYSTEM --pools --yes`);
    // The emulator would override the boot order that the installer has set.
    await Promise.race([installed, guest.waitFor(/reboot: Restarting system/)]);
    await guest.powerCut();
    await guest.powerOn({ isUefi: true });
    expect(await installed).toContain('web-001 is ready');
    expect(await show()).toMatchObject({
      roles: ['web'],
      addresses: expect.arrayContaining(['10.44.0.4']),
      node: expect.not.stringMatching(before.node),
    });
    expect(await guest.run('findmnt -no FSTYPE /srv/disks/SPARE; grep -c SPARE /etc/fstab')).toBe(
      'btrfs\n1\n',
    );
    await expect(lan.trellis('pool add web-001 --disk PHOTOS --yes')).rejects.toThrow('holds data');
    await expect(lan.trellis('pool add web-001 --erase SYSTEM --yes')).rejects.toThrow('is in use');
    expect(await guest.beside('sha256sum PHOTOS')).toBe(photos);
  });
});

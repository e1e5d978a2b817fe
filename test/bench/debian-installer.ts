/** The peer for bare-metal installation: Debian 12's preseeded installer, followed by the join command. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { cached } from '../testbed/cached-files.ts';
import { MetalGuest } from '../testbed/metal-guest.ts';
import { emulationOptions, minutes, type MetalLan } from '../testbed/metal-lan.ts';

const preseed = (server: string): string =>
  `mirror/country string manual
mirror/http/hostname string ${server}
mirror/http/directory string /debian
mirror/http/proxy string
mirror/suite string bookworm
passwd/root-password-crypted password $6$none
passwd/make-user boolean false
clock-setup/ntp boolean false
partman-auto/method string regular
partman-partitioning/confirm_write_new_label boolean true
partman/choose_partition select finish
partman/confirm boolean true
partman/confirm_nooverwrite boolean true
base-installer/kernel/image string linux-image-cloud-amd64
base-installer/install-recommends boolean false
apt-setup/services-select multiselect
apt-setup/enable-source-repositories boolean false
pkgsel/run_tasksel boolean false
pkgsel/upgrade select none
pkgsel/include string curl
grub-installer/bootdev string default
preseed/late_command string in-target systemctl mask serial-getty@ttyS0
debian-installer/add-kernel-opts string systemd.debug_shell=ttyS0
finish-install/reboot_in_progress note
debian-installer/exit/poweroff boolean true`.replaceAll(/^/gm, 'd-i ') + '\n';

/** Returns the seconds from power-on until the machine is a ready member. */
export async function timeDebianInstaller(lan: MetalLan): Promise<number> {
  const home = await cached(
    'debian-12-installer',
    `mkdir "$1"; cd "$1"; url=http://deb.debian.org/debian
    curl -fsSLo deb $url/$(curl -fsSL $url/dists/bookworm/main/binary-amd64/Packages.xz | xz -d | grep -o 'pool/.*debian-installer-12-netboot-amd64_.*')
    dpkg-deb -x deb .; mv usr/lib/debian-installer/images/12/amd64/text/debian-installer/amd64/* .; rm -r deb usr`,
  );
  // The testbed has no route to Debian's archive, so the router passes requests to this process through a Unix socket.
  const archive = createServer(({ url }, response) => {
    if (url === '/preseed') return void response.end(preseed(lan.router.ip));
    fetch(`http://deb.debian.org${url}`)
      .then(async (answer) =>
        Object.assign(response, { statusCode: answer.status }).end(await answer.bytes()),
      )
      .catch(() => response.destroy());
  });
  await once(archive.listen(`${lan.router.rootPath}/run/archive`), 'listening');
  await lan.router.spawn([
    'node',
    '-e',
    "net.createServer((one) => stream.pipeline(one, net.connect('/run/archive'), one, String)).listen(80)",
  ]);
  const guest = await MetalGuest.create(lan.cluster.bed, 9, { SYSTEM: '16G' });
  try {
    const startedMs = performance.now();
    const options = `auto=true priority=critical language=en country=US locale=C.UTF-8 keymap=us hostname=debian domain=test netcfg/get_nameservers=${lan.router.ip} url=http://${lan.router.ip}/preseed DEBIAN_FRONTEND=text --- console=ttyS0 ${emulationOptions.join(' ')}`;
    await guest.powerOn({
      more: ['-kernel', `${home}/linux`, '-initrd', `${home}/initrd.gz`, '-append', options],
    });
    const [, prompt] = await guest.waitFor(/reboot: Power down|(Prompt: )/, 0, minutes(90));
    if (prompt) throw new Error(`the installer asks a question: ${guest.output.slice(-500)}`);
    await guest.powerCut();
    await guest.powerOn();
    await guest.waitFor(/# /);
    await guest.run(
      `curl -fs --retry 60 --retry-delay 1 --retry-all-errors ${lan.router.ip}/preseed`,
    );
    await guest.run(
      (await lan.cluster.json<{ command: string }>(0, ['invite'])).command,
      minutes(30),
    );
    return (performance.now() - startedMs) / 1_000;
  } finally {
    await guest.powerCut();
    archive.close().closeAllConnections();
  }
}

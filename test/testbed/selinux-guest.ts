/**
 * An emulated Debian 12 VM (TCG, no KVM) on a testbed's LAN, with SELinux enforcing the distribution's policy, auditd,
 * firewalld and Docker. Commands run as root over SSH, so they get the SELinux domain of an administrator.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { gatewayAddress, prefixLength } from '../../bootstrap/local-cluster/lan-switch.ts';
import { mustRun, runCommand } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';
import { cached } from './cached-files.ts';
import { systemdRoot } from './systemd-root.ts';
import type { Testbed } from './testbed.ts';

export const guestAddress = '10.44.0.100';

const packages = [
  ['selinux-policy-default', 'policycoreutils', 'setools', 'auditd', 'firewalld'],
  ['udev', 'linux-image-cloud-amd64', 'tiny-initramfs', 'openssh-server', 'sudo'],
  ['restic', 'keepalived', 'dnsmasq-base', 'tgt'],
].flat();

/** Debian 12 denies these without Trellis too: firewalld's responses to Docker and root, and two steps of udev. */
const policyRepairs = `(allow firewalld_t initrc_t (dbus (send_msg)))
(allow firewalld_t unconfined_t (dbus (send_msg)))
(allow udev_t sysctl_fs_t (dir (search)))
(allow udev_t sysctl_fs_t (file (getattr ioctl open read)))
(allow udev_t self (process (setrlimit)))`;

const build = (root: string): string => String.raw`mkdir "$1"; cd "$1"
cp -a ${root} root
ssh-keygen -q -t ed25519 -N '' -f key
install -D -m 600 key.pub root/root/.ssh/authorized_keys
echo guest >root/etc/hostname
echo '127.0.0.1 localhost guest' >root/etc/hosts
echo '/dev/vda / ext4 defaults 0 0' >root/etc/fstab
printf '[Match]\nName=eth0\n[Network]\nAddress=${guestAddress}/${prefixLength}\nGateway=${gatewayAddress}\n' >root/etc/systemd/network/eth0.network
# As on RHEL.
sed -i 's|/usr/local/s*bin:||g' root/etc/sudoers
chroot root systemd-machine-id-setup
chroot root systemctl --quiet disable ufw keepalived tgt
chroot root systemctl --quiet unmask systemd-sysctl
chroot root systemctl --quiet mask serial-getty@.service getty@.service e2scrub_reap.service
chroot root mktirfs -o /initrd -m no -M no --include-modules=virtio_pci,virtio_blk "$(ls root/lib/modules)"
mv root/initrd initrd
cp root/boot/vmlinuz-* vmlinuz
sed -i '/pam_systemd\|pam_motd/d' root/etc/pam.d/common-session root/etc/pam.d/sshd
echo '${policyRepairs}' >root/root/repairs.cil
chroot root semodule -N -i /root/repairs.cil
chroot root setsebool -P -N allow_execmem on
# Labeling at the first boot would take minutes.
unshare --mount chroot root sh -ec 'mount -t proc proc /proc
  setfiles -m -F -e /proc /etc/selinux/default/contexts/files/file_contexts /'
mke2fs -q -t ext4 -d root disk.img 16G
rm -rf --one-file-system root`;

/** Returns the directory with the kernel, the initrd and the disk. The first call needs mmdebstrap and a Debian mirror. */
export async function selinuxImage(): Promise<string> {
  const script = build(await systemdRoot(packages));
  return cached(`selinux-${createHash('sha256').update(script).digest('hex').slice(0, 8)}`, script);
}

export class SelinuxGuest {
  readonly #image: string;
  readonly #console: string;
  readonly #onLan: readonly string[];
  #qemu: ChildProcess | undefined;

  constructor(image: string, bed: Testbed) {
    this.#image = image;
    this.#console = `${bed.dir}/console`;
    this.#onLan = ['-t', String(bed.switch.pid), '-n', '--'];
  }

  /** Boots the VM with the file `archive` as /dev/vdb. */
  async boot(archive: string): Promise<void> {
    const plug = 'ip tuntap add tap0 mode tap; ip link set tap0 master br0 up';
    await mustRun('nsenter', [...this.#onLan, 'sh', '-ec', plug]);
    // Without address randomization, the emulator can reuse its translations of programs.
    const speed = 'mitigations=off norandmaps tsc=reliable init_on_alloc=0';
    const kernel = `root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 ${speed}`;
    const command = [
      ['setpriv', '--pdeathsig', 'KILL', 'qemu-system-x86_64', '-machine', 'q35,accel=tcg'],
      ['-smp', '2', '-m', '2048', '-nodefaults', '-display', 'none', '-device', 'virtio-rng'],
      ['-kernel', `${this.#image}/vmlinuz`, '-initrd', `${this.#image}/initrd`],
      ['-append', `${kernel} security=selinux enforcing=1 systemd.default_timeout_start_sec=300`],
      ['-drive', `file=${this.#image}/disk.img,format=raw,if=virtio,snapshot=on`],
      ['-drive', `file=${archive},format=raw,if=virtio,readonly=on`],
      ['-netdev', 'tap,id=lan,ifname=tap0,script=no,downscript=no'],
      ['-device', 'virtio-net-pci,netdev=lan,romfile=', '-serial', `file:${this.#console}`],
    ].flat();
    this.#qemu = spawn('nsenter', [...this.#onLan, ...command], { stdio: ['ignore', 2, 2] });
    await this.#waitForBoot();
  }

  /** Runs a shell script that stops at the first error. Resolves to its output, and rejects if it fails. */
  async run(script: string): Promise<string> {
    const options = [
      'BatchMode=yes',
      'StrictHostKeyChecking=no',
      'UserKnownHostsFile=/dev/null',
      'LogLevel=error',
      'ConnectTimeout=60',
      'KexAlgorithms=curve25519-sha256',
    ];
    const ssh = ['ssh', '-Fnone', `-i${this.#image}/key`, ...options.map((one) => `-o${one}`)];
    const { code, stdout, stderr } = await runCommand(
      'nsenter',
      [...this.#onLan, ...ssh, `root@${guestAddress}`, 'sh -e'],
      { input: `{\n${script}\n} </dev/null`, timeoutMs: 900_000 },
    );
    if (code !== 0)
      throw new Error(`exit code ${code} in the guest:\n${script}\n${stdout}${stderr}`);
    return stdout;
  }

  async destroy(): Promise<void> {
    if (this.#qemu?.kill('SIGKILL') === true) await once(this.#qemu, 'close');
  }

  async #waitForBoot(): Promise<void> {
    const script = 'systemctl is-system-running --wait || true';
    await eventually(() => this.run(script), { withinMs: 600_000, everyMs: 2_000 }).catch(
      (cause: unknown) => {
        throw new Error(
          `the guest did not boot:\n${readFileSync(this.#console, 'utf8').slice(-4_000)}`,
          { cause },
        );
      },
    );
  }
}

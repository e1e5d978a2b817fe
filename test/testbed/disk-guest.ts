/**
 * An emulated Debian 12 VM (TCG, no KVM) whose ext4 disk survives a power cut, while its page cache does not. It has
 * systemd, Node, btrfs-progs and PostgreSQL, but no network. Commands run in a root shell on its serial port.
 */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';

const rootsDir = '/var/tmp/trellis-roots';

const packages = [
  ['linux-image-cloud-amd64', 'initramfs-tools', 'systemd', 'systemd-sysv', 'udev'],
  ['btrfs-progs', 'rsync', 'postgresql-15', 'libatomic1'],
  ['wireguard-tools', 'iproute2', 'iptables', 'iputils-ping', 'kmod'],
].flat();

const build = String.raw`
dir=$1 node=$2
[ ! -d "$dir" ] || exit 0
rm -rf --one-file-system "$dir.draft"
mkdir "$dir.draft"
cd "$dir.draft"
mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io --include=${packages.join(',')} bookworm root
cp "$node" root/usr/local/bin/node
echo '/dev/vda / ext4 defaults 0 1' >root/etc/fstab
cat >root/etc/systemd/system/shell.service <<'UNIT'
[Service]
ExecStart=/bin/sh -c 'stty raw -echo; echo shell ready; cat | sh'
TTYPath=/dev/ttyS1
StandardInput=tty
UNIT
chroot root systemctl --quiet add-wants multi-user.target shell.service
chroot root systemctl --quiet mask postgresql.service serial-getty@.service apt-daily.timer apt-daily-upgrade.timer
cp root/boot/vmlinuz-* vmlinuz
cp root/boot/initrd.img-* initrd
mke2fs -q -t ext4 -d root disk.img 8G
rm -rf --one-file-system root
mv "$dir.draft" "$dir"`;

/** Returns the directory with the kernel, the initrd and the disk. The first call needs mmdebstrap and a Debian mirror. */
export async function guestFiles(): Promise<string> {
  const recipe = createHash('sha256').update(build).update(process.version).digest('hex');
  const dir = path.join(rootsDir, `guest-${recipe.slice(0, 8)}`);
  mkdirSync(rootsDir, { recursive: true });
  await mustRun('flock', [`${dir}.lock`, 'sh', '-ec', build, 'sh', dir, process.execPath], {
    timeoutMs: 20 * 60_000,
  });
  return dir;
}

const slow = { withinMs: 300_000, everyMs: 100 };

export class DiskGuest {
  /** Everything that the shell and its background jobs have printed since the last boot. */
  output = '';
  readonly #files: string;
  readonly #dir = mkdtempSync('/var/tmp/trellis-guest-');
  #qemu: ChildProcessWithoutNullStreams | null = null;

  private constructor(files: string) {
    this.#files = files;
  }

  /**
   * Creates a powered-off VM with a new disk. Inside it, /dev/vdb is a tar archive of `paths`, which are relative to
   * `from`.
   */
  static async create(from: string, paths: readonly string[]): Promise<DiskGuest> {
    const guest = new DiskGuest(await guestFiles());
    const script =
      'cp --sparse=always "$1/disk.img" "$2"; to=$2; shift 2; tar -cf "$to/files.tar" "$@"';
    try {
      await mustRun('sh', ['-ec', script, 'sh', guest.#files, guest.#dir, '-C', from, ...paths], {
        timeoutMs: slow.withinMs,
      });
    } catch (error) {
      await guest.destroy();
      throw error;
    }
    return guest;
  }

  async boot(): Promise<void> {
    const options = [
      ['-machine', 'q35,accel=tcg', '-smp', '1', '-m', '1024', '-no-reboot'],
      ['-nodefaults', '-display', 'none', '-device', 'virtio-rng'],
      ['-kernel', `${this.#files}/vmlinuz`, '-initrd', `${this.#files}/initrd`],
      ['-append', 'root=/dev/vda console=ttyS0 quiet panic=-1 apparmor=0 mitigations=off'],
      ['-drive', `file=${this.#dir}/disk.img,format=raw,if=virtio`],
      ['-drive', `file=${this.#dir}/files.tar,format=raw,if=virtio,readonly=on`],
      ['-serial', `file:${this.#dir}/console`, '-serial', 'stdio'],
    ];
    this.output = '';
    this.#qemu = spawn('qemu-system-x86_64', options.flat());
    for (const stream of [this.#qemu.stdout, this.#qemu.stderr])
      stream.on('data', (chunk: Buffer) => (this.output += chunk.toString()));
    await once(this.#qemu, 'spawn');
    await this.waitFor(/shell ready\n/);
  }

  /** Runs a shell script that stops at the first error. Resolves to its output, and rejects if it fails. */
  async run(script: string): Promise<string> {
    const start = this.output.length;
    const encoded = Buffer.from(script).toString('base64');
    this.#qemu?.stdin.write(
      `sh -ec "$(echo ${encoded} | base64 -d)" </dev/null 2>&1; echo "exit code $?."\n`,
    );
    const [, output = '', code] = await this.waitFor(/^(.*?)exit code (\d+)\.\n/s, start);
    if (code !== '0') throw new Error(`exit code ${code} in the guest:\n${script}\n${output}`);
    return output;
  }

  /** Waits until the output after the offset `start` matches the pattern. */
  async waitFor(pattern: RegExp, start = 0): Promise<RegExpExecArray> {
    const match = (): RegExpExecArray | null => pattern.exec(this.output.slice(start));
    const isOver = (): boolean => match() !== null || this.#qemu?.exitCode !== null;
    const failure = (cause?: unknown): Error => {
      const kernel = readFileSync(`${this.#dir}/console`, 'utf8');
      const logs = `${this.output.slice(-2_000)}\nconsole:\n${kernel.slice(-2_000)}`;
      return new Error(`the guest did not print ${pattern}:\n${logs}`, { cause });
    };
    await eventually(isOver, slow).catch((error: unknown) => {
      throw failure(error);
    });
    const found = match();
    if (found === null) throw failure();
    return found;
  }

  /** Kills the emulator. Blocks that the VM's kernel has sent to the disk are kept, even if it has not flushed them. */
  async powerCut(): Promise<void> {
    const qemu = this.#qemu;
    this.#qemu = null;
    if (qemu?.kill('SIGKILL') === true) await once(qemu, 'close');
  }

  async destroy(): Promise<void> {
    await this.powerCut();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

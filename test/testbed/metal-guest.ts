/** An emulated PC (TCG, no KVM) with real firmware and blank disks, plugged into a testbed's switch. */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';
import type { Testbed } from './testbed.ts';

export class MetalGuest {
  /** The serial console's output since the last power-on. */
  output = '';
  readonly mac: string;
  readonly dir: string;
  /** The disks' serial numbers, in the order of their PCI slots. */
  disks: string[] = [];
  readonly #bed: Testbed;
  readonly #tap: string;
  #qemu: ChildProcessWithoutNullStreams | null = null;

  private constructor(bed: Testbed, number: number) {
    this.#bed = bed;
    this.#tap = `tap${number}`;
    this.mac = `52:54:00:00:01:0${number}`;
    this.dir = join(bed.dir, `guest${number}`);
  }

  /** `disks` has the size of each disk by its serial number. The firmware boots the one named SYSTEM. */
  static async create(
    bed: Testbed,
    number: number,
    disks: Record<string, string>,
  ): Promise<MetalGuest> {
    const guest = new MetalGuest(bed, number);
    guest.disks = Object.keys(disks);
    await mustRun('mkdir', [guest.dir]);
    await guest.beside(`
      ${Object.entries(disks)
        .map(([name, size]) => `truncate -s ${size} ${name}`)
        .join('\n')}
      ip tuntap add $tap mode tap; ip link set $tap master br0 up`);
    return guest;
  }

  /** Starts a machine with the CPU of a Raspberry Pi 4 instead. `system` is the result of `arm64System`. */
  static async bootArm64(bed: Testbed, number: number, system: string): Promise<MetalGuest> {
    const guest = await MetalGuest.create(bed, number, {});
    const options = [
      '-machine virt,accel=tcg -cpu cortex-a72 -smp 2 -m 1024 -nodefaults -display none -serial stdio',
      `-device virtio-rng-pci -kernel ${system}/vmlinuz -initrd ${system}/initrd`,
      `-drive file=${system}/disk.img,format=raw,if=virtio,snapshot=on`,
      `-netdev tap,id=lan,ifname=${guest.#tap},script=no,downscript=no`,
      `-device virtio-net-pci,netdev=lan,mac=${guest.mac},romfile=`,
    ];
    // Address randomization turns on page table isolation, which is slow to emulate.
    const kernel =
      'console=ttyAMA0 quiet apparmor=0 selinux=0 mitigations=off nokaslr kpti=0 init_on_alloc=0 cryptomgr.notests';
    await guest.#start('qemu-system-aarch64', options, ['-append', kernel]);
    return guest;
  }

  /** Runs a script in the switch's network namespace and the guest's directory. `$tap` is the guest's port. */
  beside(script: string): Promise<string> {
    return mustRun(
      'nsenter',
      [
        `-t${this.#bed.switch.pid}`,
        '-n',
        'unshare',
        '-m',
        'sh',
        '-ec',
        `cd ${this.dir}; tap=${this.#tap}; ${script}`,
      ],
      { timeoutMs: 300_000 },
    );
  }

  /** With `network`, the firmware tries the network before the disk. All guests have the same SMBIOS UUID. */
  async powerOn({ isUefi = false, network = false, more = [] as string[] } = {}): Promise<void> {
    await this.powerCut();
    if (isUefi) await this.beside('[ -e vars ] || cp /usr/share/OVMF/OVMF_VARS_4M.fd vars');
    const flash = ['/usr/share/OVMF/OVMF_CODE_4M.fd,readonly=on', 'vars'].map(
      (file) => `-drive if=pflash,format=raw,file=${file}`,
    );
    const options = [
      '-machine q35,accel=tcg,graphics=off -m 2048 -nodefaults -display none -serial stdio -device virtio-rng',
      '-uuid 03000200-0400-0500-0006-000700080009',
      `-netdev tap,id=lan,ifname=${this.#tap},script=no,downscript=no`,
      `-device virtio-net-pci,netdev=lan,mac=${this.mac}${isUefi ? ',romfile=' : ''}${network ? ',bootindex=1' : ''}`,
      ...this.disks.map(
        (name) =>
          `-drive if=none,id=${name},file=${name},format=raw,cache=unsafe -device virtio-blk-pci,drive=${name},serial=${name}${name === 'SYSTEM' && !isUefi ? ',bootindex=2' : ''}`,
      ),
      ...(isUefi ? flash : []),
    ];
    await this.#start('qemu-system-x86_64', options, more);
  }

  async #start(
    program: string,
    options: readonly string[],
    more: readonly string[],
  ): Promise<void> {
    this.output = '';
    this.#qemu = spawn(
      'nsenter',
      [
        `-t${this.#bed.switch.pid}`,
        '-n',
        'setpriv',
        '--pdeathsig=KILL',
        program,
        ...options.join(' ').split(' '),
        ...more,
      ],
      { cwd: this.dir },
    );
    for (const stream of [this.#qemu.stdout, this.#qemu.stderr])
      stream.on('data', (chunk: Buffer) => {
        this.output += chunk.toString().replaceAll('\r', '');
        appendFileSync(join(this.dir, 'console.log'), chunk);
      });
    await once(this.#qemu, 'spawn');
  }

  async powerCut(): Promise<void> {
    const qemu = this.#qemu;
    this.#qemu = null;
    if (qemu?.kill('SIGKILL') === true) await once(qemu, 'close');
  }

  waitFor(pattern: RegExp, start = 0, withinMs = 900_000): Promise<RegExpExecArray> {
    // The firmware moves the cursor even in the middle of a word.
    return eventually(() => pattern.exec(stripVTControlCharacters(this.output.slice(start))), {
      withinMs,
      everyMs: 100,
    }).catch((cause: unknown) => {
      throw new Error(`the guest did not print ${pattern}:\n${this.output.slice(-3_000)}`, {
        cause,
      });
    });
  }

  /** Waits until the CPU has been idle for ten seconds in total. While an emulated daemon is busy, its peers may consider it dead. */
  async settle(): Promise<void> {
    const idleSeconds = async (): Promise<number> =>
      Number(await this.run('cut -d" " -f2 /proc/uptime'));
    const before = await idleSeconds();
    await eventually(async () => (await idleSeconds()) > before + 10, {
      withinMs: 600_000,
      everyMs: 10_000,
    });
  }

  /** Runs a script in the console's root shell, and returns its output. */
  async run(script: string, withinMs?: number): Promise<string> {
    const start = this.output.length;
    this.#qemu?.stdin.write(
      `echo ${Buffer.from(script).toString('base64')} | base64 -d >/run/s; sh -e /run/s >/run/o 2>&1 </dev/null; echo "[exit $? $(base64 -w0 /run/o)]"\n`,
    );
    const [, code, encoded = ''] = await this.waitFor(/\[exit (\d+) (\S*)\]/, start, withinMs);
    const output = Buffer.from(encoded, 'base64').toString();
    if (code !== '0') throw new Error(`exit code ${code} in the guest:\n${script}\n${output}`);
    return output;
  }
}

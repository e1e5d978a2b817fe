/** Joins the copies of a volume into an md RAID 1, with open-iscsi and mdadm. */
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { writeIfChanged } from '../../../daemon/system/atomic-file.ts';
import { runSlow } from '../../shared/run-slow.ts';
import { iscsiPort } from '../schema.ts';
import { headerBytes, scsiVendor } from './targets.ts';
import { readTextOrEmpty, unlessFailing } from '../../../daemon/base/system-calls.ts';

export interface Portal {
  readonly address: string;
  readonly target: string;
  readonly initiator: string;
  readonly password: string;
}

export interface ArrayStatus {
  readonly members: readonly {
    readonly id: string;
    readonly state: 'complete' | 'rebuilding' | 'failed';
    readonly isConnected: boolean;
  }[];
  readonly slots: number;
  readonly sizeBytes: number;
  readonly isSyncing: boolean;
  readonly percent: number;
  /** Set if the array has no copy left, so that reads and writes have failed. */
  readonly isBroken: boolean;
}

interface Session {
  readonly number: string;
  readonly password: string;
  /** The kernel's name of the disk, such as 'sda'. */
  readonly disk: string | undefined;
  readonly state: string;
}

const sessionsDir = '/sys/class/iscsi_session';
/** Keeps udev from assembling an array from whichever copy appears first. */
const udevRule = `SUBSYSTEM=="block", ATTRS{vendor}=="${scsiVendor}*", ENV{ID_FS_TYPE}="", OPTIONS:="nowatch"\n`;

/** Reads sysfs without yielding, so that a busy daemon still gets a current answer. Devices can disappear at any time. */
function attribute(...path: string[]): string {
  return readTextOrEmpty(join(...path)).trim();
}

function entries(...path: string[]): readonly string[] {
  return unlessFailing(() => readdirSync(join(...path)), []);
}

const runScript = (...words: readonly string[]): Promise<string> => runSlow('sh', '-c', ...words);

/** Returns mdadm's options for a new array on copies that hold only zeros. */
export function createOptions(copies: number, sizeBytes: number): readonly string[] {
  const fixed = '--run --force --level=1 --metadata=1.2 --homehost=any --assume-clean';
  return `${fixed} --bitmap=internal --bitmap-chunk=16M --raid-devices=${copies} --data-offset=${headerBytes / 1_024}K --size=${sizeBytes / 1_024}K`.split(
    ' ',
  );
}

export class RaidArray {
  readonly device: string;
  readonly #id: string;
  readonly #timeoutSeconds: number;

  /** Writes wait for a disconnected copy for `timeoutMs`, after which md drops it. */
  constructor(volumeId: string, timeoutMs: number) {
    this.device = `/dev/md/trellis-${volumeId}`;
    this.#id = volumeId;
    this.#timeoutSeconds = Math.ceil(timeoutMs / 1_000);
  }

  async connect(copy: string, { address, target, initiator, password }: Portal): Promise<void> {
    const known = this.#sessions().get(copy);
    if (known?.password === password && known.state === 'running') return;
    await this.disconnect(copy);
    await mkdir('/run/udev/rules.d', { recursive: true });
    if (await writeIfChanged('/run/udev/rules.d/61-trellis-volumes.rules', udevRule, 0o644))
      await runSlow('udevadm', 'control', '--reload');
    const settings = Object.entries({
      startup: 'manual',
      'session.auth.authmethod': 'CHAP',
      'session.auth.username': copy,
      'session.auth.password': password,
      'session.initial_login_retry_max': 1,
      'session.timeo.replacement_timeout': this.#timeoutSeconds,
      'conn[0].timeo.login_timeout': 5,
      'conn[0].timeo.noop_out_interval': 1,
      'conn[0].timeo.noop_out_timeout': 2,
    }).flatMap(([name, value]) => ['-n', `node.${name}`, '-v', String(value)]);
    const iface = `trellis-${initiator.slice(-12)}`;
    const node = ['-m', 'node', '-T', target, '-p', `${address}:${iscsiPort},1`, '-I', iface];
    const name = ['-n', 'iface.initiatorname', '-v', initiator];
    if (!(await runSlow('iscsiadm', '-m', 'iface')).includes(initiator))
      await runScript(
        'iscsiadm -m iface -I "$0" -o new; iscsiadm -m iface -I "$0" -o update "$@"',
        iface,
        ...name,
      );
    await runSlow('iscsiadm', ...node, '-o', 'new');
    await runSlow('iscsiadm', ...node, '-o', 'update', ...settings);
    await runSlow('iscsiadm', ...node, '--login').catch(() => {
      throw new Error(`the iSCSI login at ${address}:${iscsiPort} failed`);
    });
    const link = `/dev/disk/by-path/ip-${address}:${iscsiPort}-iscsi-${target}-lun-1`;
    await untilExists(link);
  }

  async disconnect(copy: string): Promise<void> {
    const session = this.#sessions().get(copy);
    if (session === undefined) return;
    const target = attribute(sessionsDir, `session${session.number}`, 'targetname');
    // A logout from a dead target reports an error, but still ends the session. A diskless host has no records.
    await runScript(
      'iscsiadm -m session -r "$0" --logout; iscsiadm -m node -T "$1" -o delete; [ ! -e "$2" ]',
      session.number,
      target,
      join(sessionsDir, `session${session.number}`),
    ).catch(() => {
      throw new Error(`cannot log out of ${target}`);
    });
  }

  async format(copies: readonly string[], sizeBytes: number): Promise<void> {
    const options = createOptions(copies.length, sizeBytes);
    await this.#mdadm('--create', ...options, ...this.#disks(copies));
    await untilExists(this.device);
    await runSlow('mkfs.ext4', ...'-qF -T default -m 0 -E nodiscard'.split(' '), this.device);
  }

  async assemble(copies: readonly string[]): Promise<void> {
    await this.#mdadm('--assemble', '--run', ...this.#disks(copies));
    await untilExists(this.device);
  }

  /** md copies only what its bitmap lists if the copy was in this array before, and otherwise everything. */
  async add(copy: string): Promise<void> {
    await this.#mdadm('--manage', '--add', ...this.#disks([copy]));
  }

  async remove(copy: string): Promise<void> {
    // The session of a failed copy may be gone, and then only its kernel name is left.
    const disk = this.#sessions().get(copy)?.disk ?? copy;
    await this.#mdadm('--manage', '--fail', disk, '--remove', disk);
    await this.disconnect(copy);
  }

  async setSlots(count: number): Promise<void> {
    await this.#mdadm('--grow', '--force', `--raid-devices=${count}`);
  }

  async grow(sizeBytes: number): Promise<void> {
    await this.#mdadm('--grow', '--assume-clean', `--size=${sizeBytes / 1_024}K`);
  }

  async stop(): Promise<void> {
    if (existsSync(this.device)) await this.#mdadm('--stop');
  }

  /** Stops the array, and logs out of all copies. */
  async close(): Promise<void> {
    await this.stop();
    for (const copy of this.#sessions().keys()) await this.disconnect(copy);
  }

  status(): ArrayStatus | null {
    if (!existsSync(this.device)) return null;
    const md = `/sys/block/${basename(realpathSync(this.device))}/md`;
    const sessions = [...this.#sessions()];
    const disks = entries(md).flatMap((name) => /^dev-(.+)/.exec(name)?.[1] ?? []);
    const members = disks.map((disk) => {
      const [id = disk, session] = sessions.find(([, one]) => one.disk === disk) ?? [];
      const flags = attribute(md, `dev-${disk}`, 'state');
      const working = flags.includes('in_sync') ? 'complete' : 'rebuilding';
      return {
        id,
        state: session === undefined || flags.includes('faulty') ? 'failed' : working,
        isConnected: session?.state === 'running',
        isUsable: flags.includes('in_sync') && /^(running|blocked)$/.test(session?.state ?? ''),
      } as const;
    });
    const [done = 0, total = 0] = attribute(md, 'sync_completed').split('/').map(Number);
    return {
      members,
      slots: Number.parseInt(attribute(md, 'raid_disks')),
      sizeBytes: Number(attribute(md, 'component_size')) * 1_024,
      isSyncing: attribute(md, 'sync_action') !== 'idle',
      percent: Math.floor((100 * done) / total) || 0,
      isBroken:
        !members.some(({ isUsable }) => isUsable) || attribute(md, 'array_state') === 'broken',
    };
  }

  async #mdadm(mode: string, ...args: readonly string[]): Promise<void> {
    await runSlow('mdadm', mode, this.device, '--quiet', ...args);
  }

  #disks(copies: readonly string[]): readonly string[] {
    const sessions = this.#sessions();
    return copies.map((copy) => {
      const disk = sessions.get(copy)?.disk;
      if (disk === undefined) throw new Error(`copy ${copy} is not connected`);
      return `/dev/${disk}`;
    });
  }

  /** Returns this volume's sessions by copy. A target's name ends with the IDs of its volume and its copy. */
  #sessions(): ReadonlyMap<string, Session> {
    const found = new Map<string, Session>();
    for (const name of entries(sessionsDir)) {
      const dir = join(sessionsDir, name);
      const [volume, copy] = attribute(dir, 'targetname').split('.').slice(-2);
      if (volume !== this.#id) continue;
      const target = entries(dir, 'device').find((one) => one.startsWith('target')) ?? '';
      const lun = join(dir, 'device', target, `${target.slice('target'.length)}:1`);
      found.set(copy!, {
        number: name.slice('session'.length),
        password: attribute(dir, 'password'),
        disk: entries(lun, 'block')[0],
        state: attribute(lun, 'state'),
      });
    }
    return found;
  }
}

/** Waits for udev to create a device's link. */
async function untilExists(path: string): Promise<void> {
  await runScript(
    'for _ in $(seq 300); do [ -e "$0" ] && exit; sleep 0.1; done; echo "$0 did not appear" >&2; exit 1',
    path,
  );
}

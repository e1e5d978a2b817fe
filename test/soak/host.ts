/** A host with a disk of its own that a test can fill, and a record of when the exclusive project ran there. */
import { existsSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { SystemdHost } from '../testbed/systemd-host.ts';
import type { Heartbeat, Usage } from './verdicts.ts';

export const heartbeatDir = '/dev/shm/soak';

/** `du -x` would skip all files on these hosts' overlay file system, so mount points are excluded by name. */
const measure = `for unit in trellis trellis-guard; do
    pid=$(systemctl show -P MainPID $unit)
    echo "$unit memory (MB)=$(awk '/^(RssAnon|VmSwap)/ { sum += $2 } END { print int(sum / 1000) }' /proc/$pid/status)"
    echo "$unit descriptors=$(ls /proc/$pid/fd | wc -l)"
  done
  for dir in /var/lib/trellis /var/lib/docker /srv; do
    echo "$dir (MB)=$(du -sB1MB --exclude=mnt --exclude=merged --exclude=/srv/trellis $dir | cut -f1)"
  done
  df -B1MB -t btrfs --output=used | awk 'NR == 2 { print "used in the storage pool (MB)=" $1 }'
  echo "mounts=$(wc -l </proc/mounts)"`;

export class SoakHost extends SystemdHost {
  /** The files are in memory and stay open, so that neither a full disk nor a power cut loses a heartbeat. */
  readonly #heartbeatFiles: number[] = [];

  override async boot(): Promise<void> {
    const disk = `${this.dir}/disk.img`;
    mkdirSync(this.dir, { recursive: true });
    if (!existsSync(disk)) await mustRun('mkfs.ext4', ['-q', '-m0', disk, '12G']);
    await super.boot();
    mkdirSync(`${this.rootPath}${heartbeatDir}`, { recursive: true });
    this.#heartbeatFiles.push(openSync(`${this.rootPath}${heartbeatDir}/log`, 'a+'));
  }

  /** Returns the heartbeats since the previous call. */
  takeHeartbeats(): Heartbeat[] {
    return this.#heartbeatFiles
      .flatMap((file) => readFileSync(file, 'utf8').match(/\d{13}/g) ?? [])
      .map((time) => ({ host: this.name, atMs: Number(time) }));
  }

  async fillDisk(): Promise<void> {
    await this.mustExec(`fallocate -l 12G /srv/filler
      dd if=/dev/zero of=/srv/filler bs=4k oflag=append conv=notrunc 2>&1 | grep 'No space left'`);
  }

  async freeDisk(): Promise<void> {
    await this.mustExec('rm /srv/filler');
  }

  async usage(): Promise<Usage> {
    const lines = (await this.mustExec(measure, { timeoutMs: 120_000 })).matchAll(/^(.+)=(.*)$/gm);
    return Object.fromEntries(
      lines.map(([, name = '', value = '']) => [name, Number.parseInt(value, 10)]),
    );
  }
}

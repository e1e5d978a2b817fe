/**
 * A backup server with a real S3 server (`rclone serve s3`) and Debian's sshd. It is a host of its own testbed, so it
 * outlives the clusters that are connected to it, and nothing outside those testbeds can reach it.
 *
 *   const targets = await BackupTargets.start();
 *   await targets.connect(cluster.bed);
 *   try { ... } finally { await targets.destroy(); }
 */
import { randomBytes } from 'node:crypto';
import path from 'node:path';
import { prefixLength } from '../../bootstrap/local-cluster/lan-switch.ts';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun, runCommand } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';
import { Testbed } from './testbed.ts';
import { cached } from './cached-files.ts';

const address = '10.44.0.200';
const s3Port = 9000;
const keyId = 'testbed';

export class BackupTargets {
  /** The server. Use it to inspect, fill or damage a repository, or to run plain restic. */
  readonly host: LocalHost;
  readonly address = address;
  readonly #secretKey = randomBytes(20).toString('hex');
  readonly #bed: Testbed;
  #links = 0;

  private constructor(bed: Testbed) {
    this.#bed = bed;
    this.host = bed.host(0);
  }

  static async start(): Promise<BackupTargets> {
    const [rclone, sshd] = await Promise.all([findRclone(), unpackSshd()]);
    const bed = await Testbed.create({ hosts: 1, engines: false, hasTrellis: false });
    const targets = new BackupTargets(bed);
    try {
      await targets.#serve(rclone, sshd);
      return targets;
    } catch (error) {
      await bed.destroy();
      throw error;
    }
  }

  get s3(): { url: string; directory: string; credentials: string } {
    return {
      /** Append `/PATH` for more repositories. */
      url: `s3:http://${address}:${s3Port}/backups`,
      /** Where the bucket's objects are on `host`. */
      directory: '/srv/s3/backups',
      credentials: `AWS_ACCESS_KEY_ID=${keyId}\nAWS_SECRET_ACCESS_KEY=${this.#secretKey}\n`,
    };
  }

  get sftp(): { url: string; directory: string; privateKey: string; hostKey: string } {
    return {
      /** Append `/PATH` for more repositories. */
      url: `sftp:restic@${address}:/srv/sftp`,
      /** A directory on `host` that the user `restic` owns. */
      directory: '/srv/sftp',
      privateKey: this.host.readFile('/etc/sftp/client'),
      hostKey: this.host.readFile('/etc/sftp/host.pub').split(' ', 2).join(' ').trim(),
    };
  }

  /** Makes the server reachable from a testbed's hosts, and no longer from the previous testbed's. */
  async connect(bed: Testbed): Promise<void> {
    const [previous, link] = [`lan${this.#links}`, `lan${++this.#links}`];
    const plug = `ip link add backup type veth peer name ${link} netns ${this.host.initPid}
      ip link set backup master br0 up`;
    await mustRun('nsenter', ['-t', String(bed.switch.pid), '-n', '--', 'sh', '-ec', plug]);
    await this.host.mustExec(`set -e; if [ -e /sys/class/net/${previous} ]; then
        ip link del ${previous} || [ ! -e /sys/class/net/${previous} ]; fi
      ip addr add ${address}/${prefixLength} dev ${link}; ip link set ${link} up`);
  }

  destroy(): Promise<void> {
    return this.#bed.destroy();
  }

  async #serve(rclone: string, sshd: string): Promise<void> {
    const { host } = this;
    await host.mustExec(`set -e; ip addr flush dev eth0
      mkdir -p /srv/s3/backups /etc/sftp /run/sshd
      id sshd || useradd --system sshd
      useradd --password '*' --home-dir /srv/sftp --create-home --skel /dev/null restic
      for key in host client; do ssh-keygen -q -t ed25519 -N '' -f /etc/sftp/$key; done`);
    host.writeFile(
      '/etc/sftp/config',
      'HostKey /etc/sftp/host\nAuthorizedKeysFile /etc/sftp/client.pub\nPasswordAuthentication no\n' +
        'KbdInteractiveAuthentication no\nSubsystem sftp internal-sftp\nForceCommand internal-sftp\n',
    );
    const env = { LD_LIBRARY_PATH: path.join(sshd, 'lib') };
    const server = [path.join(sshd, 'usr/sbin/sshd'), '-De', '-f', '/etc/sftp/config'];
    const s3 = ['serve', 's3', `--addr=:${s3Port}`, `--auth-key=${keyId},${this.#secretKey}`];
    const started = [
      await host.spawn(server, { label: 'sshd', env }),
      await host.spawn([rclone, ...s3, '--dir-cache-time=5s', '/srv/s3'], { label: 'rclone' }),
    ];
    const isListening = async (): Promise<boolean> => {
      const sockets = await host.mustExec('ss -Hltn');
      if (sockets.includes(':22 ') && sockets.includes(`:${s3Port} `)) return true;
      throw new Error(started.map((one) => one.log()).join('\n'));
    };
    await eventually(isListening, { withinMs: 60_000, what: 'the backup servers listen' });
  }
}

/** Debian 12's rclone lacks `serve s3`, which was added in version 1.65. */
export async function findRclone(): Promise<string> {
  const find = 'rclone serve --help | grep -q "^ *s3 " && command -v rclone';
  const onPath = await runCommand('sh', ['-c', find]);
  if (onPath.code === 0) return onPath.stdout.trim();
  const install = `command -v micromamba || {
      echo 'the backup tests need rclone 1.65 or later on PATH, or micromamba to install it' >&2; exit 1; }
    micromamba create -q -y -p "$1" --override-channels -c conda-forge rclone`;
  return path.join(await cached('rclone', install), 'bin/rclone');
}

/** Unpacks the package instead of installing it, which would start a server on this machine. */
export function unpackSshd(): Promise<string> {
  return cached(
    'sshd',
    `mkdir -p "$1/lib"; cd "$1"; apt-get -qq -o APT::Sandbox::User=root download openssh-server libwrap0
    for package in *.deb; do dpkg-deb -x "$package" .; done; cp -a usr/lib/*/libwrap.so* lib/`,
  );
}

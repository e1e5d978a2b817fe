/** Detects the haproxy binary, and manages its process. */
import { existsSync } from 'node:fs';
import { mkdir, rm, stat, readFile } from 'node:fs/promises';
import { writeIfChanged } from '../../../daemon/system/atomic-file.ts';
import { mustRunTool, runTool } from '../../../daemon/system/tools.ts';
import { Unit, type UnitDirs, type UnitSpec } from '../../shared/unit.ts';
import { findProgram, programStamp } from '../../shared/find-program.ts';
import { checkVersion } from '../../shared/installation.ts';
import { alertsIn, sumsFile } from './generations.ts';
import type { HostProperties } from './config.ts';

/** Part of haproxy's error for a port that is in use. Retrying the same configuration does not help. */
export const cannotBind = 'cannot bind';
export const unitName = 'trellis-lb.service';
const logDropIn = `/etc/systemd/system/${unitName}.d/trellis-log.conf`;
/** Caps the open file limit, because haproxy sizes its tables by that limit and some systems set it to a billion. */
const filesMax = 200_000;
const anyPort = 'haproxy_connect_any';
/** Exists only if the SELinux policy confines haproxy. */
const selinuxSwitch = `/sys/fs/selinux/booleans/${anyPort}`;
const runDirType = 'haproxy_var_run_t';

/**
 * A script that starts haproxy with the newest saved configuration that is intact and valid. `$1` is the socket
 * directory.
 */
const startScript = `#!/bin/sh
# Written by Trellis: starts the balancer with the newest configuration that haproxy accepts.
run=$1
cd "$(dirname "$0")" || exit 1
mkdir -p -m 700 "$run" || exit 1
[ ! -e ${selinuxSwitch} ] || chcon -t ${runDirType} "$run"
most=$(ulimit -H -n)
if [ "$most" = unlimited ] || [ "$most" -gt ${filesMax} ]; then ulimit -n ${filesMax}; fi
for one in $(ls -r generations); do
  (cd "generations/$one" && sha256sum -c ${sumsFile} >/dev/null 2>&1) || continue
  haproxy -c -q -C "generations/$one" -f haproxy.cfg || continue
  ln -sfn "generations/$one" current
  mode=-W
  [ -z "\${NOTIFY_SOCKET-}" ] || mode=-Ws
  exec haproxy $mode -db -C "$PWD/current" -f haproxy.cfg -p "$run/haproxy.pid" -S "$run/master.sock,mode,600"
done
echo '[ALERT] : haproxy accepts none of the configurations here' >&2
exit 1
`;

const spec: UnitSpec = {
  name: 'lb',
  description: 'balancer',
  script: startScript,
  pidFile: 'haproxy.pid',
  stopSignal: 'SIGUSR1',
  serviceLines: ['Type=notify', 'ExecReload=/bin/kill -USR2 $MAINPID', 'RestartSec=200ms'],
};

export class BalancerProcess extends Unit {
  #isSelinuxDone = false;

  constructor(dirs: UnitDirs) {
    super(spec, dirs);
  }

  /**
   * Prepares SELinux and logging for haproxy, and must run before the first configuration check. `logSocket` is where
   * the administrator's own configuration expects /dev/log inside haproxy's chroot.
   */
  async prepare(logSocket: string | null): Promise<void> {
    if (!this.#isSelinuxDone && existsSync(selinuxSwitch)) await allowInSelinux(this.dirs);
    this.#isSelinuxDone = true;
    if (!this.isSystemd || (logSocket === null && !existsSync(logDropIn))) return;
    // Mounts /dev/log into the chroot, as haproxy.service does on Debian and Ubuntu.
    const text = `[Service]\nBindReadOnlyPaths=-/dev/log:${logSocket}\n`;
    if (logSocket === null) await rm(logDropIn);
    else if (!(await writeIfChanged(logDropIn, text, 0o644))) return;
    await mustRunTool('systemctl', ['daemon-reload']);
  }

  /**
   * Whether the log socket is missing from haproxy's chroot. The mount only appears when the unit restarts, which
   * closes connections, so the restart is left to an administrator.
   */
  async lacksLogSocket(pid: number): Promise<boolean> {
    if (!this.isSystemd || !existsSync(logDropIn) || !existsSync('/dev/log')) return false;
    const socket = await stat(`/proc/${pid}/root/dev/log`).catch(() => null);
    return socket?.isSocket() !== true;
  }

  /** Stops haproxy and removes its setup. The ports are released immediately, and requests in progress may finish. */
  override async remove(): Promise<void> {
    if (this.isSystemd) await rm(logDropIn, { force: true });
    await super.remove();
    this.#isSelinuxDone = false;
  }

  /** Returns haproxy's last alert since `markLog` was called, or '' if there is none. */
  async lastAlert(): Promise<string> {
    const alerts = alertsIn(await this.recentLog());
    const alert = alerts.findLast((one) => one.includes(cannotBind)) ?? alerts.at(-1) ?? '';
    return alert.slice(0, 300);
  }
}

/**
 * Labels haproxy's directories, whose type new files inherit, and allows it to use any port. Does nothing if the policy
 * does not confine haproxy. The Fedora and RHEL policy (`rhcs.te`) confines it to files of its own types, and to a few
 * well-known ports unless `haproxy_connect_any` is on.
 */
export async function allowInSelinux(
  { stateDir, runDir }: UnitDirs,
  run: typeof runTool = runTool,
): Promise<void> {
  const setting = await run('getsebool', [anyPort]);
  if (setting.code !== 0) return;
  await mkdir(runDir, { recursive: true, mode: 0o700 });
  const commands = [
    ['chcon', '-R', '-t', 'haproxy_var_lib_t', stateDir],
    ['chcon', '-R', '-t', runDirType, runDir],
    ...(setting.stdout.trim().endsWith(' on') ? [] : [['setsebool', '-P', anyPort, 'on']]),
  ];
  for (const [program = '', ...args] of commands) {
    const { code, stderr } = await run(program, args);
    if (code !== 0)
      throw new Error(
        `SELinux could not be configured with \`${[program, ...args].join(' ')}\`: ${stderr.trim().slice(0, 200)}`,
      );
  }
}

export interface Program extends Pick<HostProperties, 'release' | 'user'> {
  /** A fingerprint that changes when the binary is replaced. */
  readonly stamp: string;
}

const nobody = { uid: 65_534, gid: 65_534 };

/** Returns details of the installed haproxy, or null if it is not installed. Rejects if its version is too old. */
export async function findHaproxy(): Promise<Program | null> {
  const stamp = programStamp('haproxy');
  if (stamp === null) return null;
  await checkVersion('haproxy');
  // An unknown version gets the configuration of the oldest supported one.
  const { version } = (await findProgram('haproxy')) ?? {};
  const [, major = 2, minor = 4] = /(\d+)\.(\d+)/.exec(version ?? '') ?? [];
  return { stamp, release: Number(major) * 100 + Number(minor), user: await userOf() };
}

async function userOf(): Promise<Program['user']> {
  if (process.getuid?.() !== 0) return null;
  const [, uid, gid] =
    /^haproxy:[^:]*:(\d+):(\d+):/m.exec(await readFile('/etc/passwd', 'utf8')) ?? [];
  return uid === undefined ? nobody : { uid: Number(uid), gid: Number(gid) };
}

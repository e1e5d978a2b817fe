/**
 * The process of haproxy: started by a unit of our own where systemd runs, else by a few lines of shell in a session of their own. Either
 * starts it again when it ends, and neither needs the daemon.
 */
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, open, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { keepFile } from '../shared/kept-file.ts';
import { mustRunTool, runTool } from '../shared/tools.ts';
import { alertsIn, sumsFile } from './generations.ts';
import { allowInSelinux, runDirType, selinuxSwitch } from './selinux.ts';

/** In haproxy's words: no later try of the same configuration mends that. */
export const cannotBind = 'cannot bind';
export const unitName = 'trellis-lb.service';
const unitFile = `/etc/systemd/system/${unitName}`;
const logDropIn = `${unitFile}.d/trellis-log.conf`;
const unitRunDir = '/run/trellis/lb';
/** Ubuntu would restart the unit after every update of a library, which ends all connections. */
const needrestartFile = '/etc/needrestart/conf.d/trellis-lb.conf';
const logBytesMax = 1 << 20;
/** haproxy sizes its tables by the files that it may open, and some systems allow a billion. */
const filesMax = 200_000;

export function hasSystemd(): boolean {
  return existsSync('/run/systemd/system');
}

/** Starts with the newest generation that is whole and that haproxy accepts. `$1`: the directory for sockets. */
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

/** Goes on for as long as the script is there. A program that ends at once is started less often. */
const keeperScript = `echo $$ >"$2/keeper.pid"
while [ -e "$1" ]; do
  began=$(date +%s)
  sh "$1" "$2"
  [ $(($(date +%s) - began)) -gt 1 ] || sleep 0.5
done`;

export function unitText(script: string, runDir: string): string {
  return `[Unit]
Description=Trellis balancer
After=network.target
# Stops last, so that the daemon does not try to restart it and sites are served until their containers stop.
Before=trellis.service trellis-containers.service
StartLimitIntervalSec=0

[Service]
Type=notify
SyslogIdentifier=trellis-lb
ExecStart=/bin/sh ${JSON.stringify(script).replaceAll(/[%$]/g, '$&$&')} ${runDir}
ExecReload=/bin/kill -USR2 $MAINPID
Restart=always
RestartSec=200ms
KillMode=mixed
KillSignal=SIGUSR1
TimeoutStopSec=15

[Install]
WantedBy=multi-user.target
`;
}

/** Debian's and Ubuntu's haproxy.service have the same mount. */
function logDropInText(socket: string): string {
  return `[Service]\nBindReadOnlyPaths=-/dev/log:${socket}\n`;
}

export class BalancerProcess {
  readonly #script: string;
  readonly #runDir: string;
  readonly #log: string;
  readonly #isUnit: boolean;
  #isSelinuxDone = false;
  #marked = { bytes: 0, seconds: 0 };

  constructor({ stateDir, runDir }: { readonly stateDir: string; readonly runDir: string }) {
    this.#script = join(stateDir, 'start.sh');
    this.#runDir = runDir;
    this.#log = join(runDir, 'haproxy.log');
    this.#isUnit = runDir === unitRunDir && hasSystemd();
  }

  /** False: this host has never been a balancer, or is none any more. */
  get isSetUp(): boolean {
    return existsSync(this.#script);
  }

  /** For people. */
  get logPlace(): string {
    return this.#isUnit ? `\`journalctl -u ${unitName}\`` : this.#log;
  }

  /** Must come before the first check of a configuration. `logSocket`: where an adopted one expects /dev/log inside its chroot. */
  async prepare(logSocket: string | null): Promise<void> {
    if (!this.#isSelinuxDone && existsSync(selinuxSwitch))
      await allowInSelinux({ stateDir: dirname(this.#script), runDir: this.#runDir });
    this.#isSelinuxDone = true;
    if (!this.#isUnit || (logSocket === null && !existsSync(logDropIn))) return;
    if (logSocket === null) await rm(logDropIn);
    else if (!(await keepFile(logDropIn, logDropInText(logSocket), 0o644))) return;
    await mustRunTool('systemctl', ['daemon-reload']);
  }

  /** A unit gets a new mount only when it starts, and a restart ends connections, so that is left to an administrator. */
  async lacksLogSocket(pid: number): Promise<boolean> {
    if (!this.#isUnit || !existsSync(logDropIn) || !existsSync('/dev/log')) return false;
    const socket = await stat(`/proc/${pid}/root/dev/log`).catch(() => null);
    return socket?.isSocket() !== true;
  }

  /** Does nothing when somebody keeps it running already. */
  async start(): Promise<void> {
    await mkdir(this.#runDir, { recursive: true, mode: 0o700 });
    await keepFile(this.#script, startScript, 0o644);
    if (this.#isUnit) return await this.#startUnit();
    if ((await this.#pidOf('keeper.pid')) !== null) return;
    await using log = await open(this.#log, 'a', 0o600);
    const keeper = spawn('sh', ['-c', keeperScript, 'trellis-lb', this.#script, this.#runDir], {
      detached: true,
      cwd: '/',
      stdio: ['ignore', log.fd, log.fd],
      env: { PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin` },
    });
    await new Promise((resolve, reject) => keeper.once('spawn', resolve).once('error', reject));
    keeper.unref();
    await writeFile(join(this.#runDir, 'keeper.pid'), `${keeper.pid}\n`);
  }

  async #startUnit(): Promise<void> {
    if (existsSync(dirname(needrestartFile)))
      await keepFile(
        needrestartFile,
        '$nrconf{override_rc}{qr(^trellis-lb\\.service$)} = 0;\n',
        0o644,
      );
    if (await keepFile(unitFile, unitText(this.#script, this.#runDir), 0o644))
      await mustRunTool('systemctl', ['daemon-reload']);
    await mustRunTool('systemctl', ['enable', '--quiet', '--now', '--no-block', unitName]);
  }

  /** The ports are free at once; requests under way may end. */
  async remove(): Promise<void> {
    if (this.#isUnit && existsSync(unitFile)) {
      await mustRunTool('systemctl', ['disable', '--quiet', '--now', unitName]);
      await rm(unitFile, { force: true });
      await rm(logDropIn, { force: true });
      await rm(needrestartFile, { force: true });
      await runTool('systemctl', ['daemon-reload']);
    }
    const [keeper, master] = [await this.#pidOf('keeper.pid'), await this.#pidOf('haproxy.pid')];
    // The keeper's whole group: a haproxy that is starting, or that executes itself anew, is not found by its file.
    if (keeper !== null) signal(-keeper, 'SIGUSR1');
    if (master !== null) signal(master, 'SIGUSR1');
    await rm(this.#script, { force: true });
    this.#isSelinuxDone = false;
    await rm(this.#runDir, { recursive: true, force: true });
  }

  async markLog(): Promise<void> {
    this.#marked = { bytes: await this.#logBytes(), seconds: Math.floor(Date.now() / 1_000) };
  }

  /** The last thing that haproxy has complained of since the mark; '': nothing. */
  async lastAlert(): Promise<string> {
    const text = this.#isUnit
      ? (
          await runTool('journalctl', [
            '-u',
            unitName,
            '-n',
            '30',
            '-o',
            'cat',
            `--since=@${this.#marked.seconds}`,
          ])
        ).stdout
      : (await readFile(this.#log, 'latin1').catch(() => '')).slice(this.#marked.bytes);
    const alerts = alertsIn(text.slice(-4_000));
    return (alerts.findLast((one) => one.includes(cannotBind)) ?? alerts.at(-1) ?? '').slice(
      0,
      300,
    );
  }

  async limitLog(): Promise<void> {
    if ((await this.#logBytes()) > logBytesMax) await truncate(this.#log);
  }

  async #logBytes(): Promise<number> {
    return (await stat(this.#log).catch(() => null))?.size ?? 0;
  }

  /** Numbers are used again: a process is ours only while it names our directory. */
  async #pidOf(file: string): Promise<number | null> {
    const pid = Number(await readFile(join(this.#runDir, file), 'utf8').catch(() => ''));
    if (!Number.isInteger(pid) || pid <= 1) return null;
    const words = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    return words.includes(this.#runDir) ? pid : null;
  }
}

export function signal(pid: number, name: 'SIGUSR1'): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    // The process has ended by itself meanwhile.
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

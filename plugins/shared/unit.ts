/**
 * Supervises a program on the host. It runs under a Trellis systemd unit where systemd is available, and otherwise under
 * a small shell loop in its own session. Both restart the program when it exits, and neither depends on the daemon.
 */
import { existsSync } from 'node:fs';
import { mkdir, open, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { writeIfChanged } from '../../daemon/system/atomic-file.ts';
import { mustRunTool, runTool } from '../../daemon/system/tools.ts';
import { startProgram } from '../../daemon/system/start-program.ts';
import { once } from 'node:events';
import { sendSignal } from '../../daemon/base/system-calls.ts';

export interface UnitSpec {
  /** The unit is `trellis-NAME.service`, and its run directory is `/run/trellis/NAME`. */
  readonly name: string;
  readonly description: string;
  /** A shell script that runs the program in the foreground. `$1` is the run directory. */
  readonly script: string;
  /** The file in the run directory that contains the program's PID. */
  readonly pidFile: string;
  /** Text that identifies the program's command line, because PIDs are reused. Defaults to the run directory. */
  readonly marker?: string;
  readonly stopSignal: NodeJS.Signals;
  readonly unitLines?: readonly string[];
  readonly serviceLines: readonly string[];
}

export interface UnitDirs {
  readonly stateDir: string;
  readonly runDir: string;
}

const logBytesMax = 1 << 20;

/**
 * A shell loop that restarts the program for as long as the start script exists. It adds a delay if the program exits
 * immediately.
 */
const supervisorScript = `echo $$ >"$2/keeper.pid"
while [ -e "$1" ]; do
  began=$(date +%s)
  sh "$1" "$2"
  [ $(($(date +%s) - began)) -gt 1 ] || sleep 0.5
done`;

export function hasSystemd(): boolean {
  return existsSync('/run/systemd/system');
}

export function unitWord(text: string): string {
  return JSON.stringify(text).replaceAll(/[%$]/g, '$&$&');
}

export class Unit {
  protected readonly dirs: UnitDirs;
  protected readonly isSystemd: boolean;
  readonly #spec: UnitSpec;
  readonly #name: string;
  readonly #files: Readonly<Record<'script' | 'log' | 'unit' | 'needrestart', string>>;
  #marked = { bytes: 0, seconds: 0 };

  constructor(spec: UnitSpec, dirs: UnitDirs) {
    this.dirs = dirs;
    this.isSystemd = dirs.runDir === `/run/trellis/${spec.name}` && hasSystemd();
    this.#spec = spec;
    this.#name = `trellis-${spec.name}`;
    this.#files = {
      script: join(dirs.stateDir, 'start.sh'),
      log: join(dirs.runDir, spec.pidFile.replace(/pid$/, 'log')),
      unit: `/etc/systemd/system/${this.#name}.service`,
      // Ubuntu's needrestart would otherwise restart the unit after every library update, which closes all connections.
      needrestart: `/etc/needrestart/conf.d/${this.#name}.conf`,
    };
  }

  /** Whether this host is currently set up to run the program. */
  get isSetUp(): boolean {
    return existsSync(this.#files.script);
  }

  get logPlace(): string {
    return this.isSystemd ? `\`journalctl -u ${this.#name}.service\`` : this.#files.log;
  }

  /** Returns the program's PID, or null if it is not running. */
  pid(): Promise<number | null> {
    return this.#pidOf(this.#spec.pidFile, this.#spec.marker);
  }

  /** Starts the program, unless systemd or the shell loop is already supervising it. */
  async start(): Promise<void> {
    const [{ runDir }, { script }] = [this.dirs, this.#files];
    await mkdir(runDir, { recursive: true, mode: 0o700 });
    await writeIfChanged(script, this.#spec.script, 0o644);
    if (this.isSystemd) return await this.#startUnit();
    if ((await this.#pidOf('keeper.pid')) !== null) return;
    await using log = await open(this.#files.log, 'a', 0o600);
    const args = ['-c', supervisorScript, this.#name, script, runDir];
    const { child: supervisor } = startProgram('sh', args, {
      detached: true,
      cwd: '/',
      stdio: ['ignore', log.fd, log.fd],
      env: { PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin` },
    });
    await once(supervisor, 'spawn');
    supervisor.unref();
    await writeFile(join(runDir, 'keeper.pid'), `${supervisor.pid}\n`);
  }

  async #startUnit(): Promise<void> {
    const { unit, needrestart } = this.#files;
    const exclusion = `$nrconf{override_rc}{qr(^${this.#name}\\.service$)} = 0;\n`;
    if (existsSync(dirname(needrestart))) await writeIfChanged(needrestart, exclusion, 0o644);
    if (await writeIfChanged(unit, this.#unitText(), 0o644))
      await mustRunTool('systemctl', ['daemon-reload']);
    await mustRunTool('systemctl', ['enable', '--quiet', '--now', '--no-block', this.#name]);
  }

  #unitText(): string {
    const { description, stopSignal, unitLines = [], serviceLines } = this.#spec;
    return `[Unit]
Description=Trellis ${description}
${['After=network.target', ...unitLines].join('\n')}
# Stops last, so that the daemon does not try to restart it and it works until the containers have stopped.
Before=trellis.service trellis-containers.service
StartLimitIntervalSec=0

[Service]
SyslogIdentifier=${this.#name}
ExecStart=/bin/sh ${unitWord(this.#files.script)} ${this.dirs.runDir}
${serviceLines.join('\n')}
Restart=always
KillMode=mixed
KillSignal=${stopSignal}
TimeoutStopSec=15

[Install]
WantedBy=multi-user.target
`;
  }

  /** Stops the program and removes its setup. */
  async remove(): Promise<void> {
    const { script, unit, needrestart } = this.#files;
    if (this.isSystemd && existsSync(unit)) {
      // Stopping can take most of a command's time limit, so systemd is reloaded separately.
      await mustRunTool('systemctl', ['disable', '--quiet', '--now', '--no-reload', this.#name]);
      // systemd keeps listing a failed unit after its file is gone.
      await runTool('systemctl', ['reset-failed', this.#name]);
      await rm(unit, { force: true });
      await rm(needrestart, { force: true });
      await runTool('systemctl', ['daemon-reload']);
    }
    const [supervisor, main] = [await this.#pidOf('keeper.pid'), await this.pid()];
    // Signal the supervisor's whole process group, because the PID file misses a program that is starting or
    // re-executing itself.
    if (supervisor !== null) sendSignal(-supervisor, this.#spec.stopSignal);
    if (main !== null) sendSignal(main, this.#spec.stopSignal);
    await rm(script, { force: true });
    // The program may still create files, such as its PID file, before it handles the signal.
    await rm(this.dirs.runDir, { recursive: true, force: true, maxRetries: 5 });
  }

  async markLog(): Promise<void> {
    this.#marked = { bytes: await this.#logBytes(), seconds: Math.floor(Date.now() / 1_000) };
  }

  /** Returns the end of the program's output since `markLog` was called. */
  async recentLog(): Promise<string> {
    // The journal cannot attribute the output of a process that exits at once to its unit, so match its tag too.
    const own = [`SYSLOG_IDENTIFIER=${this.#name}`, '+', `_SYSTEMD_UNIT=${this.#name}.service`];
    const args = ['-q', '-n', '30', '-o', 'cat', `--since=@${this.#marked.seconds}`, ...own];
    const text = this.isSystemd
      ? (await runTool('journalctl', args)).stdout
      : (await readFile(this.#files.log, 'latin1').catch(() => '')).slice(this.#marked.bytes);
    return text.slice(-4_000);
  }

  async limitLog(): Promise<void> {
    if ((await this.#logBytes()) > logBytesMax) await truncate(this.#files.log);
  }

  async #logBytes(): Promise<number> {
    return (await stat(this.#files.log).catch(() => null))?.size ?? 0;
  }

  async #pidOf(file: string, marker = this.dirs.runDir): Promise<number | null> {
    const pid = Number(await readFile(join(this.dirs.runDir, file), 'utf8').catch(() => ''));
    if (!Number.isInteger(pid) || pid <= 1) return null;
    const words = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    return words.includes(marker) ? pid : null;
  }
}

/** Installs a program from the distribution, and keeps it running with one generated configuration file. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { PluginContext } from '../api.ts';
import { readText, writeIfChanged } from '../../daemon/system/atomic-file.ts';
import { hostError } from './host-error.ts';
import { Installation, type Installable } from './installation.ts';
import { hasNetAdmin } from './network-rules.ts';
import { keepDomainLine } from '../../daemon/system/selinux.ts';
import { Unit, type UnitDirs, type UnitSpec } from './unit.ts';
import { mustRunTool } from '../../daemon/system/tools.ts';
import { timeoutFactor } from '../../daemon/base/timeout-factor.ts';
import { sendSignal } from '../../daemon/base/system-calls.ts';

export interface ProgramSpec
  extends Installable, Pick<UnitSpec, 'name' | 'description' | 'unitLines'> {
  /** Shell commands that end with `exec`. They run in the state directory, and the configuration is `$run/config`. */
  readonly command: string;
  readonly serviceLines?: readonly string[];
  /** Set if SIGHUP makes the program read its configuration again. Otherwise it is restarted. */
  readonly canReload?: true;
  /** Set if the program runs in its usual SELinux domain. */
  readonly isConfined?: true;
}

export type ProgramState = 'installing' | 'starting' | 'running';

/** A program counts as running once it has kept its PID for this long. */
const stableMs = 1_000;
const startMsMax = 15_000 * (timeoutFactor() ?? 1);

export class ManagedProgram extends Unit {
  readonly #context: PluginContext;
  readonly #spec: ProgramSpec;
  readonly #installation: Installation;
  #seen: { readonly pid: number | null; readonly atMs: number } = { pid: null, atMs: 0 };
  #startedMs: number | null = null;

  constructor(context: PluginContext, spec: ProgramSpec, dirs: UnitDirs) {
    const pidFile = `${spec.program}.pid`;
    // The copy in the run directory tells a restarted daemon which configuration the program has loaded.
    const script = `#!/bin/sh
# Written by Trellis: starts the ${spec.description}.
set -e
run=$1
cd "$(dirname "$0")"
mkdir -p -m 700 "$run"
cp config "$run/config"
echo $$ >"$run/${pidFile}"
${spec.isConfined ? '' : keepDomainLine}
${spec.command}
`;
    const serviceLines = ['RestartSec=500ms', ...(spec.serviceLines ?? [])];
    super(
      { ...spec, script, pidFile, marker: spec.program, stopSignal: 'SIGTERM', serviceLines },
      dirs,
    );
    this.#context = context;
    this.#spec = spec;
    this.#installation = new Installation(context, spec);
  }

  get isInstalling(): boolean {
    return this.#installation.isInProgress;
  }

  /** Runs the program with this configuration. Rejects with CONFLICT if it cannot be installed or does not start. */
  async keep(config: string): Promise<ProgramState> {
    const { purpose, canReload } = this.#spec;
    if (process.getuid?.() !== 0 || !hasNetAdmin())
      throw hostError(
        `the daemon lacks the privileges to ${purpose}`,
        'run it as root on the host',
      );
    if (!(await this.#installation.isReady())) return 'installing';
    if (await writeIfChanged(join(this.dirs.stateDir, 'config'), config, 0o600))
      this.#startedMs = null;
    await this.limitLog();
    const [pid, nowMs] = [await this.pid(), this.#context.clock.monotonicMs()];
    if (pid !== this.#seen.pid) this.#seen = { pid, atMs: nowMs };
    if (pid === null || nowMs - this.#seen.atMs < stableMs) return await this.#awaitStart(nowMs);
    const loaded = join(this.dirs.runDir, 'config');
    if ((await readText(loaded)) !== config) {
      if (canReload !== true) return await this.#restart(pid, nowMs);
      await writeIfChanged(loaded, config, 0o600);
      sendSignal(pid, 'SIGHUP');
    }
    this.#startedMs = null;
    return 'running';
  }

  /** Starts the program with its saved configuration, which nothing else does after a reboot without systemd. */
  async resume(): Promise<void> {
    if (this.isSetUp && !this.isSystemd) await this.start();
  }

  override async remove(): Promise<void> {
    await super.remove();
    await rm(join(this.dirs.stateDir, 'config'), { force: true });
  }

  async #restart(pid: number, nowMs: number): Promise<'starting'> {
    const { name, program } = this.#spec;
    await this.markLog();
    // All hosts of a role restart at once. The daemon's PID stands in meanwhile, so that they keep their floating address.
    await writeIfChanged(join(this.dirs.runDir, `${program}.pid`), `${process.pid}\n`, 0o600);
    sendSignal(pid, 'SIGTERM');
    if (this.isSystemd)
      await mustRunTool('systemctl', ['restart', '--no-block', `trellis-${name}`]);
    this.#startedMs = nowMs;
    return await this.#awaitStart(nowMs);
  }

  async #awaitStart(nowMs: number): Promise<'starting'> {
    const { program } = this.#spec;
    const isLate = nowMs - (this.#startedMs ?? nowMs) > startMsMax;
    if (this.#startedMs === null) await this.markLog();
    if (this.#startedMs === null || isLate) await this.start();
    this.#startedMs ??= nowMs;
    if (!isLate || this.#seen.pid !== null)
      this.#context.timers.after(stableMs, () =>
        this.#context.requestReconcile(`${program} is starting`),
      );
    if (!isLate) return 'starting';
    const line = (await this.recentLog()).trim().split('\n').at(-1)!;
    // A timestamp would make every attempt look like a new problem.
    const cause = line.replace(/^.*?\d\d:\d\d:\d\d\S* /, '').slice(0, 200);
    throw hostError(
      `${program} does not start: ${cause || 'it logged nothing'}`,
      `check ${this.logPlace}`,
    );
  }
}

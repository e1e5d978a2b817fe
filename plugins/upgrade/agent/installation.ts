/** Adds builds to this host's installation, and starts the switch to one. `bootstrap/install/install-upgrade.sh` does the rest. */
import { constants, existsSync, readFileSync } from 'node:fs';
import { chmod, copyFile, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { contentHash } from '../../../bootstrap/release/archive.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import { addedEntries, archiveProblem } from '../archive-listing.ts';
import { formatBuild, type BuildId, buildShape } from '../builds.ts';
import { readText } from '../../../daemon/system/atomic-file.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import { defineState, readState } from '../../../daemon/system/state.ts';
import { freeBytes } from '../../../daemon/health/load/free-bytes.ts';

const installedPrefix = '/usr/local/lib/trellis';
const script = 'share/install-upgrade.sh';
const unit = 'trellis-upgrade';
/** The same minimum as for the installer. A build takes about two thirds of it. */
const freeBytesMin = 400 << 20;

/** A build with a damaged manifest is downloaded again. */
const manifestState = defineState({
  name: 'bundle.json',
  shape: buildShape.nullable(),
  empty: null,
  ifDamaged: 'recompute',
});

export class Installation {
  readonly #home: string;
  readonly #prefix: string;

  /** `home` is the directory of the running build. */
  constructor(home: string) {
    this.#home = home;
    this.#prefix = dirname(home);
  }

  isService(): boolean {
    const files = ['/run/systemd/system', '/etc/systemd/system/trellis.service'];
    return this.#prefix === installedPrefix && files.every((file) => existsSync(file));
  }

  /** Returns the build that this one replaced, if it is still there and can report its health after a switch. */
  previous(): BuildId | null {
    const name = this.#previousName();
    if (name === null || !existsSync(join(this.#prefix, name, script))) return null;
    return readState(manifestState, { stateDir: join(this.#prefix, name) });
  }

  /** Makes sure that the build is on disk, intact and able to run. `download` returns the path of its archive. */
  async stage(
    build: BuildId,
    download: (() => Promise<string>) | null,
    signal: AbortSignal,
  ): Promise<void> {
    const dir = join(this.#prefix, directoryName(build));
    if (dir === this.#home) return;
    if (existsSync(dir) && (await isIntact(dir, build))) return await tryOut(dir, signal);
    if (download === null)
      throw new Error(`the files of ${formatBuild(build)} are missing or have been modified`);
    await this.#removeUnused(directoryName(build));
    const free = freeBytes(this.#prefix);
    if (free < freeBytesMin)
      throw new Error(`${this.#prefix} has ${inMiB(free)} free, but needs ${inMiB(freeBytesMin)}`);
    const archive = await download();
    const problem = await archiveProblem(archive, signal);
    if (problem !== null) throw new Error(`the bundle was refused: ${problem}`);
    const staging = await mkdtemp(join(this.#prefix, '.new-'));
    try {
      const unpacked = join(staging, 'trellis');
      const unpack = ['tar', '--no-same-owner', '-xzpf', archive, '-C', staging];
      await run('the bundle could not be unpacked', unpack, signal);
      if (!(await isIntact(unpacked, build)))
        throw new Error('the files in the bundle do not match its bundle.json');
      await tryOut(unpacked, signal);
      // The host serves this archive to hosts that join.
      await copyFile(archive, join(unpacked, 'bundle.tar.gz'), constants.COPYFILE_FICLONE);
      await chmod(join(unpacked, 'bundle.tar.gz'), 0o644);
      const sync = ['find', unpacked, '-exec', 'sync', '{}', '+'];
      await run('the build could not be written to disk', sync, signal);
      await rename(unpacked, dir);
    } finally {
      await rm(staging, { recursive: true, force: true });
    }
  }

  async clearFailure(): Promise<void> {
    await rm(join(this.#prefix, '.upgrade/failure'), { force: true });
  }

  /** Starts the switch in a systemd unit, where it outlives this daemon. However it ends, systemd runs `revert`. */
  async startSwitch(build: BuildId, observeMs: number, signal: AbortSignal): Promise<void> {
    const path = join(this.#home, script);
    const options = ['-q', '--collect', `--unit=${unit}`, '--property=TimeoutStopSec=2min'];
    const revert = `--property=ExecStopPost=/bin/sh ${path} revert`;
    const args = ['switch', directoryName(build), String(Math.ceil(observeMs / 1_000))];
    const command = ['systemd-run', ...options, revert, '/bin/sh', path, ...args];
    await run('the switch could not be started', command, signal);
  }

  async hasSwitchEnded(): Promise<boolean> {
    if (existsSync(join(this.#prefix, '.upgrade/armed'))) return false;
    const { stdout } = await runTool('systemctl', ['is-active', unit]);
    return ['inactive', 'failed', 'unknown'].includes(stdout.trim());
  }

  /** Returns why the last switch was reverted, or null if it was not. */
  async failure(): Promise<string | null> {
    return (await readText(join(this.#prefix, '.upgrade/failure')))?.trim() ?? null;
  }

  #previousName(): string | null {
    const file = join(this.#prefix, '.previous');
    return existsSync(file) ? readFileSync(file, 'utf8').trim() : null;
  }

  /** Removes what earlier attempts have left behind, including a damaged copy of the build named `replaced`. */
  async #removeUnused(replaced: string): Promise<void> {
    const kept = [basename(this.#home), this.#previousName(), '.upgrade'];
    for (const entry of await readdir(this.#prefix, { withFileTypes: true })) {
      if (entry.isDirectory() && (entry.name === replaced || !kept.includes(entry.name)))
        await rm(join(this.#prefix, entry.name), { recursive: true, force: true });
    }
  }
}

function directoryName({ version, content }: BuildId): string {
  return `${version}-${content.slice(0, 8)}`;
}

async function isIntact(dir: string, { content }: BuildId): Promise<boolean> {
  const listed = readState(manifestState, { stateDir: dir })?.content;
  const added = ['bundle.json', ...addedEntries];
  return listed === content && (await contentHash(dir, added)) === content;
}

/** Runs each program once, which also fills the compile cache, so that the restart is short. */
async function tryOut(dir: string, signal: AbortSignal): Promise<void> {
  if (!existsSync(join(dir, script)))
    throw new Error('the build has no `trellis upgrade` command, so it must be installed by hand');
  // Without this, the programs would use the compile cache of the running build.
  const start = ['env', '-u', 'NODE_COMPILE_CACHE', join(dir, 'bin/trellis')];
  for (const program of [[], ['daemon'], ['guard']])
    await run('the build does not run on this host', [...start, ...program, '--version'], signal);
}

async function run(
  failure: string,
  [program = '', ...args]: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { code, stderr } = await runTool(program, args, { signal, timeoutMs: 300_000 });
  if (code === 0) return;
  const lines = stderr.trim().split('\n');
  const reason = lines.find((line) => /^\w*Error\b/.test(line)) ?? lines[0] ?? '';
  throw new Error(`${failure}: ${reason.slice(0, 300) || `exit code ${code}`}`);
}

/** Detects the haproxy binary and its version, and installs it from the distribution's packages. */
import { statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { PluginError, type PluginContext } from '../../api.ts';
import { canInstall, installPackage, programPath } from '../../shared/install-package.ts';
import { installCommand } from '../../shared/packages.ts';
import { mustRunTool, runTool } from '../../shared/tools.ts';
import type { HostProperties } from './config.ts';
import { hasSystemd } from './process.ts';

export interface Program extends Pick<HostProperties, 'release' | 'user'> {
  /** A fingerprint that changes when the binary is replaced. */
  readonly stamp: string;
}

const releaseMin = 204;
const nobody = { uid: 65_534, gid: 65_534 };

let known: Program | null = null;

/** Returns a fingerprint of the haproxy binary, or null if it is not installed. */
export function programStamp(): string | null {
  const file = programPath('haproxy');
  return file === undefined ? null : `${file} ${statSync(file).ino} ${statSync(file).mtimeMs}`;
}

/** Returns details of the installed haproxy, or null if it is not installed. Rejects if its version is too old. */
export async function findProgram(): Promise<Program | null> {
  const stamp = programStamp();
  if (stamp === null) return null;
  if (known?.stamp === stamp) return known;
  const [version = '', major, minor] =
    /(\d+)\.(\d+)/.exec(await mustRunTool('haproxy', ['-v'])) ?? [];
  const release = Number(major) * 100 + Number(minor);
  if (!(release >= releaseMin))
    throw balancerError(
      `haproxy ${version} is too old to serve sites`,
      'install haproxy 2.4 or later',
    );
  known = { stamp, release, user: await userOf() };
  return known;
}

async function userOf(): Promise<Program['user']> {
  if (process.getuid?.() !== 0) return null;
  const [, uid, gid] =
    /^haproxy:[^:]*:(\d+):(\d+):/m.exec(await readFile('/etc/passwd', 'utf8')) ?? [];
  return uid === undefined ? nobody : { uid: Number(uid), gid: Number(gid) };
}

/** Installs haproxy and disables the distribution's own unit, which is not wanted. */
async function installProgram(): Promise<void> {
  const how = `install it with: ${installCommand(['haproxy'])}`;
  if (!canInstall())
    throw balancerError('haproxy is needed to serve sites but is not installed', how);
  const lastLine = await installPackage('haproxy');
  if (lastLine !== null)
    throw balancerError(
      `failed to install haproxy, which is needed to serve sites: ${lastLine}`,
      how,
    );
  if (hasSystemd()) await runTool('systemctl', ['disable', '--quiet', '--now', 'haproxy.service']);
}

/** Creates an error for a host problem, with the reason and next step that users see. */
export function balancerError(reason: string, todo: string): PluginError {
  return new PluginError('CONFLICT', { reason, todo }, reason);
}

/** How long to wait after a failed installation before running the package manager again. */
const retryMs = 300_000;

/** Installs haproxy in the background, because it can take minutes. Only one installation runs at a time. */
export class Installation {
  readonly #context: Pick<PluginContext, 'clock' | 'log' | 'requestReconcile'>;
  #isInProgress = false;
  #failed: { readonly error: unknown; readonly atMs: number } | null = null;

  constructor(context: Pick<PluginContext, 'clock' | 'log' | 'requestReconcile'>) {
    this.#context = context;
  }

  /**
   * Starts an installation unless one is running. After a failure, rethrows that error until the retry delay has
   * passed.
   */
  begin(): void {
    const { clock, log } = this.#context;
    if (this.#isInProgress) return;
    if (this.#failed !== null && clock.monotonicMs() - this.#failed.atMs < retryMs)
      throw this.#failed.error;
    this.#isInProgress = true;
    log.info('balancer.installing');
    void installProgram()
      .catch((error: unknown) => (this.#failed = { error, atMs: clock.monotonicMs() }))
      .finally(() => {
        this.#isInProgress = false;
        this.#context.requestReconcile('haproxy installation finished');
      });
  }
}

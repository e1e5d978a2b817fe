/** Makes sure that a program from the table in `packages.ts` is installed and recent enough. */
import type { PluginContext } from '../api.ts';
import { findProgram } from './find-program.ts';
import { hostError } from './host-error.ts';
import { canInstall, installPackage, programPath } from '../../daemon/system/install-package.ts';
import { oneAtATime } from '../../daemon/base/one-at-a-time.ts';
import { installCommand, isOlder, programTable } from '../../daemon/system/packages.ts';
import { runTool } from '../../daemon/system/tools.ts';
import { hasSystemd } from './unit.ts';

export interface Installable {
  readonly program: string;
  /** Completes 'is needed to'. */
  readonly purpose: string;
  /** The distribution's own units, which are disabled after the installation. */
  readonly units?: readonly string[];
}

export interface InstallOptions {
  readonly progress?: (text: string) => void;
  /** Whether missing programs are installed. Defaults to true. */
  readonly mayInstall?: boolean;
}

type Context = Pick<PluginContext, 'clock' | 'log' | 'requestReconcile'>;

/** How long to wait after a failed installation before running the package manager again. */
const retryMs = 300_000;

/** Package managers lock their database, so installations run one at a time. */
const inTurn = oneAtATime();

/** Finds a program, installs it if necessary, and checks its version. Rejects with CONFLICT, which names the remedy. */
export async function requireProgram(
  wanted: Installable,
  { mayInstall = true, progress }: InstallOptions = {},
): Promise<void> {
  const { program, purpose } = wanted;
  if (programPath(program) === undefined) {
    const ways = [installCommand([program]), programTable[program]?.remedy ?? []].flat();
    const how = `install it with: ${ways.join(', or ')}`;
    if (!mayInstall || !canInstall())
      throw hostError(`${program} is needed to ${purpose} but is not installed`, how);
    progress?.(`installing ${program}`);
    await inTurn(() => install(wanted, how));
  }
  if (programTable[program]?.mayBeOlder !== true) await checkVersion(program);
}

/** Rejects with CONFLICT if a program is known to be too old. Pass `minimum` if one feature needs more than the table. */
export async function checkVersion(
  program: string,
  minimum = programTable[program]?.minimum,
): Promise<void> {
  if (minimum === undefined) return;
  const { version = null } = (await findProgram(program)) ?? {};
  if (isOlder(version, minimum[0]))
    throw hostError(
      `${program} ${version} is too old: Trellis needs ${minimum[0]} or later for ${minimum[1]}`,
      programTable[program]?.remedy ?? `install a newer ${program}, or upgrade the distribution`,
    );
}

/** Installs a program in the background, because that can take minutes. */
export class Installation {
  isInProgress = false;
  readonly #context: Context;
  readonly #wanted: Installable;
  #failed: { readonly error: unknown; readonly atMs: number } | null = null;

  constructor(context: Context, wanted: Installable) {
    this.#context = context;
    this.#wanted = wanted;
  }

  /** Like `requireProgram`, but returns false instead of waiting for the installation. */
  async isReady(): Promise<boolean> {
    if (programPath(this.#wanted.program) === undefined) this.begin();
    if (this.isInProgress) return false;
    await checkVersion(this.#wanted.program);
    return true;
  }

  /**
   * Starts an installation unless one is running. After a failure, rethrows that error until the retry delay has
   * passed.
   */
  begin(): void {
    const [{ clock, log }, { program }] = [this.#context, this.#wanted];
    if (this.isInProgress) return;
    if (this.#failed !== null && clock.monotonicMs() - this.#failed.atMs < retryMs)
      throw this.#failed.error;
    this.isInProgress = true;
    log.info('package.installing', { program });
    void requireProgram(this.#wanted)
      .catch((error: unknown) => (this.#failed = { error, atMs: clock.monotonicMs() }))
      .finally(() => {
        this.isInProgress = false;
        this.#context.requestReconcile(`${program} installation finished`);
      });
  }
}

async function install({ program, purpose, units = [] }: Installable, how: string): Promise<void> {
  const systemctl = async (...words: string[]): Promise<void> => {
    for (const unit of hasSystemd() ? units : [])
      await runTool('systemctl', [...words, '--quiet', unit]);
  };
  // Debian starts a server when it is installed, on ports that no firewall rule covers.
  await systemctl('mask', '--runtime');
  const lastLine = await installPackage(program);
  await systemctl('unmask', '--runtime');
  if (lastLine !== null)
    throw hostError(
      `failed to install ${program}, which is needed to ${purpose}: ${lastLine}`,
      how,
    );
  // `disable --now` does not stop a service that has only an init script, such as exim on Debian 12.
  for (const verb of ['stop', 'disable']) await systemctl(verb);
}

/** Installs a server program in the background, because that can take minutes. */
import type { PluginContext } from '../api.ts';
import { hostError } from './host-error.ts';
import { canInstall, installPackage } from './install-package.ts';
import { installCommand } from './packages.ts';
import { runTool } from './tools.ts';
import { hasSystemd } from './unit.ts';

export interface Installable {
  readonly program: string;
  /** Completes 'is needed to'. */
  readonly purpose: string;
  /** The distribution's own units, which are disabled after the installation. */
  readonly units: readonly string[];
}

type Context = Pick<PluginContext, 'clock' | 'log' | 'requestReconcile'>;

/** How long to wait after a failed installation before running the package manager again. */
const retryMs = 300_000;

/** Package managers lock their database, so installations run one at a time. */
let queue: Promise<unknown> = Promise.resolve();

export class Installation {
  isInProgress = false;
  readonly #context: Context;
  readonly #wanted: Installable;
  #failed: { readonly error: unknown; readonly atMs: number } | null = null;

  constructor(context: Context, wanted: Installable) {
    this.#context = context;
    this.#wanted = wanted;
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
    queue = queue
      .then(() => install(this.#wanted))
      .catch((error: unknown) => (this.#failed = { error, atMs: clock.monotonicMs() }))
      .finally(() => {
        this.isInProgress = false;
        this.#context.requestReconcile(`${program} installation finished`);
      });
  }
}

async function install({ program, purpose, units }: Installable): Promise<void> {
  const how = `install it with: ${installCommand([program])}`;
  if (!canInstall())
    throw hostError(`${program} is needed to ${purpose} but is not installed`, how);
  const systemctl = async (...words: string[]): Promise<void> => {
    for (const unit of hasSystemd() ? units : [])
      await runTool('systemctl', [...words, '--quiet', unit]);
  };
  // Debian starts a server when it is installed, on ports that no firewall rule covers.
  await systemctl('mask', '--runtime');
  let lastLine: string | null;
  try {
    lastLine = await installPackage(program);
  } finally {
    await systemctl('unmask', '--runtime');
  }
  if (lastLine !== null)
    throw hostError(
      `failed to install ${program}, which is needed to ${purpose}: ${lastLine}`,
      how,
    );
  // `disable --now` does not stop a service that has only an init script, such as exim on Debian 12.
  for (const verb of ['stop', 'disable']) await systemctl(verb);
}

/** Looks for rsync, which makes all copies: a host without it has storage, and no copies of others'. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { ItemFailure, PluginContext } from '../../api.ts';
import { installCommand } from '../../shared/packages.ts';

const run = promisify(execFile);

export class CopyTool {
  /** Null: nothing is known against it. */
  fault: string | null = null;
  readonly #log: PluginContext['log'];
  /** Rsync was there when it was looked for last, and no copy has failed since. */
  #isThere = false;

  constructor(log: PluginContext['log']) {
    this.#log = log;
  }

  /** A copy has failed: the next `look` runs it again. */
  doubt(): void {
    this.#isThere = false;
  }

  async look(): Promise<void> {
    if (this.#isThere) return;
    try {
      await run('rsync', ['--version']);
      this.#isThere = true;
      this.fault = null;
    } catch (error) {
      this.fault = 'rsync is not installed';
      this.#log.warn('storage.no-tool', { reason: String(error) });
    }
  }
}

export function toolFailure(reason: string): ItemFailure {
  return {
    item: 'storage',
    code: 'TOOL_MISSING',
    message: reason,
    details: { tool: 'rsync', how: installCommand(['rsync']) },
    isTransient: false,
  };
}

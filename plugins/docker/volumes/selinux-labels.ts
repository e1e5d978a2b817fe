/**
 * Sets SELinux labels on the paths that Trellis mounts into containers. With SELinux enabled in the engine, containers
 * can only access files labeled for containers. Docker relabels a source only for `-v SOURCE:TARGET:z`, but that also
 * creates a missing source, which would hide an unmounted disk behind an empty directory. So the daemon itself applies
 * the same labels as `:z` before each start.
 *
 * Host paths that a service mounts explicitly keep their labels, as with plain Docker, because other programs may
 * depend on them.
 */
import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import type { PluginContext } from '../../api.ts';
import type { Engine } from '../engine/engine.ts';
import { runTool } from '../../../daemon/system/tools.ts';

/** The label for files shared by all containers, without container-specific categories. */
const sharedLabel = ':container_file_t:s0';
/**
 * SELinux types that a path only inherits from its location. Any other type was set for a specific program, such as
 * Samba, and is not changed.
 */
const inheritedTypes: ReadonlySet<string> = new Set([
  'container_file_t',
  'default_t',
  'mnt_t',
  'root_t',
  'tmp_t',
  'tmpfs_t',
  'unlabeled_t',
  'usr_t',
  'var_lib_t',
  'var_run_t',
  'var_t',
]);
const statMsMax = 10_000;
/** The timeout for relabeling, which writes to every file but happens only once. */
const labelMsMax = 600_000;

export class SelinuxLabels {
  readonly #engine: Pick<Engine, 'setup'>;
  readonly #log: PluginContext['log'];
  readonly #run: typeof runTool;
  readonly #isInKernel: () => boolean;

  constructor(parts: {
    engine: Pick<Engine, 'setup'>;
    log: PluginContext['log'];
    run?: typeof runTool;
    isInKernel?: () => boolean;
  }) {
    this.#engine = parts.engine;
    this.#log = parts.log;
    this.#run = parts.run ?? runTool;
    this.#isInKernel = parts.isInKernel ?? (() => existsSync('/sys/fs/selinux/enforce'));
  }

  /**
   * Sets the SELinux label of each path if needed. A path that cannot be labeled, for example on NFS, is only logged;
   * the operator must then grant containers access.
   */
  async keep(paths: readonly string[]): Promise<void> {
    if (paths.length === 0 || !this.#isInKernel()) return;
    const { SecurityOptions } = await this.#engine.setup();
    if (SecurityOptions?.some((option) => option.startsWith('name=selinux')) !== true) return;
    for (const path of new Set(paths)) await this.#keepOne(path);
  }

  async #keepOne(path: string): Promise<void> {
    // Skip a missing path, which the engine will report.
    const real = await realpath(path).catch(() => null);
    if (real === null) return;
    const looked = await this.#run('stat', ['--format=%C', '--', real], { timeoutMs: statMsMax });
    const label = looked.stdout.trim();
    if (label.endsWith(sharedLabel)) return;
    const type = label.split(':')[2] ?? '';
    if (looked.code === 0 && !inheritedTypes.has(type)) {
      this.#log.warn('docker.label-left-alone', { path, label });
      return;
    }
    // chcon labels the top directory last, so its label shows that everything below it is done.
    const args = ['-R', '-t', 'container_file_t', '-l', 's0', '--', real];
    const limits = { timeoutMs: labelMsMax, charsMax: 1 << 20 };
    const { code, stderr } = await this.#run('chcon', args, limits);
    if (code !== 0) this.#log.warn('docker.not-labelled', { path, reason: stderr.trim() });
    else this.#log.info('docker.labelled', { path, former: label });
  }
}

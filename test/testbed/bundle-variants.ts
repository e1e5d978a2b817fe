/** Makes bundles of several versions from one build of the working tree. Each takes about a second. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { knownLevel } from '../../crdt/levels.ts';
import { contentHash } from '../../bootstrap/release/archive.ts';
import { layOut } from '../../bootstrap/release/build.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { addOtherRuntime } from '../../bootstrap/release/other-architecture.ts';

const marker = '0.0.0-variant';
const slow = { timeoutMs: 300_000 };
const versioned = ['VERSION', 'lib/daemon.mjs', 'lib/guard.mjs', 'lib/cli.mjs'];

/** Functions that change files of the bundle, by path. */
export type Patches = Readonly<Record<string, (text: string) => string>>;

export class BundleVariants {
  readonly #dir = mkdtempSync('/var/tmp/trellis-variants-');
  readonly #originals = new Map<string, string>();

  /** With `hasBothRuntimes`, the bundles can also admit and upgrade hosts of the other architecture. */
  static async build({ hasBothRuntimes = false } = {}): Promise<BundleVariants> {
    const variants = new BundleVariants();
    try {
      await layOut(`${variants.#dir}/trellis`, marker);
      if (hasBothRuntimes) await addOtherRuntime(`${variants.#dir}/trellis`);
      await variants.#shell('tar -c --mode=go-w trellis/lib/*node* | gzip -1 >node.tar.gz');
      return variants;
    } catch (error) {
      variants.remove();
      throw error;
    }
  }

  /** Returns the path of a new archive. Only one call may run at a time. */
  async make(version: string, patches: Patches = {}): Promise<string> {
    const top = `${this.#dir}/trellis`;
    for (const name of new Set([
      ...versioned,
      ...Object.keys(patches),
      ...this.#originals.keys(),
    ])) {
      const original = this.#originals.get(name) ?? readFileSync(`${top}/${name}`, 'utf8');
      this.#originals.set(name, original);
      const text = original.replaceAll(marker, version);
      writeFileSync(`${top}/${name}`, patches[name]?.(text) ?? text);
    }
    const content = await contentHash(top, ['bundle.json']);
    writeFileSync(
      `${top}/bundle.json`,
      JSON.stringify({ version, arch: process.arch, level: knownLevel, content }),
    );
    // Without its end marker, the archive continues in the gzip member that holds the runtime.
    const programs =
      'tar -cb 1 --mode=go-w --exclude trellis/lib/node --exclude other-node.zst trellis | head -c -1024 | gzip -1';
    await this.#shell(`{ ${programs}; cat node.tar.gz; } >${version}.tar.gz`);
    return `${this.#dir}/${version}.tar.gz`;
  }

  remove(): void {
    rmSync(this.#dir, { recursive: true, force: true });
  }

  async #shell(script: string): Promise<void> {
    await mustRun('sh', ['-ec', `cd ${this.#dir}; ${script}`], slow);
  }
}

/**
 * Makes a build fail on the hosts that have a marker file. With /root/hold-port, another process takes the API port
 * just before the daemon starts. With /root/break-guard, the guard exits.
 */
export const failsWhereMarked: Patches = {
  'bin/trellis': (text) =>
    text.replace(
      'case ${1-} in',
      () => `if [ "$*" = daemon ] && [ -e /root/hold-port ]; then
  "$lib/node" -e 'require("net").createServer().listen(8443, "0.0.0.0")' &
  until grep -q ':20FB 00000000:0000 0A' /proc/net/tcp; do :; done
fi
if [ "\${2-}" = --state ] && [ -e /root/break-guard ]; then echo 'error: broken guard' >&2; exit 1; fi
case \${1-} in`,
    ),
  'share/install-service.sh': (text) => text.replace('Trellis cluster daemon', 'Patched daemon'),
};

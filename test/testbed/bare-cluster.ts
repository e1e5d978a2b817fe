/**
 * A cluster set up as new users would do it, on minimal Debian hosts. The first host is installed from the bundle, and
 * the others join with the command that `trellis invite` prints. Docker and other tools come from Debian's packages.
 *
 *   const cluster = await BareCluster.join({ hosts: 3, machine });
 *   cluster.bed.host(0).writeFile('/srv/shop/compose.yaml', text);
 *   await cluster.json(0, ['apply', '-f', '/srv/shop/compose.yaml', '--wait']);
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { buildBundle } from '../../bootstrap/release/build.ts';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { bareRoot } from './bare-root.ts';
import { TestCluster } from './cluster.ts';
import { engineSettings, type Machine } from './machines.ts';
import { Testbed } from './testbed.ts';

/** The timeout for commands that install packages. */
const slow = { timeoutMs: 10 * 60_000 };

/** Switches to iptables-legacy, as some administrators do. */
const legacyFilter =
  'export DEBIAN_FRONTEND=noninteractive; apt-get -qq install -y --no-install-recommends iptables && update-alternatives --set iptables /usr/sbin/iptables-legacy';

const keysFile = '/var/lib/trellis/first-keys.txt';

/** The bundle is built once and shared by all clusters in a test file. */
let bundle: Promise<Uint8Array> | undefined;

export class BareCluster extends TestCluster {
  readonly #count: number;
  /** The time from the first command on a new machine until its single-host cluster responds. */
  installedInMs = 0;

  private constructor(bed: Testbed, count: number) {
    super(bed);
    this.#count = count;
  }

  /** Creates hosts with a minimal Debian installation, and installs Trellis on the first one. */
  static async first(options: {
    readonly hosts: number;
    readonly machine: Machine;
  }): Promise<BareCluster> {
    const { hosts, machine } = options;
    const lower = await bareRoot(machine.suite);
    const bed = await Testbed.create({ hosts, engines: false, hasTrellis: false, lower });
    const cluster = new BareCluster(bed, hosts);
    try {
      for (const host of bed.hosts) {
        host.configureEngine(engineSettings(machine));
        if (machine.packetFilter === 'legacy') await host.mustExec(legacyFilter, slow);
      }
      await cluster.#installFirst();
      return cluster;
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
  }

  /** Creates the whole cluster. Resolves when all hosts are ready and an operator is logged in on each. */
  static async join(options: {
    readonly hosts: number;
    readonly machine: Machine;
  }): Promise<BareCluster> {
    const cluster = await BareCluster.first(options);
    try {
      await cluster.joinOthers();
      return cluster;
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
  }

  /** Joins the other hosts with the command that `trellis invite` prints. */
  async joinOthers(): Promise<void> {
    const uses = String(Math.max(1, this.#count - 1));
    const { command } = await this.json<{ command: string }>(0, ['invite', '--uses', uses]);
    const others = this.bed.hosts.slice(1);
    await Promise.all(others.map((host) => host.mustExec(command, slow)));
    await this.waitReady(this.#count);
    for (const { index } of others) await this.login(index);
  }

  async #installFirst(): Promise<void> {
    const host = this.bed.host(0);
    host.writeFile('/tmp/trellis.tar.gz', await (bundle ??= readBundle()));
    const install = 'tar -xzf trellis.tar.gz && sh trellis/share/install.sh --name bare';
    const beganMs = performance.now();
    await host.mustExec(`cd /tmp && ${install}`, slow);
    this.installedInMs = Math.round(performance.now() - beganMs);
    this.passphrase = passphraseIn(host);
  }
}

async function readBundle(): Promise<Uint8Array> {
  const dir = mkdtempSync('/var/tmp/trellis-bundle-');
  try {
    return readFileSync((await buildBundle(dir)).file);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Reads the passphrase from the file that the installer writes when it runs without a terminal. */
function passphraseIn(host: LocalHost): string {
  const found = /Passphrase \(shown only once\):\s+(\S+)/.exec(host.readFile(keysFile))?.[1];
  if (found === undefined) throw new Error(`no passphrase in ${keysFile}`);
  return found;
}

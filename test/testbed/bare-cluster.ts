/**
 * A cluster as newcomers make it: hosts with a bare Debian, the first installed from the bundle, the others joined by the line
 * that `trellis invite` prints. Engines and tools come from Debian's packages, the daemon from the bundle.
 *
 *   const cluster = await BareCluster.join({ hosts: 3, machine });
 *   cluster.bed.host(0).writeFile('/srv/shop/compose.yaml', text);
 *   await cluster.json(0, ['apply', '-f', '/srv/shop/compose.yaml', '--wait']);
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { buildBundle } from '../../bootstrap/build.ts';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { bareRoot } from './bare-root.ts';
import { TestCluster } from './cluster.ts';
import { engineSettings, type Machine } from './machines.ts';
import { Testbed } from './testbed.ts';

/** Installations from packages. */
const slow = { timeoutMs: 10 * 60_000 };

/** Switches the firewall to rules of the older kind, as some administrators do. */
const legacyFilter =
  'export DEBIAN_FRONTEND=noninteractive; apt-get -qq install -y --no-install-recommends iptables && update-alternatives --set iptables /usr/sbin/iptables-legacy';

const keysFile = '/var/lib/trellis/first-keys.txt';

/** Built once for all clusters of a test file. */
let bundle: Promise<Uint8Array> | undefined;

export class BareCluster extends TestCluster {
  readonly #count: number;
  /** From the first command on a bare machine until its cluster of one answers. */
  installedInMs = 0;

  private constructor(bed: Testbed, count: number) {
    super(bed);
    this.#count = count;
  }

  /** Hosts with nothing but what their installer brings, of which the first has Trellis. */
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

  /** All are ready, and somebody is logged in on each, when it resolves. */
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

  /** By the line that `trellis invite` prints. */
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

/** Reads the passphrase where the installer leaves it when nobody sits at a terminal. */
function passphraseIn(host: LocalHost): string {
  const found = /shown only now:\s+(\S+)/.exec(host.readFile(keysFile))?.[1];
  if (found === undefined) throw new Error(`no passphrase in ${keysFile}`);
  return found;
}

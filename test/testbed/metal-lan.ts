/** A cluster beside a router with its own DHCP server, with a partial clone of Debian to build systems from. */
import { createHash } from 'node:crypto';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { MachineList, MachineRow } from '../../plugins/metal/answers.ts';
import { basePackages, onDemandPackages } from '../../plugins/metal/systems/contents.ts';
import { eventually } from '../await.ts';
import { cached } from './cached-files.ts';
import { TestCluster } from './cluster.ts';

/** With random addresses, the emulator would translate every program again at each start. */
export const emulationOptions = ['norandmaps', 'mitigations=off'];

/** An emulated daemon stalls for seconds. With the default timeouts, it would spend its time on reconnecting. */
const guestTimeoutFactor = 8;

export const minutes = (count: number): number => count * 60_000;

/** Returns a directory with Debian's signed package lists, and a few more packages than the tests' systems need. */
export function debianClone(): Promise<string> {
  const base = `'?essential' apt linux-image-cloud-amd64 ${basePackages.join(' ')}`;
  const script = String.raw`mkdir -p "$1/apt/lists/partial"; cd "$1"; url=http://deb.debian.org/debian
    get() { sed "s,.*,url=$url/&\noutput=&," | curl -fsSL --retry 3 --create-dirs --fail-early -Z --parallel-max 6 -K -; }
    printf 'dists/trixie/%s\n' InRelease main/binary-amd64/Packages.xz non-free-firmware/binary-amd64/Packages.xz | get
    echo "deb copy://$1 trixie main" >apt/list
    apt="apt-get -qq -oDir::State=$1/apt -oDir::State::status=/dev/null -oDir::Cache=$1/apt -oDir::Cache::pkgcache=cache -oDir::Etc::sourcelist=$1/apt/list -oDir::Etc::sourceparts=-"
    $apt update
    { $apt install --no-install-recommends --print-uris '?essential' apt mawk tree hello
      $apt install --no-install-recommends --print-uris ${onDemandPackages.join(' ')}
      $apt install --no-install-recommends --print-uris ${base}
    } | grep -o "pool/[^']*" | sed 's/%2b/+/g; s/%7e/~/g' | sort -u | get`;
  return cached(`debian-${createHash('sha256').update(script).digest('hex').slice(0, 8)}`, script);
}

export class MetalLan {
  readonly cluster: TestCluster;
  readonly router: LocalHost;
  #dhcp: HostProcess | null = null;

  private constructor(cluster: TestCluster, router: LocalHost) {
    this.cluster = cluster;
    this.router = router;
  }

  static async create(hosts: number, timeoutFactor = guestTimeoutFactor): Promise<MetalLan> {
    await debianClone();
    const cluster = await TestCluster.create({
      hosts,
      daemonEnv: { TRELLIS_TIMEOUT_FACTOR: `${timeoutFactor}` },
    });
    const lan = new MetalLan(cluster, await cluster.bed.grow({ engine: false }));
    await lan.router.mustExec('ip address add fd44::1/64 dev eth0 nodad');
    await lan.setRouter([]);
    return lan;
  }

  /** Restarts the router's dnsmasq with more options. With null, it only answers IPv6, for which iPXE would wait 13 s. */
  async setRouter(options: readonly string[] | null): Promise<void> {
    await this.#dhcp?.signal('TERM');
    await this.#dhcp?.exited;
    const dhcp =
      options === null
        ? []
        : ['--dhcp-range=10.44.0.100,10.44.0.150,12h', '--dhcp-option=3,10.44.0.254', ...options];
    const server = await this.router.spawn([
      'dnsmasq',
      '-d',
      '--port=0',
      '--no-ping',
      '--dhcp-leasefile=/run/leases',
      '--dhcp-range=fd44::,ra-stateless',
      '--ra-param=eth0,0,0',
      ...dhcp,
    ]);
    this.#dhcp = server;
    await eventually(() => server.log().includes('started'), { withinMs: 30_000 });
  }

  /** Runs a command on the first host, and returns all that it prints. Rejects with that text if it fails. */
  async trellis(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.cluster.trellis(0, line.split(' '), minutes(30));
    if (code !== 0) throw new Error(`trellis ${line}: ${stderr}${stdout}`);
    return stderr + stdout;
  }

  /** Defines the default system, with a root shell on the serial port. The script has Windows line endings. */
  async define(fields = '', script = ''): Promise<void> {
    const lines = [
      '\uFEFF#!/bin/sh -e',
      'systemctl mask serial-getty@ttyS0',
      'systemctl add-wants multi-user.target trellis-shell@ttyS0',
      `mkdir -p /etc/trellis; echo TRELLIS_TIMEOUT_FACTOR=${guestTimeoutFactor} >/etc/trellis/daemon.env`,
      script,
    ];
    this.cluster.bed.host(0).writeFile('/root/prepare.sh', lines.join('\r\n'));
    this.cluster.bed.host(0).writeFile(
      '/root/systems.yaml',
      `apiVersion: trellis/v1
systems: { default: { source: 'file://${await debianClone()}', kernel: linux-image-cloud-amd64, kernelOptions: [${emulationOptions.join()}], script: ./prepare.sh, ${fields} } }`,
    );
    await this.trellis('apply -f /root/systems.yaml --yes');
  }

  async machines(): Promise<readonly MachineRow[]> {
    return (await this.cluster.ask<MachineList>(0, 'hw/ls')).machines;
  }

  machine(mac: string, state: MachineRow['state']): Promise<MachineRow> {
    return eventually(
      async () => (await this.machines()).find((one) => one.mac === mac && one.state === state),
      { withinMs: minutes(15), everyMs: 500, what: `${mac} is ${state}` },
    );
  }
}

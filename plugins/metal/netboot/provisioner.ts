/** Runs dnsmasq and the boot server, but only while some machine may boot. */
import { existsSync } from 'node:fs';
import { chmod, mkdir, readFile, rm } from 'node:fs/promises';
import type { Server } from 'node:http';
import { isIPv4 } from 'node:net';
import { join } from 'node:path';
import { metalRecords, type MetalFact, type SystemVersion } from '../records.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import type { PluginContext } from '../../api.ts';
import { ManagedProgram } from '../../shared/managed-program.ts';
import { writeIfChanged, writeFileAtomic, readText } from '../../../daemon/system/atomic-file.ts';
import { listenerOn } from '../../shared/port-owner.ts';
import { mustRunTool } from '../../../daemon/system/tools.ts';
import { BootServer } from './boot-server.ts';
import { admissionOf, provisionersOf, liveVersion, type ProvisionerPlace } from './machines.ts';
import type { OtherServers, SegmentProbe } from '../answers.ts';
import { addressesInUse, findDhcpServers } from './probe.ts';
import {
  chainScript,
  dhcpHosts,
  dhcpOptions,
  netbootConfig,
  type HostNetwork,
} from './boot-files.ts';
import { listenHttp } from '../file-server.ts';
import { bootPort } from '../constants.ts';
import { isInSpan, subnetSpan } from '../schema/addresses.ts';
import { listed } from '../../../crdt/listed.ts';
import { sendSignal } from '../../../daemon/base/system-calls.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

const probeEveryMs = 300_000;

export class Provisioner {
  readonly server: BootServer;
  readonly #context: HostContext;
  readonly #dnsmasq: ManagedProgram;
  /** Files for dnsmasq, which cannot read the daemon's directories after it has dropped its privileges. */
  readonly #dir: string;
  #listener: Server | null = null;
  #probed: (OtherServers & { readonly atMs: number }) | null = null;
  #network: HostNetwork = { gateways: [], resolvers: [] };
  #loaded = { hosts: '', loader: '' };

  constructor(context: HostContext, own: PluginContext) {
    this.#context = context;
    this.#dir = `${context.runDir}-netboot`;
    this.server = new BootServer(context);
    this.#dnsmasq = new ManagedProgram(
      own,
      {
        name: 'netboot',
        description: 'network boot server',
        program: 'dnsmasq',
        purpose: 'answer network boots',
        units: ['dnsmasq.service'],
        unitLines: [`ConditionPathExists=${this.#dir}/hosts`],
        command:
          'exec dnsmasq --keep-in-foreground --log-facility=- --pid-file --conf-file="$run/config"',
      },
      { stateDir: own.stateDir, runDir: join(context.runDir, 'netboot') },
    );
  }

  async step(): Promise<MetalFact['provisioner']> {
    const { member, clock } = this.#context;
    const place = this.#place();
    if (place === undefined) return await this.remove().then(() => undefined);
    const { windows, rescues } = metalRecords(member.node.envView());
    const seen = [
      ...new Set([...windows.values(), ...rescues.values()].map(({ untilMs }) => untilMs)),
    ];
    const status = { seen, isServing: false, warning: '', error: '' };
    try {
      let admission = admissionOf(member.node, clock.wallMs());
      if (admission.isOpen || [...admission.macs.values()].some((one) => one !== 'ignored')) {
        if (clock.monotonicMs() - (this.#probed?.atMs ?? -Infinity) > probeEveryMs)
          await this.probe([]);
        const { addressServers, bootServers } = this.#probed!;
        const { range } = place.netboot;
        if (range !== undefined && addressServers.length > 0)
          status.warning = `range ${range} is suspended, because ${listed(addressServers)} assigns addresses`;
        if (admission.isOpen && bootServers.length > 0)
          status.warning = `only machines named with --mac are answered, because ${listed(bootServers)} answers network boots too`;
        admission = { ...admission, isOpen: admission.isOpen && bootServers.length === 0 };
        this.server.admission = admission;
        const isLeasing = range !== undefined && addressServers.length === 0;
        status.isServing = await this.#serve(place, isLeasing);
      } else {
        this.server.admission = admission;
        await this.remove();
      }
    } catch (error) {
      status.error = reasonOf(error);
    }
    return { ...status, machines: this.server.sightings() };
  }

  /** Looks for other DHCP servers, or, if addresses are given, checks which of them are in use. */
  async probe(addresses: readonly string[]): Promise<SegmentProbe> {
    const place = this.#place();
    if (place === undefined) throw new Error('this host is not a provisioner yet');
    this.#network = await readHostNetwork(place);
    if (addresses.length === 0) {
      const found = await findDhcpServers(place, this.#context.timers);
      const isOther = (one: string): boolean =>
        one === place.address || this.server.places.every(({ address }) => address !== one);
      this.#probed = {
        addressServers: found.addressServers.filter(isOther),
        bootServers: found.bootServers.filter(isOther),
        atMs: this.#context.clock.monotonicMs(),
      };
    }
    const { addressServers = [], bootServers = [] } = this.#probed ?? {};
    const inside = addresses.filter((one) => isInSpan(subnetSpan(place.netboot.subnet), one));
    const used = addresses.length === 0 ? [] : await addressesInUse(inside, this.#context.timers);
    const dns = dhcpOptions(this.#context.member.node, this.#network)[6]!;
    return { addressServers, bootServers, used, gateways: this.#network.gateways, dns };
  }

  /** Stops answering. A provisioner without a daemon could not close the window, so this also runs when the daemon stops. */
  async remove(): Promise<void> {
    this.#listener?.close().closeAllConnections();
    this.#listener = null;
    if (!this.#dnsmasq.isSetUp && !existsSync(this.#dir)) return;
    await this.#dnsmasq.remove();
    await rm(this.#dir, { recursive: true, force: true });
    this.#loaded = { hosts: '', loader: '' };
  }

  #place(): ProvisionerPlace | undefined {
    const { node } = this.#context.member;
    const all = provisionersOf(node);
    const own = all.find(({ host }) => host.id === node.self.host);
    this.server.places = own
      ? [own, ...all.filter((one) => one !== own && one.netboot === own.netboot)]
      : [];
    return own;
  }

  async #serve(place: ProvisionerPlace, isLeasing: boolean): Promise<boolean> {
    const [{ member, blobs }, dir, { admission, places }] = [this.#context, this.#dir, this.server];
    const version = liveVersion(member.node);
    if (version === undefined) throw new Error('no system has been built');
    const isComplete = Object.values(version.files).every((hash) => blobs.has(hash));
    if (!this.#dnsmasq.isSetUp) {
      // dnsmasq would share the port, and take some of the other server's requests.
      const owner = await listenerOn(67, 'udp');
      if (owner !== null) throw new Error(`port 67 is in use by ${owner.name}`);
      if (!isComplete) return false;
    }
    if (isComplete && this.#loaded.loader !== version.files['snponly.efi'])
      await this.#copyLoaders(version);
    this.#listener ??= await listenHttp(bootPort, '0.0.0.0', (request, response) =>
      this.server.respond(request, response),
    );
    const hosts = dhcpHosts(admission);
    const script = chainScript(places.map(({ address }) => address));
    await writeIfChanged(join(dir, 'tftp/boot.ipxe'), script, 0o644);
    await writeIfChanged(join(dir, 'hosts'), hosts, 0o644);
    const options = isLeasing ? dhcpOptions(member.node, this.#network) : null;
    const config = netbootConfig(place, { dir, isOpen: admission.isOpen, options });
    const state = await this.#dnsmasq.keep(config);
    const pid = await this.#dnsmasq.pid();
    if (state !== 'running' || pid === null) return false;
    if (this.#loaded.hosts !== hosts) sendSignal(pid, 'SIGHUP');
    this.#loaded.hosts = hosts;
    return isComplete;
  }

  async #copyLoaders({ files }: SystemVersion): Promise<void> {
    const tftp = join(this.#dir, 'tftp');
    await mkdir(tftp, { recursive: true });
    for (const dir of [this.#dir, tftp]) await chmod(dir, 0o755);
    for (const name of ['undionly.kpxe', 'snponly.efi'] as const)
      await writeFileAtomic(
        join(tftp, name),
        await readFile(await this.#context.blobs.fetch(files[name], {})),
        0o644,
      );
    this.#loaded.loader = files['snponly.efi'];
  }
}

async function readHostNetwork({ netboot }: ProvisionerPlace): Promise<HostNetwork> {
  const routers =
    (await mustRunTool('ip', ['-4', 'route', 'show', 'default'])).match(/(?<=via )\S+/g) ?? [];
  const resolver =
    (await readText('/run/systemd/resolve/resolv.conf')) ??
    (await readText('/etc/resolv.conf')) ??
    '';
  return {
    gateways: [netboot.gateway ?? '', ...routers]
      .filter((one) => isInSpan(subnetSpan(netboot.subnet), one))
      .slice(0, 1),
    resolvers: (resolver.match(/(?<=^nameserver\s+)(?!127\.)\S+/gm) ?? []).filter(isIPv4),
  };
}

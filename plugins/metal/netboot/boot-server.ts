/** Answers the requests of booting machines, and remembers them. A machine is known by its entry in the neighbor table. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { openRootVolume } from '../../block/service.ts';
import {
  type Admission,
  type KnownMachine,
  type ProvisionerPlace,
  liveVersion,
  membersByMac,
} from './machines.ts';
import {
  type Sighting,
  type Instruction,
  type MachineReport,
  type SystemVersion,
  metalRecords,
  parseMetal,
  versionName,
  runningVersion,
} from '../records.ts';
import { neighbors } from './probe.ts';
import { isInSpan, subnetSpan } from '../schema/addresses.ts';
import { slotFiles } from '../constants.ts';
import { kernelScript, startScript } from './boot-files.ts';
import { sendFile } from '../file-server.ts';
import type { Exchange } from '../../../daemon/api/mount.ts';
import { hostFactOf } from '../../../daemon/health/state/host-rows.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

const [machinesMax, reportBytesMax, factBytesMax] = [256, 64 << 10, 240 << 10];
const stages = {
  vmlinuz: 'downloading the kernel',
  initrd: 'downloading the initrd',
  'root.squashfs': 'downloading the system',
};

type Client = Pick<Sighting, 'mac' | 'address'>;
type Machine = Sighting & { heardMs: number; mustReboot?: true };

export class BootServer {
  admission: Admission = { isOpen: false, macs: new Map(), pending: [], diskless: new Map() };
  /** The provisioners of the segment, this one first. */
  places: readonly ProvisionerPlace[] = [];
  readonly #context: HostContext;
  readonly #machines = new Map<string, Machine>();

  constructor(context: HostContext) {
    this.#context = context;
  }

  /** Returns as many machines as fit in a fact, starting with those that changed last. */
  sightings(): Sighting[] {
    const nowMs = this.#context.clock.wallMs();
    let bytes = 0;
    return [...this.#machines.values()]
      .map(({ heardMs, ...one }) => ({
        ...one,
        isOnline: nowMs - heardMs < (one.report ? 30_000 : 600_000),
      }))
      .toSorted((a, b) => b.changedMs - a.changedMs)
      .filter((one) => (bytes += Buffer.byteLength(JSON.stringify(one))) < factBytesMax);
  }

  /** Restarts the machine when it next reports. A machine that does not report leaves the list instead. */
  reboot(mac: string): void {
    const known = this.#machines.get(mac);
    const isLive = this.sightings().some(
      (one) => one.mac === mac && one.isOnline && one.report && one.report.state !== 'installed',
    );
    if (known && isLive) known.mustReboot = true;
    else this.#machines.delete(mac);
  }

  /** Serves the boot loader and the initrd. */
  async respond(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const { blobs, member } = this.#context;
    const client = this.#client(request);
    const version = client && this.#versionFor(client.mac);
    if (!client || !version || !this.#isAdmitted(client.mac))
      return request.url === '/boot'
        ? response.end('#!ipxe\necho Trellis has nothing for this machine to boot.\n')
        : response.writeHead(403).end();
    const diskless = this.admission.diskless.get(client.mac);
    if (request.url === '/volume' && diskless)
      return response.end(await this.#openVolume(diskless));
    const isInstalled = diskless?.isInstalled && this.admission.macs.get(client.mac) !== 'rescue';
    if (request.url === '/boot') {
      const servers = this.places.map(({ address }) => address);
      if (!slotFiles.every((name) => blobs.has(version.files[name])))
        return response.end(
          `#!ipxe\necho This provisioner is still fetching ${versionName(version)}.\nsleep 10\nexit 1\n`,
        );
      if (isInstalled)
        return response.end(
          kernelScript(version, client.mac, servers, diskless.approval!.network!.address),
        );
      this.#machines.delete(client.mac);
      const started = this.#note(client, 'network boot started');
      started.bootMs = started.changedMs;
      return response.end(kernelScript(version, client.mac, servers));
    }
    if (request.url === '/start') return response.end(this.#startAudit(client, version));
    const { node } = member;
    const hash = request.url?.slice('/files/'.length) as Hash;
    const name = slotFiles.find((one) =>
      metalRecords(node.envView()).versions.some(({ files }) => files[one] === hash),
    );
    if (name === undefined) return response.writeHead(404).end();
    const isLive = request.headers['user-agent']?.startsWith('curl/') === true;
    if (!isLive && !isInstalled)
      this.#note(
        client,
        `${request.headers.range ? 'resumed ' : ''}${stages[name]} from ${this.places[0]?.host.name}`,
      );
    return await sendFile(await blobs.fetch(hash, {}), request, response);
  }

  #startAudit(client: Client, version: SystemVersion): string {
    const { node, caPem: ca } = this.#context.member;
    this.#note(client, 'starting the hardware audit');
    const servers = this.places.map(({ host, address }) => ({
      host: address,
      port: Number(hostFactOf(node, host)?.apiPort),
    }));
    const servername = `${node.clusterName}.trellis.internal`;
    const config = { clusterId: node.clusterId, servername, ca, servers, version };
    return startScript(config, this.#context.clock.wallMs());
  }

  /** Opening a volume disconnects its previous user, so a running host keeps it. */
  async #openVolume({ id, host }: KnownMachine): Promise<string> {
    if (!this.places[0]?.netboot.isPrivate) return 'wait the segment is not declared private\n';
    if (host?.liveness === 'alive') return `wait ${host.name} is still running\n`;
    return await openRootVolume(this.#context, id).catch(
      (error: unknown) => `wait ${reasonOf(error)}\n`,
    );
  }

  /** Receives the report of a live system over HTTPS. */
  async receive({ request, response }: Exchange): Promise<void> {
    const client = this.#client(request);
    if (client === null)
      return void response.writeHead(403).end('this host is no provisioner for your segment');
    if (!(Number(request.headers['content-length']) <= reportBytesMax))
      return void response
        .writeHead(413)
        .end(`a report needs a length of at most ${reportBytesMax} bytes`);
    const report = parseMetal('report', await text(request));
    if (report === null) response.writeHead(400).end('the report is invalid');
    else response.end(JSON.stringify(this.#instruct(client, report)));
  }

  #instruct(client: Client, report: MachineReport): Instruction {
    const { mac } = client;
    if (!this.#isAdmitted(mac) && !this.#machines.has(mac)) return { action: 'closed' };
    const known = this.#entry(client);
    if (known.mustReboot && this.#machines.delete(mac)) return { action: 'reboot' };
    if (JSON.stringify(known.report) !== JSON.stringify(report))
      Object.assign(known, { report, changedMs: known.heardMs });
    const approval = this.admission.pending.find(
      (one) => one.mac === mac && [report.key, ...report.storedKeys].includes(one.key),
    );
    if (this.admission.macs.get(mac) === 'rescue') return { action: 'rescue' };
    return { action: this.#isAdmitted(mac) ? 'wait' : 'closed', approval };
  }

  #client({ socket }: IncomingMessage): Client | null {
    const address = socket.remoteAddress?.replace('::ffff:', '') ?? '';
    const subnet = this.places[0]?.netboot.subnet;
    const mac = subnet && isInSpan(subnetSpan(subnet), address) && neighbors().get(address);
    return mac ? { mac, address } : null;
  }

  #isAdmitted(mac: string): boolean {
    const { macs, isOpen } = this.admission;
    return macs.has(mac) ? macs.get(mac) !== 'ignored' : isOpen;
  }

  /** A member is rescued with the version that it ran last. */
  #versionFor(mac: string): SystemVersion | undefined {
    const { node } = this.#context.member;
    const { versions, machines } = metalRecords(node.envView());
    const host = membersByMac(node).get(mac);
    const running = host && runningVersion(node, host);
    const wanted = running ?? [...machines.values()].find((one) => one.mac === mac)?.version;
    const own = versions.filter(({ system }) => system === wanted?.system);
    return own.find(({ number }) => number === wanted?.number) ?? own[0] ?? liveVersion(node);
  }

  #entry(client: Client): Machine {
    const heardMs = this.#context.clock.wallMs();
    const known = {
      changedMs: heardMs,
      bootMs: 0,
      isOnline: true,
      events: [],
      ...this.#machines.get(client.mac),
      ...client,
      heardMs,
    };
    // The map is ordered by the last request, so the machine that has been silent longest makes room.
    this.#machines.delete(client.mac);
    if (this.#machines.size >= machinesMax)
      this.#machines.delete(this.#machines.keys().next().value!);
    this.#machines.set(client.mac, known);
    return known;
  }

  /** Records a step of a boot, which outdates the previous audit. */
  #note(client: Client, step: string): Sighting {
    const known = this.#entry(client);
    const events = [...known.events, { atMs: known.heardMs, text: step }].slice(-8);
    this.#context.log.info('netboot.step', { mac: client.mac, step });
    return Object.assign(known, { events, changedMs: known.heardMs, report: undefined });
  }
}

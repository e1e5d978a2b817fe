/** The WireGuard interface of this host: from the kernel if possible, and otherwise from wireguard-go. */
import { createHmac } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { x25519 } from '@noble/curves/ed25519.js';
import { tunnelInterfaceOf, tunnelPort } from '../../../crdt/addresses/tunnel-address.ts';
import { endpointAddress } from '../../../crdt/facts/tunnel-fact.ts';
import type { PluginContext } from '../../api.ts';
import { writeIfChanged } from '../../../daemon/system/atomic-file.ts';
import { hostError } from '../../shared/host-error.ts';
import { Installation } from '../../shared/installation.ts';
import { mustRunTool, runTool } from '../../../daemon/system/tools.ts';
import { readTextOrEmpty } from '../../../daemon/base/system-calls.ts';
import { Unit, type UnitDirs } from '../../shared/unit.ts';
import {
  keepaliveSeconds,
  networksOf,
  removeScript,
  restoreScript,
  userspaceScript,
  wireguardConfig,
  type TunnelConfig,
} from './scripts.ts';

export interface LivePeer {
  readonly endpoint: string | null;
  readonly allowed: string;
  readonly hasHandshake: boolean;
  readonly receivedBytes: number;
}

/** By public key. */
export type LivePeers = ReadonlyMap<string, LivePeer>;

export class Device {
  readonly publicKey: string;
  readonly #privateKey: string;
  readonly #name: string;
  readonly #dir: string;
  readonly #unit: Unit;
  readonly #installations: Readonly<Record<'wg' | 'wireguard-go', Installation>>;

  constructor(
    { hostId, seed }: { readonly hostId: string; readonly seed: Uint8Array },
    dirs: UnitDirs,
    context: Pick<PluginContext, 'clock' | 'log' | 'requestReconcile'>,
  ) {
    const secret = createHmac('sha256', seed).update('trellis wireguard').digest();
    this.#privateKey = secret.toString('base64');
    this.publicKey = Buffer.from(x25519.getPublicKey(secret)).toString('base64');
    this.#name = tunnelInterfaceOf(hostId);
    this.#dir = dirs.stateDir;
    this.#unit = new Unit(
      {
        name: 'network',
        description: 'private network',
        script: userspaceScript(this.#name),
        pidFile: 'wireguard-go.pid',
        marker: this.#name,
        stopSignal: 'SIGTERM',
        unitLines: ['Before=trellis-guard.service'],
        serviceLines: ['RestartSec=500ms'],
      },
      dirs,
    );
    const installation = (program: string): Installation =>
      new Installation(context, { program, purpose: 'encrypt traffic between hosts', units: [] });
    this.#installations = { wg: installation('wg'), 'wireguard-go': installation('wireguard-go') };
  }

  get driver(): 'kernel' | 'wireguard-go' {
    return this.#unit.isSetUp ? 'wireguard-go' : 'kernel';
  }

  get logPlace(): string {
    return this.#unit.logPlace;
  }

  get isInstalling(): boolean {
    return Object.values(this.#installations).some(({ isInProgress }) => isInProgress);
  }

  /** Returns null unless the interface exists and is configured. */
  async read(): Promise<LivePeers | null> {
    const { stdout } = await runTool('wg', ['show', this.#name, 'dump']);
    const [own, ...peers] = stdout
      .trim()
      .split('\n')
      .map((line) => line.split('\t'));
    if (own?.[2] !== String(tunnelPort)) return null;
    return new Map(
      peers.map(([key = '', , endpoint = '', allowed = '', handshake, received]) => [
        key,
        {
          endpoint: endpointAddress(endpoint) === null ? null : endpoint,
          allowed: allowed === '(none)' ? '' : allowed.split(',').toSorted().join(),
          hasHandshake: handshake !== '0',
          receivedBytes: Number(received),
        },
      ]),
    );
  }

  /** Writes the files for the next boot, and returns whether `restore` has new work. */
  async save(config: TunnelConfig): Promise<boolean> {
    const write = (file: string, text: string): Promise<boolean> =>
      writeIfChanged(join(this.#dir, file), text, 0o600);
    await write('remove.sh', removeScript(this.#name));
    await write('wireguard.conf', wireguardConfig(this.#privateKey, config));
    return await write('restore.sh', restoreScript(this.#name, config));
  }

  /** Whether the interface has lost routes, as it does when it goes down. This check starts no program. */
  lacksRoutes({ peers }: TunnelConfig): boolean {
    const lines = readTextOrEmpty('/proc/self/net/route').split('\n');
    const routes = lines.filter((line) => line.startsWith(`${this.#name}\t`));
    return routes.length < new Set(peers.flatMap(({ address }) => networksOf(address))).size;
  }

  /** Applies the saved addresses, routes and rules. */
  async restore(): Promise<void> {
    await this.#unit.limitLog();
    await mustRunTool('sh', [join(this.#dir, 'restore.sh')], { name: 'configuring WireGuard' });
  }

  /** Begins to create the saved interface. `read` tells when it is ready. */
  async create(): Promise<void> {
    const { code, stderr } = await runTool('sh', [join(this.#dir, 'restore.sh')]);
    if (!(await this.#installations.wg.isReady())) return;
    if ((await runTool('ip', ['link', 'show', this.#name])).code === 0) {
      if (code === 0) return;
      if (/in use/.test(stderr))
        throw hostError(
          `another program uses port ${tunnelPort}/udp`,
          `find it with \`ss -lunp sport ${tunnelPort}\` and stop it`,
        );
      throw new Error(stderr.trim().slice(-300));
    }
    if (!existsSync('/dev/net/tun'))
      throw hostError(
        'the kernel has no WireGuard, and wireguard-go needs /dev/net/tun',
        'run `modprobe wireguard` on the machine, or give its container that device',
      );
    if (await this.#installations['wireguard-go'].isReady()) await this.#unit.start();
  }

  /** Changes only the peers that differ. `resets` has the endpoints of those to recreate. */
  async setPeers(
    { peers }: TunnelConfig,
    live: LivePeers,
    resets: ReadonlyMap<string, string | undefined>,
  ): Promise<void> {
    const wanted = new Set(peers.map(({ key }) => key));
    const words = [...live.keys()]
      .filter((key) => !wanted.has(key) || resets.has(key))
      .flatMap((key) => ['peer', key, 'remove']);
    // A network moves to its new peer before the previous one is changed, so that it always has one.
    const growth = ({ key, allowed }: (typeof peers)[number]): number =>
      allowed.length - (live.get(key)?.allowed.length ?? 0);
    for (const { key, allowed } of peers.toSorted((a, b) => growth(b) - growth(a))) {
      if (!resets.has(key) && live.get(key)?.allowed === allowed) continue;
      const endpoint = resets.get(key);
      words.push('peer', key, 'persistent-keepalive', `${keepaliveSeconds}`);
      words.push('allowed-ips', allowed);
      if (endpoint !== undefined) words.push('endpoint', endpoint);
    }
    if (words.length > 0) await mustRunTool('wg', ['set', this.#name, ...words]);
  }

  async remove(): Promise<void> {
    const script = join(this.#dir, 'remove.sh');
    if (this.#unit.isSetUp) await this.#unit.remove();
    if (existsSync(script)) await mustRunTool('sh', [script], { name: 'removing WireGuard' });
  }
}

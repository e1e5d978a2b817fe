/** Builds realistic status facts for simulated hosts. */
import { knownLevel } from '../../crdt/levels.ts';
import type { HostFact } from '../../crdt/facts/host-fact.ts';
import { readFact, type Topic } from '../../crdt/facts/topic.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const version = '0.1.0';
export const guardPort = 7441;

/** Returns a loopback address for a simulated host, so that links in the web UI never leave this machine. */
export function addressOf(index: number): string {
  return `127.0.${index >> 7}.${(index & 127) + 1}`;
}

export function hostFactOf(
  index: number,
  { name, apiPort, plan }: Pick<HostFact, 'name' | 'apiPort' | 'plan'>,
): HostFact {
  const address = addressOf(index);
  return {
    v: 1,
    name,
    version,
    level: knownLevel,
    addresses: [address],
    advertise: address,
    peerPort: 7440,
    apiPort,
    isReady: true,
    isLeaving: false,
    isDraining: false,
    plansData: true,
    bootId: `boot ${index}`,
    engine: 'ok',
    plan,
    isBusy: false,
  };
}

const bytesPerCore = 4 * 2 ** 30;

export function sizeOf(index: number): { readonly cores: number; readonly memoryBytes: number } {
  const cores = [4, 8, 16][index % 3] ?? 4;
  return { cores, memoryBytes: cores * bytesPerCore };
}

export function inventoryOf(index: number): object {
  const { cores, memoryBytes } = sizeOf(index);
  return {
    v: 1,
    cpu: { count: cores, physicalCores: cores / 2, model: 'simulated', architecture: 'x64' },
    memory: { totalBytes: memoryBytes, availableBytes: memoryBytes / 2, swapBytes: 0 },
    os: { id: 'debian', version: '13', name: 'Debian GNU/Linux 13 (trixie)' },
    stateDisk: null,
    interfaces: [
      {
        name: 'eth0',
        mac: `02:00:00:00:${Buffer.of(index >> 8).toString('hex')}:${Buffer.of(index).toString('hex')}`,
        mtu: 1_500,
        isUp: true,
        addresses: [{ address: addressOf(index), prefixBits: 8, scope: 'loopback' }],
      },
    ],
    kernel: { release: '6.12.0', cgroup: 'v2' },
    engine: { state: 'ok', version: '20.10.24', endpoint: 'simulated' },
  };
}

/** Publishes a fact that has only the fields that a test needs. Its shape fills in the others. */
export function publishPartial<Fact>(node: NodeApi, topic: Topic<Fact>, fields: object): void {
  const fact = readFact(topic, fields);
  if (fact === null) throw new Error(`the sample of the fact '${topic}' is invalid`);
  node.publishFact(topic, fact);
}

/**
 * Loads the documents in a state directory and builds the view, as the daemon does at startup. The first argument is
 * the directory, which no daemon may be using. Prints the timings in milliseconds as JSON.
 */
import { performance } from 'node:perf_hooks';
import { systemClock } from '../../daemon/base/clock.ts';
import { defaultConfig } from '../../daemon/base/config.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { TrellisNode } from '../../daemon/member/node/node.ts';
import type { Log, Network } from '../../daemon/base/ports.ts';
import { systemRandom } from '../../daemon/base/random.ts';
import { openStore } from '../../daemon/store/open-store.ts';
import type { ClusterId } from '../../crdt/ids.ts';

export interface LoadedDocument {
  /** The time from opening the directory until the view is built. */
  readonly loadMs: number;
  /** The CPU time of the whole process in that period, which depends less on other load. */
  readonly cpuMs: number;
  readonly services: number;
}

const silent: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
const alone: Network = { send: () => {}, onFrame: () => {}, onPeer: () => {}, connected: () => [] };

const [stateDir = '', clusterId = ''] = process.argv.slice(2);
const start = performance.now();
const cpuBefore = process.cpuUsage();
const ports = { log: silent, random: systemRandom, clock: systemClock };
const store = openStore(stateDir, ports);
const { nodeId, hostId, keyPair, incarnation } = store.identity;
const node = new TrellisNode({
  clusterId: clusterId as ClusterId,
  self: { node: nodeId, host: hostId },
  keys: keyPair,
  incarnation,
  ports: { ...ports, network: alone, storage: store.storage, crypto: systemCrypto },
  config: defaultConfig,
  signer: { sign: () => new Uint8Array(64), retire: () => {} },
  hasGateway: () => true,
});
node.start();
const view = node.envView();
const loadMs = performance.now() - start;
const cpu = process.cpuUsage(cpuBefore);
const cpuMs = (cpu.user + cpu.system) / 1_000;
const found: LoadedDocument = { loadMs, cpuMs, services: view.services.size };
process.stdout.write(`${JSON.stringify(found)}\n`);
await store.close();
process.exit();

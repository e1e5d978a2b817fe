/**
 * Measures what a host's connections cost, which the simulator does not model. This process runs the real network code of
 * one daemon and its guard, and a child process runs that of all their peers. Traffic is read from the loopback interface:
 *
 *   unshare -n sh -c 'ip link set lo up; node --expose-gc --max-semi-space-size=1 test/bench/mesh.ts HOSTS'
 */
import { fork } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { hex, type ClusterId, type HostId, type NodeId } from '../../crdt/ids.ts';
import { defaultConfig } from '../../daemon/base/config.ts';
import { keyPairFromSeed } from '../../daemon/base/crypto.ts';
import { channelOpener } from '../../daemon/guard/mesh/secure-channel.ts';
import { Transport } from '../../daemon/guard/mesh/transport.ts';
import { certifyLeaseKey } from '../../daemon/lease/wire/certificate.ts';
import { silentLog as log } from '../../daemon/base/logger.ts';
import { idleScale } from '../../daemon/base/idle-scale.ts';
import { defaultLimits } from '../../daemon/net/limits.ts';
import { PeerNetwork } from '../../daemon/net/peer-network.ts';
import { systemRandom as random } from '../../daemon/base/random.ts';
import { eventually, measureFor } from '../await.ts';

const clusterId = 'a'.repeat(32) as ClusterId;
const count = Number(process.argv[2] ?? 100);
const scale = idleScale(count - 1);

const members = Array.from({ length: count }, (_, index) => {
  const seed = hash('sha256', String(index), 'buffer');
  const keys = keyPairFromSeed(seed);
  const node = hex(keys.publicKey) as NodeId;
  const [host, port] = [node.slice(0, 32) as HostId, 10_000 + 2 * index];
  return { seed, keys, node, host, port, name: '', addresses: [`127.0.0.1:${port + 1}`] };
});
type Member = (typeof members)[number];

/** Starts a host that only listens, and returns a function that makes it dial. */
async function listen({ seed, keys, host, port }: Member, peers: readonly Member[]) {
  const byNode = new Map(peers.map((peer) => [peer.node, peer]));
  // A peer knows only the measured host, but must behave as if it knew all.
  const missingScale = scale / idleScale(peers.length);
  let roster: NodeId[] = [];
  const network = new PeerNetwork({
    seed,
    clusterId,
    log,
    random,
    config: defaultConfig,
    listen: [`/ip4/127.0.0.1/tcp/${port}`],
    isMember: (node) => byNode.has(node),
    addressesOf: (node) => [`/ip4/127.0.0.1/tcp/${byNode.get(node)?.port}`],
    nameOf: () => null,
    roster: () => roster,
    limits: {
      quietMs: defaultLimits.quietMs * missingScale,
      silentMs: defaultLimits.silentMs * missingScale,
    },
  });
  const guard = new Transport({
    open: channelOpener(seed),
    certificate: certifyLeaseKey({ clusterId, host, leaseKey: keys.publicKey }, keys),
    log,
    random,
    nowMs: () => performance.now(),
    onMessages: () => {},
    onPeer: () => {},
  });
  await Promise.all([network.start(), guard.listen('127.0.0.1', port + 1)]);
  const dial = (): void => {
    roster = [...byNode.keys()];
    network.rosterChanged();
    guard.setPeers(peers, count - 1);
  };
  return { network, guard, dial };
}

async function runPeers(): Promise<void> {
  process.on('disconnect', () => process.exit());
  const hosts = [];
  for (const member of members.slice(1)) hosts.push(await listen(member, members.slice(0, 1)));
  process.send?.('listening');
  for (const host of hosts) host.dial();
}

function usage(): Record<'memory' | 'cpuMs' | 'bytes', number> {
  const { user, system } = process.cpuUsage();
  const bothWays = Number(/lo:\s*(\d+)/.exec(readFileSync('/proc/net/dev', 'utf8'))?.[1]);
  return { memory: process.memoryUsage.rss(), cpuMs: (user + system) / 1_000, bytes: bothWays / 2 };
}

async function measure(): Promise<void> {
  const peers = members.slice(1);
  const { network, guard, dial } = await listen(members[0]!, peers);
  await once(fork(import.meta.filename, [String(count)], { execArgv: [] }), 'message');
  globalThis.gc?.();
  const [alone, startMs] = [usage(), performance.now()];
  dial();
  await eventually(
    () =>
      network.connected().length === peers.length &&
      peers.every(({ host }) => guard.isReachable(host)),
    { withinMs: 600_000, everyMs: 1_000, what: 'all peers are connected' },
  );
  const connectSeconds = (performance.now() - startMs) / 1_000;
  await measureFor(defaultLimits.idleConnectionMs + 5_000);
  globalThis.gc?.();
  let reconnects = -guard.counters.linksLost;
  network.onPeer((_peer, isConnected) => (reconnects += Number(!isConnected)));
  // A multiple of both keepalive intervals.
  const [before, seconds] = [usage(), 75 * scale];
  await measureFor(seconds * 1_000);
  const after = usage();
  console.table({
    'time to connect (s)': Math.round(connectSeconds),
    'CPU time to connect (s)': Math.round((before.cpuMs - alone.cpuMs) / 1_000),
    'memory of the connections (MB)': Math.round((after.memory - alone.memory) / 1e6),
    'idle CPU time (ms/s)': Math.round((after.cpuMs - before.cpuMs) / seconds),
    'sent while idle (B/s)': Math.round((after.bytes - before.bytes) / seconds),
    'connections lost while idle': reconnects + guard.counters.linksLost,
  });
  process.exit();
}

await (process.send === undefined ? measure() : runPeers());

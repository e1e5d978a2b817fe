/** Tests that a host that lost its roster recovers it from the members whose addresses it stored. */
import { afterEach, expect, test } from 'vitest';
import { openAs, seal } from '../../../crdt/records.ts';
import type { AnyRecord, SignedBytes } from '../../../crdt/records.ts';
import { defaultConfig } from '../../../daemon/base/config.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { Timer } from '../../../daemon/base/ports.ts';
import { systemRandom } from '../../../daemon/base/random.ts';
import { encodeMessage } from '../../../daemon/replication/wire.ts';
import { fetchRoster } from '../../../daemon/member/roster-recovery.ts';
import type { RosterRecoveryOptions } from '../../../daemon/member/roster-recovery.ts';
import { eventually } from '../../await.ts';
import { ClusterKit } from '../../cluster-kit.ts';
import { addressOf, TestCluster } from '../net/cluster.ts';

const kit = new ClusterKit(systemCrypto);
const seedOf = (index: number): Uint8Array =>
  systemCrypto.sha256(new TextEncoder().encode(`kit host ${index}`));
const [lost, removed, member] = [kit.host(0), kit.host(1), kit.host(2)];
const operator = kit.session(member);
const old = [
  kit.authorityRecord,
  kit.operatorRecord,
  ...[lost, removed, member].map((host) => kit.member(host)),
];
const removal: AnyRecord = {
  kind: 'removal',
  v: 1,
  clusterId: kit.clusterId,
  subject: 'member',
  id: removed.node,
  by: operator.session.id,
  reason: 'gone',
};
const whole = [...old, operator.record, seal(removal, (bytes) => operator.keys.sign(bytes))];

/** Fake timers that the test fires manually. */
class Timers {
  readonly pending = new Map<object, { readonly ms: number; readonly act: () => void }>();

  setTimer(ms: number, act: () => void): Timer {
    const key = {};
    this.pending.set(key, { ms, act });
    return { cancel: () => this.pending.delete(key) };
  }

  runOut(ms: number): void {
    for (const [key, timer] of this.pending)
      if (timer.ms <= ms && this.pending.delete(key)) timer.act();
  }
}

const cluster = new TestCluster();
afterEach(() => cluster.close());

test('a host that lost its roster waits for all members, because the first to respond may not know that it was removed', async () => {
  for (const { node } of [lost, removed, member]) cluster.roster.add(node);
  const late: (() => void)[] = [];
  const start = async (index: number, records: readonly SignedBytes[], isLate: boolean) =>
    await cluster.start({
      seed: seedOf(index),
      clusterId: kit.clusterId,
      prepare: (network) =>
        network.onFrame((from) => {
          const answer = (): void =>
            network.send(from, encodeMessage(kit.clusterId, { t: 'push', r: records }));
          if (isLate) late.push(answer);
          else answer();
        }),
    });
  const hosts = [await start(1, old, false), await start(2, whole, true)];
  const timers = new Timers();
  const fetched = fetchRoster({
    clusterId: kit.clusterId,
    store: {
      identity: { seed: seedOf(0), nodeId: lost.node },
      storage: { readFile: () => ({ bytes: null, damage: null }) },
    } as unknown as RosterRecoveryOptions['store'],
    listen: ['/ip4/127.0.0.1/tcp/0'],
    hints: hosts.map((host) => ({ node: host.id, addresses: [addressOf(host)] })),
    config: defaultConfig,
    clock: timers as unknown as RosterRecoveryOptions['clock'],
    random: systemRandom,
    log: silentLog,
  });
  const isQuiet = (): boolean => [...timers.pending.values()].some(({ ms }) => ms < 1_000);
  await eventually(() => isQuiet() && late.length > 0, {
    withinMs: 10_000,
    what: 'the removed host has responded, and the other one was asked',
  });
  timers.runOut(1_000);
  await new Promise(setImmediate);
  // The short timeout after the removed host's response has expired, but the other member still has time to respond.
  expect(timers.pending.size).toBeGreaterThan(0);
  late[0]?.();
  await eventually(isQuiet, { withinMs: 10_000, what: 'the other one has responded' });
  timers.runOut(1_000);
  const records = await fetched;
  expect(records.map((signed) => openAs('removal', signed)?.record.id)).toContain(removed.node);
});

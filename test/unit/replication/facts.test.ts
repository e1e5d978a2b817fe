import { describe, expect, test } from 'vitest';
import { seal, type FactRecord, type SignedBytes } from '../../../crdt/records.ts';
import { makeConfig } from '../../../daemon/base/config.ts';
import { Facts, type StoredFact } from '../../../daemon/replication/facts.ts';
import { ClusterKit, type KitHost } from '../../cluster-kit.ts';
import { SimCrypto } from '../../sim/sim-crypto.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

const crypto = new SimCrypto();
const kit = new ClusterKit(crypto);
const config = makeConfig({ factBytesMax: 4_096, deadFactRetentionMs: 1_000 });
const [h1, h2, h3] = [kit.host(0), kit.host(1), kit.host(2)];
const anybody = (): boolean => true;

function factsOf(host: KitHost, incarnation = 1): Facts {
  const { clusterId } = kit;
  return new Facts({ clusterId, self: host.node, keys: host.keys, incarnation, crypto, config });
}

function publish(facts: Facts, topic: string, value: unknown, nowMs = 0): StoredFact {
  const fact = facts.publish(topic, value, { monotonicMs: nowMs, wallMs: 0 });
  if (fact === null || fact === 'too-large') throw new Error('nothing was published');
  return fact;
}

function signedFact(host: KitHost, changes: Partial<FactRecord>): SignedBytes {
  const record: FactRecord = {
    kind: 'fact',
    v: 1,
    clusterId: kit.clusterId,
    owner: host.keys.publicKey,
    topic: 'weather',
    incarnation: 1,
    seq: 1,
    at: 0,
    body: 'made',
    ...changes,
  };
  return seal(record, (bytes) => host.keys.sign(bytes));
}

/** Runs anti-entropy on the facts in both directions until both sides agree. */
function exchange(a: Facts, b: Facts, nowMs: number): void {
  for (let round = 0; round < 3; round++) {
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const)
      for (const fact of from.missingFrom(to.versions()))
        to.accept(fact.signed, nowMs - fact.bornMs, nowMs, anybody);
  }
}

describe('status facts', () => {
  test('the newest version wins regardless of arrival order, and an unchanged value is not republished', () => {
    const [own, peer] = [factsOf(h1), factsOf(h2)];
    const old = publish(own, 'weather', 1);
    const later = publish(own, 'weather', 2);
    expect(own.publish('weather', 2, { monotonicMs: 0, wallMs: 5 })).toBeNull();
    expect(peer.accept(later.signed, 0, 0, anybody)).toMatchObject({ owner: h1.node });
    expect(peer.accept(old.signed, 0, 0, anybody)).toBe('known');
    expect(peer.get('weather' as Topic, h1.node, 0)?.value).toBe(2);
    expect(peer.digest()).toBe(own.digest());
  });

  test("ages accumulate across hops, so a dead host's facts expire everywhere", () => {
    const [own, second, third] = [factsOf(h1), factsOf(h2), factsOf(h3)];
    const fact = publish(own, 'weather', 1, 5_000);
    second.accept(fact.signed, 100, 70_000, anybody);
    const passedOn = second.missingFrom({})[0];
    expect(passedOn).toBeDefined();
    third.accept(fact.signed, 70_400 - (passedOn?.bornMs ?? 0), 300, anybody);
    expect(third.get('weather' as Topic, h1.node, 300)?.ageMs).toBe(500);
    expect(third.get('weather' as Topic, h1.node, 400)?.ageMs).toBe(600);

    third.forget(799, anybody);
    expect(third.get('weather' as Topic, h1.node, 799)).not.toBeNull();
    third.forget(800, anybody);
    expect(third.get('weather' as Topic, h1.node, 800)).toBeNull();
    // A peer that still has the expired fact cannot reintroduce it.
    expect(third.accept(fact.signed, 1_000, 800, anybody)).toBe('known');
    expect(third.versions()).toEqual({});
  });

  test.each([Number.NaN, Number.POSITIVE_INFINITY, -5])(
    'an invalid age of %d is ignored',
    (age) => {
      const peer = factsOf(h2);
      peer.accept(signedFact(h1, {}), age, 50, anybody);
      expect(peer.get('weather' as Topic, h1.node, 60)?.ageMs).toBe(10);
    },
  );

  test("a host's own facts never expire, and those of a removed host are dropped immediately", () => {
    const facts = factsOf(h1);
    publish(facts, 'weather', 1);
    facts.accept(signedFact(h2, {}), 0, 0, anybody);
    facts.forget(10, (node) => node !== h2.node);
    facts.forget(1_000_000, (node) => node !== h2.node);
    expect(Object.keys(facts.versions())).toEqual([h1.node]);
  });

  test('rejects facts that are forged, too large, over the topic limit, or from non-members or other clusters', () => {
    const facts = factsOf(h1);
    expect(facts.accept(signedFact(h2, {}), 0, 0, () => false)).toBe('not-member');
    const forged = signedFact(h3, { owner: h2.keys.publicKey });
    expect(facts.accept(forged, 0, 0, anybody)).toBe('rejected');
    expect(facts.accept(signedFact(h2, { clusterId: '0'.repeat(32) }), 0, 0, anybody)).toBe(
      'rejected',
    );
    expect(facts.accept(signedFact(h2, { body: 'x'.repeat(6_000) }), 0, 0, anybody)).toBe(
      'rejected',
    );
    expect(facts.accept(signedFact(h2, { incarnation: 2 ** 50 }), 0, 0, anybody)).toBe('rejected');
    for (const topic of ['__proto__', 'Über', '', 'a b'])
      expect(facts.accept(signedFact(h2, { topic }), 0, 0, anybody)).toBe('rejected');
    for (let index = 0; index < 80; index++)
      facts.accept(signedFact(h2, { topic: `t${index}` }), 0, 0, anybody);
    expect(Object.keys(facts.versions()[h2.node] ?? {})).toHaveLength(64);
    expect(facts.accept(signedFact(h2, { topic: 't1', seq: 2 }), 0, 0, anybody)).not.toBe(
      'rejected',
    );
  });

  test('a fact whose topic is an Object property such as `constructor` is still replicated', () => {
    const facts = factsOf(h1);
    publish(facts, 'constructor', 1);
    expect(facts.missingFrom({ [h1.node]: {} })).toHaveLength(1);
  });

  test('a fact over the size limit is rejected, and the last valid one is kept', () => {
    const facts = factsOf(h1);
    publish(facts, 'tides', 'small');
    const large = facts.publish('tides', 'x'.repeat(5_000), { monotonicMs: 0, wallMs: 0 });
    expect(large).toBe('too-large');
    expect(facts.get('tides' as Topic, h1.node, 0)?.value).toBe('small');
  });

  test('a host restored from a backup has its new facts accepted after it starts', () => {
    const peer = factsOf(h2);
    const before = factsOf(h1, 7);
    for (let count = 0; count < 5; count++) publish(before, 'weather', `before ${count}`);
    publish(before, 'inventory', 'before');
    exchange(before, peer, 0);

    const restored = factsOf(h1, 3);
    publish(restored, 'weather', 'now');
    publish(restored, 'tides', 'now');
    exchange(restored, peer, 10);
    expect(peer.get('weather' as Topic, h1.node, 10)?.value).toBe('now');
    expect(peer.get('tides' as Topic, h1.node, 10)?.value).toBe('now');
    expect(restored.get('weather' as Topic, h1.node, 10)?.value).toBe('now');
    expect(restored.digest()).toBe(peer.digest());
  });

  test('a host hides its own facts from before a restart until it republishes them, and the digests still match', () => {
    const peer = factsOf(h2);
    peer.accept(signedFact(h1, { topic: 'events' }), 0, 0, anybody);
    const restarted = factsOf(h1, 2);
    publish(restarted, 'weather', 1);
    exchange(restarted, peer, 0);
    expect(restarted.get('events' as Topic, h1.node, 0)).toBeNull();
    expect(restarted.all('events' as Topic, 0)).toEqual([]);
    expect(restarted.digest()).toBe(peer.digest());
    const published = publish(restarted, 'events', 'new');
    expect(peer.accept(published.signed, 0, 0, anybody)).not.toBe('known');
    expect(restarted.digest()).toBe(peer.digest());
  });
});

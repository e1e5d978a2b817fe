/** Tests how the voters' set of current copies corrects what each host says about its replica. */
import { beforeEach, expect, test } from 'vitest';
import { storageFactOf } from '../../../daemon/exclusive/storage-facts.ts';
import { FakeNode } from '../operations/fake-node.ts';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';
import { leaseTopic } from '../../../daemon/exclusive/facts.ts';

const id = '00000000000000bb';
let node: FakeNode;

beforeEach(() => {
  node = new FakeNode(['h1', 'h2', 'h3', 'h4']);
});

const ids = (...names: string[]) => names.map((name) => node.host(name).id);
const lease = () => `storage/${node.env}/${id}`;

/** Publishes a host's lease status with one set. The voters are h1 to h3. */
function publishSet(host: string, set: object, more: object = {}): void {
  const voters = ids('h1', 'h2', 'h3');
  const config = { env: node.env, n: 0, prevHash: '', generation: 1, voters, ttlMsMax: 10_000 };
  node.setFact(leaseTopic, host, {
    v: 1,
    leasePort: 1,
    chosen: { config: { ...config, floors: [], floorRest: 0 }, electorate: voters, votes: voters },
    copies: [{ name: lease(), epoch: 3, counter: 1, generation: 1, isFinal: false, ...set }],
    ...more,
  });
}

function publishReplica(host: string, row: object): void {
  const replica = { id, name: 'db', state: 'replica', epoch: 3, version: 7, hasReplica: true };
  node.setFact(storageTopic, host, { v: 1, storage: [{ ...replica, lagMs: 0, ...row }] });
}

const isInSync = (host: string) => storageFactOf(node, node.host(host))?.storage[0]?.isInSync;

test('a replica outside the set is not in sync, whatever its host says', () => {
  publishReplica('h2', { isInSync: true });
  expect(isInSync('h2')).toBe(true);
  publishSet('h3', { hosts: ids('h1') });
  expect(isInSync('h2')).toBe(false);
});

test('a replica in the set is in sync without news from its primary, unless it is gone or superseded', () => {
  publishSet('h3', { hosts: ids('h1', 'h2') });
  publishReplica('h2', { isInSync: false });
  expect(isInSync('h2')).toBe(true);
  publishReplica('h2', { isInSync: false, hasReplica: undefined });
  expect(isInSync('h2')).toBe(false);
  publishReplica('h2', { isInSync: false, newest: { epoch: 4, version: 1 } });
  expect(isInSync('h2')).toBe(false);
});

test('the newest set of any voter counts, and that of another host does not', () => {
  publishReplica('h2', { isInSync: true });
  publishSet('h2', { hosts: ids('h1', 'h2') });
  publishSet('h3', { hosts: ids('h1'), counter: 2 });
  publishSet('h4', { hosts: ids('h1', 'h2'), counter: 3 });
  expect(isInSync('h2')).toBe(false);
});

test('a set from before the voters were replaced by force does not vouch for a replica', () => {
  publishSet('h3', { hosts: ids('h1', 'h2'), generation: 0 });
  publishReplica('h2', { isInSync: false });
  expect(isInSync('h2')).toBe(false);
});

test('a parked lease leaves its standbys in sync only while the holder is online', () => {
  publishReplica('h2', { isInSync: true });
  const held = [{ name: lease(), epoch: 3, state: 'parked' }];
  publishSet('h3', { hosts: ids('h3') }, { held });
  expect(isInSync('h2')).toBe(true);
  node.host('h3').liveness = 'dead';
  node.changed();
  expect(isInSync('h2')).toBe(false);
});

test('the status of a replica from before its daemon restarted does not count', () => {
  publishReplica('h2', { isInSync: true });
  const fact = node.fact.bind(node);
  node.fact = (topic, owner) => {
    const entry = fact(topic, owner);
    return entry && { ...entry, run: topic === 'host' ? 2 : 1 };
  };
  expect(storageFactOf(node, node.host('h2'))?.storage).toMatchObject([
    { isInSync: false, lagMs: null },
  ]);
});

/** Tests which status of another host counts as current, when that host runs an older release. */
import { expect, test } from 'vitest';
import { factAsker, type FactPeer } from '../../../daemon/member/current-facts.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import { FakeNode } from '../operations/fake-node.ts';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';

test("an older host's gossip counts only if it responds, and has not restarted since", async () => {
  const node = new FakeNode(['h1', 'h2']);
  const host = Object.assign(node.host('h2'), { level: 7 });
  const publish = (topic: string, run: number): unknown =>
    node.factList.set(`${topic} ${host.node}`, {
      owner: host.node,
      topic,
      value: {},
      ageMs: 0,
      run,
    });
  let isUp = true;
  const have = async (): Promise<Map<never, number>> => {
    if (!isUp) throw new Error('unreachable');
    return new Map<never, number>();
  };
  const ask = factAsker({ node, network: { blobs: { have } } } as unknown as FactPeer, silentLog);

  publish('host', 1);
  publish('storage', 1);
  expect(await ask(host, storageTopic)).toEqual({ value: {}, isLeaving: false });
  publish('host', 2);
  expect(await ask(host, storageTopic)).toEqual({ value: null, isLeaving: false });
  isUp = false;
  expect(await ask(host, storageTopic)).toBeNull();
});

/** Tests how long a host that has just joined waits for another host. */
import { beforeEach, expect, test } from 'vitest';
import { waitForFirstContact } from '../../../daemon/member/first-contact.ts';
import { FakeNode } from '../operations/fake-node.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

let clock: ManualClock;
let node: FakeNode;

beforeEach(() => {
  clock = new ManualClock();
  node = new FakeNode(['h1', 'h2']);
  node.factList.delete(`host ${node.host('h2').node}`);
});

test('the wait ends when another host reports its status', async () => {
  const waiting = waitForFirstContact(node, clock);
  node.setHostFact('h2', {});
  expect(await waiting).toBe(true);
  expect(clock.pending()).toEqual([]);
});

test("the wait fails after 5 s with only this host's own status", async () => {
  const waiting = waitForFirstContact(node, clock);
  node.setHostFact('h1', {});
  await clock.advance(5_000);
  expect(await waiting).toBe(false);
});

import { expect, test } from 'vitest';
import type { NodeId } from '../../../crdt/ids.ts';
import type { Rumor } from '../../../daemon/membership/messages.ts';
import { RumorQueue, rumorSendsMax } from '../../../daemon/membership/rumors.ts';

const rumor = (node: string, incarnation = 1): Rumor => ({
  node: node as NodeId,
  status: 'alive',
  incarnation,
  from: null,
});
const nobody = 'nobody' as NodeId;
const names = (rumours: readonly Rumor[]): string => rumours.map(({ node }) => node).join('');

test('each rumor is sent a limited number of times, least-sent first', () => {
  const queue = new RumorQueue();
  queue.add(rumor('a'));
  expect(names(queue.take({ max: 2, except: nobody, sendsMax: 3 }))).toBe('a');
  queue.add(rumor('b'));
  queue.add(rumor('c'));
  expect(names(queue.take({ max: 2, except: nobody, sendsMax: 3 }))).toBe('bc');
  for (let i = 0; i < 3; i++) queue.take({ max: 2, except: nobody, sendsMax: 3 });
  expect(queue.isEmpty).toBe(true);
});

test('a newer rumor replaces the older one and resets its send count', () => {
  const queue = new RumorQueue();
  queue.add(rumor('a', 1));
  queue.take({ max: 6, except: nobody, sendsMax: 2 });
  queue.add(rumor('a', 2));
  expect(
    queue.take({ max: 6, except: nobody, sendsMax: 2 }).map(({ incarnation }) => incarnation),
  ).toEqual([2]);
  expect(queue.isEmpty).toBe(false);
});

test('a node is not sent gossip about itself', () => {
  const queue = new RumorQueue();
  queue.add(rumor('a'));
  expect(queue.take({ max: 6, except: 'a' as NodeId, sendsMax: 9 })).toEqual([]);
});

test('the number of times a rumor is sent grows logarithmically with cluster size', () => {
  expect([1, 3, 10, 50, 1_000].map(rumorSendsMax)).toEqual([4, 5, 7, 9, 13]);
});

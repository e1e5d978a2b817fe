/** Tests that a rented host is not released with the only copy of some data. */
import { expect, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import { publishedFact, type AskFact } from '../../../daemon/member/current-facts.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { Release } from '../../../plugins/capacity/renting/release.ts';
import { FakeNode } from '../operations/fake-node.ts';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';

test('a rented host reports the data that `down` kept on it as the reason to stay', async () => {
  const node = new FakeNode(['web-1', 'h1']);
  const askFact: AskFact = async (host, topic) => publishedFact(node, host.node, topic);
  const member = { node, ownFact: { setDraining: () => undefined } };
  const release = new Release({ member, askFact, clock: systemClock } as unknown as HostContext);
  const self = { ...node.host('web-1'), roles: [] };
  expect(await release.step(self)).toBe('');
  node.setFact(storageTopic, 'web-1', {
    v: 1,
    storage: [],
    left: [{ storage: 'a', path: '/srv/old' }],
  });
  expect(await release.step(self)).toContain('only copy of the files kept in /srv/old');
});

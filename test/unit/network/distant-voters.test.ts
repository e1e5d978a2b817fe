import { expect, test } from 'vitest';
import { leaseDefaults } from '../../../crdt/kinds/lease.ts';
import { leaseTopic } from '../../../daemon/exclusive/facts.ts';
import type { CommittedPlan } from '../../../daemon/node-api.ts';
import { distantVoters } from '../../../plugins/network/distant-voters.ts';
import { inputsOf, storageOf } from '../../property/plan/plan-arbitraries.ts';
import { FakeNode } from '../operations/fake-node.ts';

test.each([
  ['h3', 140, 'fast', ['the voter h3 takes 140 ms']],
  ['h3', 30, 'fast', []],
  ['h3', 140, 'wan', []],
  ['h4', 140, 'fast', []],
] as const)('reports %s at %i ms with the profile %s: %j', (name, roundTripMs, profile, texts) => {
  const node = new FakeNode(['h1', 'h2', 'h3', 'h4']);
  const voters = ['h1', 'h2', 'h3'].map((one) => node.host(one).id);
  const config = { env: node.env, n: 0, prevHash: '', generation: 1, voters, ttlMsMax: 10_000 };
  const chosen = {
    config: { ...config, floors: [], floorRest: 0 },
    electorate: voters,
    votes: voters,
  };
  node.setFact(leaseTopic, 'h1', { v: 1, leasePort: 1, chosen });
  const storage = [storageOf(0, { driver: 'sync', lease: { ...leaseDefaults, profile } })];
  node.committed = { inputs: inputsOf([], [], { storage }) } as CommittedPlan;
  const members = node
    .members()
    .map((one) => ({ ...one, roundTripMs: one.host === node.host(name).id ? roundTripMs : 1 }));
  node.members = () => members;
  expect(distantVoters(node).map(({ text }) => text)).toEqual(
    texts.map((text) => expect.stringContaining(text)),
  );
});

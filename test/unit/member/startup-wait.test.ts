import { expect, test } from 'vitest';
import type { HostId, NodeId } from '../../../crdt/ids.ts';
import { StartupWait } from '../../../daemon/member/startup-wait.ts';
import type { FactEntry, MemberInfo } from '../../../daemon/node-api.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { Timers } from '../../../plugins/timers.ts';

function world({ isStarted = true } = {}) {
  const clock = new ManualClock();
  const member = (name: string, part: Partial<MemberInfo> = {}): MemberInfo => ({
    node: name as NodeId,
    host: name as HostId,
    liveness: 'alive',
    lastSeenMs: 0,
    isConnected: true,
    isSelf: false,
    ...part,
  });
  const facts = new Map<string, unknown>();
  const state = { isGuardKnown: true, seen: 0, members: [member('own', { isSelf: true })] };
  const entry = (owner: string, value: unknown): FactEntry<never> => ({
    owner: owner as NodeId,
    topic: 'docker',
    value: value as never,
    ageMs: 0,
  });
  const sight = new StartupWait({
    node: {
      self: { node: 'own' as NodeId, host: 'own' as HostId },
      members: () => state.members,
      facts: () => [...facts].map(([owner, value]) => entry(owner, value)),
      fact: (_topic, owner) => (facts.has(owner) ? entry(owner, facts.get(owner)) : null),
    },
    clock,
    timers: new Timers(clock),
    isGuardKnown: () => state.isGuardKnown,
    onWaitOver: () => state.seen++,
  });
  if (isStarted) sight.start();
  return { clock, facts, state, member, sight };
}

test('the startup wait is over once every member has reported its instances', async () => {
  const { clock, facts, state, member, sight } = world();
  state.members.push(member('other'), member('gone', { liveness: 'left' }));
  facts.set('own', {});
  await clock.advance(1_000);
  expect([sight.isOver(), state.seen]).toEqual([false, 0]);
  facts.set('other', {});
  await clock.advance(100);
  expect([sight.isOver(), state.seen]).toEqual([true, 1]);
  facts.clear();
  expect(sight.isOver()).toBe(true);
});

test('an unresponsive member is awaited for a few seconds, and the local host for slightly longer', async () => {
  const { clock, facts, state, member, sight } = world();
  state.members.push(member('mute'));
  await clock.advance(6_000);
  expect(sight.isOver()).toBe(false);
  facts.set('own', {});
  expect(sight.isOver()).toBe(true);
});

test('the startup wait includes the guard process if an instance runs under a lease', async () => {
  const { clock, facts, state, sight } = world();
  state.isGuardKnown = false;
  facts.set('own', { instances: [{ lease: { name: 'service/a' }, state: 'running' }] });
  await clock.advance(1_000);
  expect(sight.isOver()).toBe(false);
  state.isGuardKnown = true;
  expect(sight.isOver()).toBe(true);
});

test('a plugin that asks before the wait has begun does not end it', async () => {
  const { clock, sight } = world({ isStarted: false });
  await clock.advance(60_000);
  expect(sight.isOver()).toBe(false);
  sight.start();
  expect(sight.isOver()).toBe(false);
});

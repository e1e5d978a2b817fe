import { expect, test } from 'vitest';
import { stoppedMsMax, StoppedWorkloads } from '../../../daemon/guard/stopped-workloads.ts';
import type { GuardDesired, GuardStatus } from '../../../daemon/lease/guard-api.ts';

const name = 'service/prod/1';
const usual = {
  state: 'active',
  hasQuorum: true,
  mayAcquire: true,
  isLeaseFrozen: false,
  isEnvFrozen: false,
  wasRunning: true,
  hasStopped: true,
  daemonReturns: false,
  forMs: stoppedMsMax,
};

/** Disconnects the daemon, stops the workload, and returns the commands that follow. */
function commandsAfter(changes: Partial<typeof usual>): unknown[] {
  const given = { ...usual, ...changes };
  const { state, hasQuorum, mayAcquire } = given;
  const leases = [{ name, gate: 'db', mayAcquire, isFrozen: given.isLeaseFrozen }];
  const commands: unknown[] = [];
  let [nowMs, isRunning] = [0, given.wasRunning];
  const workloads = new StoppedWorkloads({
    nowMs: () => nowMs,
    desired: () => ({ leases, isFrozen: given.isEnvFrozen }) as unknown as GuardDesired,
    status: () => ({ hasQuorum, leases: [{ name, state }] }) as unknown as GuardStatus,
    isEmpty: () => !isRunning,
    ask: (command) => Promise.resolve({ isOk: true, epoch: commands.push(command) }),
  });
  workloads.onDaemon(false);
  isRunning = !given.hasStopped;
  if (given.daemonReturns) workloads.onDaemon(true);
  for (; nowMs <= given.forMs; nowMs += 1_000) workloads.check();
  return commands;
}

test('releases a lease once its workload has been stopped for a while without a daemon', () => {
  expect(commandsAfter({})).toMatchObject([{ kind: 'release', name }]);
});

test.each([
  { forMs: stoppedMsMax - 1_000 },
  { hasStopped: false },
  { wasRunning: false },
  { daemonReturns: true },
  { state: 'parked' },
  { hasQuorum: false },
  { mayAcquire: false },
  { isLeaseFrozen: true },
  { isEnvFrozen: true },
])('keeps the lease with %o', (changes) => {
  expect(commandsAfter(changes)).toEqual([]);
});

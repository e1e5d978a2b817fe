/** Tests that a leaving host gives up the leases that it holds. */
import { expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import { giveUpLeases } from '../../../daemon/exclusive/leave.ts';
import type { GuardCommand, GuardReply, GuardStatus } from '../../../daemon/lease/guard-api.ts';

const self = '1'.repeat(32) as HostId;

/** Simulates a host leaving. `held` lists its leases, and `wanted` those that another host is ready to take over. */
async function leave(
  held: readonly string[],
  wanted: readonly string[],
  parked: readonly string[] = [],
  isShutdown = false,
  isSoleVoter = false,
) {
  const kept = new Set(parked);
  const left = new Set(held);
  const asked: string[] = [];
  const said = await giveUpLeases({
    link: {
      status: () =>
        ({
          chosen: null,
          leases: [...left].map((name) => ({ name, state: kept.has(name) ? 'parked' : 'active' })),
        }) as unknown as GuardStatus,
      command: (command: GuardCommand): Promise<GuardReply> => {
        const { kind, name } = command as { kind: string; name: string };
        asked.push(`${kind} ${name}`);
        if (kind === 'unpark') kept.delete(name);
        const isOk = !kept.has(name) && (kind !== 'switch' || wanted.includes(name));
        if (isOk && kind !== 'unpark') left.delete(name);
        return Promise.resolve(
          isOk
            ? { isOk: true }
            : {
                isOk: false,
                code: 'HANDOVER_ABORTED',
                details: { name, reason: 'nobody is ready' },
              },
        );
      },
    },
    clock: { monotonicMs: () => 0, wallMs: () => 0, setTimer: () => ({ cancel: () => undefined }) },
    self,
    planner: 'planner/prod',
    hasOthers: true,
    isShutdown,
    isSoleVoter,
    signal: new AbortController().signal,
    progress: () => undefined,
  } as unknown as Parameters<typeof giveUpLeases>[0]);
  return { asked, said, left: [...left] };
}

test('a leaving host hands its leases over, so that the final changes to replicated storage are transferred', async () => {
  const { asked, said, left } = await leave(['storage/prod/a', 'planner/prod'], ['storage/prod/a']);
  expect(asked).toEqual(['switch storage/prod/a', 'release planner/prod']);
  expect([said, left]).toEqual([[], []]);
});

test('a leaving host unparks its leases before handing them over', async () => {
  const [a] = ['storage/prod/a'];
  const { asked, said, left } = await leave([a], [a], [a]);
  expect(asked).toEqual([`unpark ${a}`, `switch ${a}`]);
  expect([said, left]).toEqual([[], []]);
});

test('a lease is released if no other host is ready for it', async () => {
  const { asked, said, left } = await leave(
    ['storage/prod/a', 'service/prod/b', 'lock/x'],
    ['service/prod/b', 'lock/x'],
  );
  expect(asked.toSorted()).toEqual([
    'release lock/x',
    'release storage/prod/a',
    'switch service/prod/b',
    'switch storage/prod/a',
  ]);
  expect([said, left]).toEqual([[], []]);
});

test('during a shutdown, a lease that no host is ready for is left to the guard', async () => {
  const { asked, said } = await leave(['storage/prod/a'], [], [], true);
  expect([asked, said]).toEqual([['switch storage/prod/a'], []]);
});

test('the only voter keeps its leases through a reboot, since no other host could renew them', async () => {
  const held = ['storage/prod/a'];
  expect(await leave(held, held, [], true, true)).toEqual({ asked: [], said: [], left: held });
});

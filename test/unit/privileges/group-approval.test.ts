/** No host counts a signature from single sign-on toward an approval, whichever host has made it. */
import { expect, test } from 'vitest';
import { knownLevel } from '../../../crdt/levels.ts';
import { approvalsIn } from '../../../daemon/replication/plans/approvals.ts';
import { cluster } from './two-operators.ts';

const group = { isToken: true, group: 'ops' };

test.each([
  ['second', {}, 1],
  ['second', group, 0],
  ['first', group, 0],
])('with Ben as the %s signer and %j, there are %d approvals', async (place, record, count) => {
  const { world, anna, ben } = await cluster(2, knownLevel, {}, record);
  const signers = [
    [1, anna],
    [0, ben],
  ] as const;
  const [[firstHost, first], [secondHost, second]] =
    place === 'second' ? signers : [signers[1], signers[0]];
  const mark = (value: number) => [{ object: 'settings', pointer: '/approvals/a', value } as const];
  const request = { action: 'request', decision: 'a'.repeat(64), round: 1, isOn: true } as never;
  const { hash } = (await world.peer(firstHost).edit(first, mark(1), { approval: request })) as {
    hash: string;
  };
  world.rounds(3);
  await world
    .peer(secondHost)
    .edit(second, mark(2), { approval: { action: 'approve', request: hash } });
  world.rounds(3);
  for (const host of [0, 1])
    expect(approvalsIn(world.peer(host).replica, 'prod')).toHaveLength(count);
});

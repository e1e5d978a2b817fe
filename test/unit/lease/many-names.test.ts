/** Tests thousands of short-lived leases, such as locks that each have a unique name. */
import { expect, test } from 'vitest';
import { FrameDecoder, FrameEncoder } from '../../../daemon/lease/wire/codec.ts';
import type { DurableRecord } from '../../../daemon/lease/core-api.ts';
import { leaseLimits } from '../../../daemon/lease/model.ts';
import { BenchWorld, env, hostId } from './bench-world.ts';

/** Sets up hosts 0 to 2 as voters that remember `count` unused leases. Host 3 will become the fourth voter. */
function worldOf(count: number, nameChars: number): BenchWorld {
  const world = new BenchWorld({ hosts: 4, voters: 3, chosen: { ttlMsMax: 1_600 } });
  const owner = { host: hostId(0), session: 'f'.repeat(24) };
  const records = Array.from({ length: count }, (_, index): DurableRecord => {
    const name = `lock/${index}-`.padEnd(nameChars, 'n');
    return { kind: 'epoch', name, epoch: 1 + (index % 50), owner };
  });
  for (const host of world.hosts.slice(0, 3)) {
    host.durable.push(...records);
    host.restart({ isIntact: false, isFreshBoot: true });
    host.event({ kind: 'daemon', isConnected: true });
  }
  return world.begin();
}

test.each([
  ['a few hundred', 600, 12],
  [
    'as many as a voter remembers, with long names',
    leaseLimits.leasesMax,
    leaseLimits.nameCharsMax,
  ],
])(
  'voters can be changed regardless of how many leases they remember: %s',
  (_what, count, nameChars) => {
    const world = worldOf(count, nameChars);
    const rejected: string[] = [];
    world.lose = ({ message }) => {
      const decoder = new FrameDecoder();
      for (const frame of new FrameEncoder().encode([message])) {
        const read = decoder.decode(frame);
        if ('rejected' in read) rejected.push(`${message.kind}: ${read.rejected}`);
      }
      return false;
    };
    world.run(3_000);
    for (const host of world.hosts) host.desire({ votersWanted: world.ids });
    const config = () => world.hosts[3]!.core.status(world.hosts[3]!.now()).chosen?.config;
    world.runUntil(() => config()?.voters.length === 4, 20_000);
    expect(rejected).toEqual([]);
    // Leases without their own epoch floor start above all epochs that were omitted.
    expect(config()?.floorRest).toBeGreaterThan(0);
    expect(config()?.env).toBe(env);
    world.runUntil(() => world.holder() !== null, 5_000);
  },
);

import { expect, test } from 'vitest';
import { tryFreeSubnets } from '../../../plugins/docker/network/bridges.ts';
import { formatSubnet, parseSubnet, type Subnet } from '../../../plugins/docker/network/subnets.ts';

test('networks that are created at the same time each get a free subnet', async () => {
  const taken: string[] = [];
  const call = () => Promise.resolve(taken.map((one) => ({ IPAM: { Config: [{ Subnet: one }] } })));
  const engine = { call } as never;
  const candidates = Array.from({ length: 20 }, (_, index) => parseSubnet(`240.1.${index}.0/24`)!);
  const create = async (subnet: Subnet): Promise<string | null> => {
    await new Promise((resolve) => setImmediate(resolve));
    const isTaken = taken.includes(formatSubnet(subnet));
    taken.push(formatSubnet(subnet));
    return isTaken ? 'it overlaps' : null;
  };
  await Promise.all(candidates.map(() => tryFreeSubnets(engine, candidates, create)));
  expect(taken).toEqual(candidates.map(formatSubnet));
});

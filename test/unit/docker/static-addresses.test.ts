import { expect, test } from 'vitest';
import type { Observed } from '../../../plugins/docker/containers/diff.ts';
import { StaticAddresses } from '../../../plugins/docker/network/static-addresses.ts';
import { parseSubnet } from '../../../plugins/docker/network/subnets.ts';

const network = (subnet = '10.214.0.0/24') => ({ name: 'net', subnet: parseSubnet(subnet)! });
const container = (name: string, address: string): Observed =>
  ({ names: [name], addresses: { net: address } }) as unknown as Observed;
const always = (): boolean => true;

test('a recreated container gets its address back, even if another one is created in between', () => {
  const addresses = new StaticAddresses();
  addresses.follow([container('api', '10.214.0.254'), container('old', '10.214.0.2')], always);
  addresses.follow([], always);
  expect(addresses.addressOf('web', network(), [])).toBe('10.214.0.253');
  expect(addresses.addressOf('api', network(), [])).toBe('10.214.0.254');
  expect(addresses.addressOf('old', network(), [])).toBe('10.214.0.2');
});

test('the address of a container that is no longer wanted is free again', () => {
  const addresses = new StaticAddresses();
  expect(addresses.addressOf('api', network(), [])).toBe('10.214.0.254');
  addresses.follow([], (name) => name !== 'api');
  expect(addresses.addressOf('web', network(), [])).toBe('10.214.0.254');
});

test('a replacement never gets the address of the container that it replaces', () => {
  const addresses = new StaticAddresses();
  const first = addresses.addressOf('web.next', network(), [])!;
  addresses.follow([container('web', first)], always);
  expect(addresses.addressOf('web.next', network(), [])).not.toBe(first);
});

test('configured, abandoned and foreign addresses are skipped, and a full subnet is left to the engine', () => {
  const addresses = new StaticAddresses();
  const small = network('192.0.2.0/29');
  addresses.follow([container('api', '10.214.0.9')], always);
  expect(addresses.addressOf('api', small, ['192.0.2.6'])).toBe('192.0.2.5');
  addresses.abandon('api');
  expect(addresses.addressOf('api', small, ['192.0.2.6'])).toBe('192.0.2.4');
  expect(
    addresses.addressOf('web', small, ['192.0.2.6', '192.0.2.3', '192.0.2.2']),
  ).toBeUndefined();
});

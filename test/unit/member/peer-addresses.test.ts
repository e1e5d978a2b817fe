import { expect, test } from 'vitest';
import type { NodeId } from '../../../crdt/ids.ts';
import type { HostFact } from '../../../crdt/facts/host-fact.ts';
import { PeerAddresses } from '../../../daemon/member/peer-addresses.ts';

const node = 'aa' as NodeId;
const hint = '/ip4/10.0.0.9/tcp/7440';

function addresses(fact: Partial<HostFact> | undefined) {
  return new PeerAddresses([{ node, addresses: [hint] }], () => fact as HostFact | undefined);
}

test("a member's address comes from the join response until the member publishes its own", () => {
  const unheard = addresses(undefined);
  expect([unheard.of(node), unheard.apiOf(node)]).toEqual([[hint], null]);
  const fact = { advertise: '10.0.0.1', addresses: ['fd00::1', '10.0.0.1'] };
  const received = addresses({ ...fact, peerPort: 7440, apiPort: 8443 });
  expect(received.of(node)).toEqual(['/ip4/10.0.0.1/tcp/7440', '/ip6/fd00::1/tcp/7440', hint]);
  expect(received.apiOf(node)).toBe('10.0.0.1:8443');
});

test('an IPv6 API address is bracketed, and an API that is not listening has no address', () => {
  const fact = { advertise: 'fd00::1', addresses: [], peerPort: 0 };
  expect(addresses({ ...fact, apiPort: 8443 }).apiOf(node)).toBe('[fd00::1]:8443');
  expect(addresses({ ...fact, apiPort: 0 }).apiOf(node)).toBe(null);
});

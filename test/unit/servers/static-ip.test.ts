/** Tests the file that `host static-ip` writes, and the validation of its arguments. */
import { expect, test } from 'vitest';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import addressPlugin from '../../../plugins/address/daemon.ts';
import { networkFile } from '../../../plugins/address/static/network-file.ts';
import { runOperation } from '../operations/fake-node.ts';

const settings = { address: '192.0.2.7/24', gateway: '192.0.2.1', dns: ['192.0.2.53'] };
const added = 'Address=192.0.2.7/24 Gateway=192.0.2.1 DNS=192.0.2.53';
const convert = (lines: string, given = settings): string =>
  networkFile(lines.replaceAll(' ', '\n'), 'eth0', given).trim().replaceAll(/\n+/g, ' ');

test.each([
  [
    'a host that Trellis installed',
    '[Match] PermanentMACAddress=02:00:00:00:00:01 [Network] DHCP=ipv4 [DHCPv4] ClientIdentifier=mac',
    '[Network] [DHCPv4] ClientIdentifier=mac [Network] DHCP=no',
  ],
  [
    'DHCP for both address families',
    '#comment [Match] Name=e* [Link] MTUBytes=9000 [Network] DHCP=yes VLAN=lab',
    '[Link] MTUBytes=9000 [Network] VLAN=lab [Network] DHCP=ipv6',
  ],
  [
    'static addresses and routes in the style of netplan',
    '[Match] Name=eth0 [Network] Address=10.0.0.2/24 Address=2001:db8::2/64 DNS=10.0.0.1 [Address] Address=10.0.0.3/24 ' +
      '[Route] Destination=0.0.0.0/0 Gateway=10.0.0.1 [Route] Gateway=2001:db8::1 [Route] Destination=10.9.0.0/16 Gateway=192.0.2.9',
    '[Network] Address=2001:db8::2/64 [Route] Gateway=2001:db8::1 [Route] Destination=10.9.0.0/16 Gateway=192.0.2.9 [Network] DHCP=no',
  ],
])('only IPv4 and DNS settings are replaced for %s', (_, original, kept) => {
  expect(convert(original)).toBe(`[Match] Name=eth0 ${kept} ${added}`);
});

test('the DNS servers are kept if no others are given', () => {
  expect(convert('[Network] DNS=10.0.0.1', { ...settings, dns: [] })).toContain('DNS=10.0.0.1');
});

test.each([
  [{}, 'exactly one of'],
  [{ address: '192.0.2.7/24', revert: true }, 'exactly one of'],
  [{ revert: true, gateway: '192.0.2.1' }, 'need ADDRESS'],
  [{ address: '192.0.2.7' }, 'with a prefix length'],
  [{ address: '127.0.0.2/8' }, 'with a prefix length'],
  [{ address: '192.0.2.7/24\nDHCP=yes' }, 'with a prefix length'],
  [{ address: '192.0.2.7/24', gateway: '192.0.3.1' }, 'another address in 192.0.2.0/24'],
  [{ address: '192.0.2.7/24', gateway: '192.0.2.1\n' }, 'another address in'],
  [{ address: '192.0.2.7/24', dns: ['192.0.2.53\nDHCP=yes'] }, '--dns must be'],
  [{ address: '192.0.2.7/24' }, 'not installed as a system service'],
])('a daemon with a private state directory rejects %j', async (given, message) => {
  const operations = addressPlugin.operations!({ stateDir: () => '/private' } as HostTools);
  await expect(runOperation(operations, 'host/static-ip', given, {})).rejects.toThrow(message);
});

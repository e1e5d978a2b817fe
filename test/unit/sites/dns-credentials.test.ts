/** Tests how the variables in `acme.dnsSecret` select a DNS provider. */
import { expect, test } from 'vitest';
import { dnsMethod } from '../../../plugins/sites/certificates/dns-hook.ts';

const methodOf = (text: string, settings = {}) =>
  dnsMethod(
    { acmeDnsSecret: 'dns', ...settings },
    { credential: (name) => ({ name, version: '1', text, isNeeded: true }) },
  );
const tsig = 'RFC2136_NAMESERVER=ns.test\nRFC2136_TSIG_KEY=k.\nRFC2136_TSIG_SECRET=YQ==\n';

test.each([
  ['\uFEFFCF_DNS_API_TOKEN=a\r\n', { provider: 'Cloudflare', token: 'a', zoneToken: 'a' }],
  ['CLOUDFLARE_DNS_API_TOKEN=a\nCF_ZONE_API_TOKEN=b', { token: 'a', zoneToken: 'b' }],
  ['HETZNER_API_TOKEN="a"\nCF_ZONE_API_TOKEN=b', { provider: 'Hetzner', zoneToken: 'a' }],
  ['DO_AUTH_TOKEN=a\nCF_DNS_API_TOKEN=', { provider: 'DigitalOcean' }],
  [tsig, { host: 'ns.test', port: 53, key: 'hmac-sha1:k.', token: 'YQ==' }],
  [`${tsig}DNSUPDATE_TSIG_ALGORITHM=HMAC-SHA512.`, { key: 'hmac-sha512:k.' }],
  [`${tsig}RFC2136_NAMESERVER=[::1]:5353`, { host: '::1', port: 5353 }],
  [`${tsig}RFC2136_NAMESERVER=::1`, { host: '::1', port: 53 }],
])('accepts %j', (text, expected) => {
  expect(methodOf(text)).toMatchObject(expected);
});

test.each([
  ['HETZNER_API_KEY=hidden', 'sets none of CF_DNS_API_TOKEN, HETZNER_API_TOKEN'],
  ['DO_AUTH_TOKEN=hidden\nCF_DNS_API_TOKEN=hidden', 'both Cloudflare and DigitalOcean'],
  ['DO_AUTH_TOKEN=Bearer hidden', 'contains a space'],
  ['RFC2136_NAMESERVER=hidden', 'RFC2136_TSIG_KEY must'],
  ...['NAMESERVER', 'TSIG_KEY', 'TSIG_SECRET', 'TSIG_ALGORITHM'].map((name) => [
    `${tsig}RFC2136_${name}=hidden\rsend`,
    `${name} must`,
  ]),
])('refuses %j without quoting a value', (text, reason) => {
  expect(methodOf(text)).toEqual({ fault: expect.stringContaining(reason) });
  expect(JSON.stringify(methodOf(text))).not.toContain('hidden');
});

test('a hook takes precedence over a provider', () => {
  expect(methodOf('DO_AUTH_TOKEN=a', { acmeDnsHook: '/hook' })).toEqual({
    path: '/hook',
    variables: { DO_AUTH_TOKEN: 'a' },
  });
});

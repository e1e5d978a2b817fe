/** Runs the guides on operators, certificates and the network. */
import { base32nopad } from '@scure/base';
import { expect, test, vi } from 'vitest';
import { totpCode } from '../../daemon/trust/second-factor.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { startGuide, type GuideShell } from '../testbed/guide-shell.ts';
import { webImage } from '../testbed/image.ts';

vi.setConfig({ testTimeout: 400_000 });

const serviceFile = (name: string) => `apiVersion: trellis/v1
services:
  ${name}: { role: web, image: 'demo/shop:1', count: 1, ports: [{ name: http, container: 80 }] }`;
const selfSigned = (domain: string, chain: string, key: string) =>
  `openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=${domain} -addext subjectAltName=DNS:${domain} -out ${chain} -keyout ${key} 2>/dev/null`;
const planId = (output: string) => /approve ([\da-f]{32})/.exec(output)![1]!;

function prepareEnrollment(guide: GuideShell, invitation: string): void {
  guide.answers['Enrollment code'] = /^\s*(\S{20,})$/m.exec(invitation)![1]!;
  guide.answers['passphrase'] = 'maple orbit canyon velvet 42';
}

/** Starts a host with the service `shop`, and Pebble as its certificate authority, which every client trusts. */
async function startWithAuthority(name: string) {
  const { cluster, guide, h1 } = await startGuide(name, { hosts: 1, roles: [['web']] });
  const outside = await ExternalMachine.beside(cluster);
  await cluster.json(0, [
    'env',
    'set',
    'acme.directory',
    await outside.startAuthority(90 * 86_400),
  ]);
  await webImage(h1, 'demo/shop:1', 'first');
  await cluster.mustApply(0, serviceFile('shop'), ['--wait', '--watch', '0s']);
  h1.writeFile('/usr/local/bin/dns-hook', outside.hook, 0o755);
  const [bundle, root] = [
    '/etc/ssl/certs/ca-certificates.crt',
    outside.host.readFile('/run/authority/root.pem'),
  ];
  for (const host of cluster.bed.hosts) host.writeFile(bundle, host.readFile(bundle) + root);
  h1.writeFile('/etc/docker/certs.d/trellis.example.com/ca.crt', root);
  for (const host of ['shop', 'admin', 'trellis']) await outside.point(`${host}.example.com`, [h1]);
  return { cluster, guide, h1, outside };
}

test('manage-operators', async ({ task }) => {
  const { guide } = await startGuide(task.name, { hosts: 1, engines: false });
  prepareEnrollment(guide, await guide.through('operator add'));
  await guide.through('operator enter');
  await guide.type('trellis role create cache');
  expect(await guide.through('operator ls')).toMatch(/ben +operator/);
  expect(await guide.through('--dry-run')).toContain('cache');
  await guide.through('operator revert');
  expect(await guide.type('trellis role ls')).not.toContain('cache');
});

test('second-factor', async ({ task }) => {
  const { guide } = await startGuide(task.name, { hosts: 1, engines: false });
  guide.answers['Code from the app'] = (output) =>
    totpCode(base32nopad.decode(/enter the key (\w+)/.exec(output)![1]!), Date.now());
  expect(await guide.through('totp enable')).toContain('recovery codes');
  await guide.through('totp require');
  expect(await guide.type('trellis totp status')).toContain('admins');
});

test('require-approval', async ({ task }) => {
  const { cluster, guide, h1, h2 } = await startGuide(task.name, { hosts: 2, roles: [['web']] });
  const ben = { on: h2 };
  await webImage(h1, 'demo/shop:1', 'first');
  await cluster.mustApply(0, serviceFile('site'), ['--wait', '--watch', '0s']);
  prepareEnrollment(guide, await guide.type('trellis operator add ben --permission operator'));
  await guide.type('trellis operator enter', ben);
  await guide.through('approval plans', { exit: 3 });
  guide.values['5d41402abc4b2a76b9719d911017c592'] = planId(
    await guide.through('plan', { ...ben, until: 'approve' }),
  );
  await guide.through('plan approve', ben);
  guide.values['e309ac907c428f7e35b14bf52f1a641f'] = planId(
    await guide.type('trellis service scale site 2', { exit: 3 }),
  );
  guide.answers['/ #'] = 'exit';
  await guide.through('--override');
  await guide.type('trellis alert ls', { until: 'approval-bypass' });
  await guide.through('add carl');
  expect(await cluster.containers(0)).toHaveLength(1);
});

test('certificates', async ({ task }) => {
  const { guide, outside } = await startWithAuthority(task.name);
  // This name server accepts no updates, so only the hook can succeed. dns-validation.test.ts uses BIND.
  Object.assign(guide.values, { 'ns1.example.com': outside.host.ip, '…': 'c2VjcmV0' });
  guide.save('dns.env', guide.block('RFC2136'));
  expect(await guide.through('cert ls')).toContain('*.example.com');
  await guide.through('acme.dnsHook');
  await guide.type('curl -sS https://shop.example.com', { until: 'first' });
  await guide.type('trellis site add admin.example.com --service shop --tls off');
  await guide.type(selfSigned('admin.example.com', 'chain.pem', 'key.pem'));
  expect(await guide.through('cert ls')).toContain('office');
  await guide.type('curl -sS --cacert chain.pem https://admin.example.com', { until: 'first' });
});

test('behind-cloudflare', async ({ task }) => {
  const { guide } = await startWithAuthority(task.name);
  // Files and the hook stand in for Cloudflare's lists and API.
  guide.values['https://www.cloudflare.com'] = 'file:///root/shop';
  guide.save('ips-v4', '198.51.100.0/24\n203.0.113.0/24');
  guide.save('ips-v6', '2001:db8::/32');
  guide.save('dns.env', 'CF_DNS_API_TOKEN=token-of-the-zone\n');
  await guide.type('trellis env set acme.dnsHook /usr/local/bin/dns-hook');
  await guide.through('site add');
  expect(await guide.type('trellis env show')).toMatch(/203\.0\.113\.0\/24/);
  await guide.type('curl -sS https://shop.example.com', { until: 'first' });
  await guide.type(selfSigned('shop.example.com', 'origin.pem', 'origin.key'));
  await guide.through('--tls cloudflare');
  await guide.type('curl -sS --cacert origin.pem https://shop.example.com', { until: 'first' });
});

test('push-images', async ({ task }) => {
  const { cluster, guide, h1, outside } = await startWithAuthority(task.name);
  await webImage(h1, 'shop:5', 'fifth');
  await guide.through('site add');
  await guide.type('curl -fsS https://trellis.example.com/healthz', { until: 'ok' });
  const { operator } = await cluster.json<{ operator: string }>(0, ['whoami']);
  Object.assign(guide.answers, { Username: operator, Password: cluster.passphrase });
  await guide.through('service update');
  await guide.type('trellis exec shop -- cat /www/index.html', { until: 'fifth' });
  await outside.host.startEngine();
  await cluster.startDaemon(outside.host.index);
  guide.answers['code'] = (await cluster.json<{ code: string }>(0, ['invite'])).code;
  await guide.through('/join', { on: outside.host });
  expect(await cluster.hosts(0)).toHaveLength(2);
});

test('private-network', async ({ task }) => {
  const { guide, h1 } = await startGuide(task.name, { hosts: 2, isPlain: true });
  guide.values['203.0.113.7'] = h1.ip;
  await guide.through('network.encrypt');
  expect(await guide.type('trellis network show')).toContain('direct');
});

test('firewall', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, {
    hosts: 2,
    roles: [[], ['gateway', 'lb']],
  });
  const on = await cluster.bed.grow({ engine: false });
  const connect = (port: number) => `curl -sm 1 -o /dev/null ${h1.ip}:${port}; echo "exit $?"`;
  await guide.through('--role gateway');
  for (const port of [9100, 9101]) await h1.spawn(`busybox httpd -f -p ${port} -h /srv`);
  await guide.type(connect(9100), { on, until: 'exit 0' });
  expect(await guide.type(connect(9101), { on })).not.toContain('exit 0');
  await guide.through('firewall show', { until: /outgoing/i });
});

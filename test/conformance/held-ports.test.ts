/** Tests the IPv6 side of published ports with the real docker-proxy, in namespaces with a second IPv6 address. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

const source = (path: string): string => new URL(`../../${path}`, import.meta.url).href;

/** A service answers on port 80 of the virtual address. `start` stands for a newly started daemon. */
const prelude = `
  import { execSync } from 'node:child_process';
  import { createSocket } from 'node:dgram';
  import { once } from 'node:events';
  import { connect, createServer } from 'node:net';
  import { text } from 'node:stream/consumers';
  import { Ipv6Ports } from '${source('plugins/names/host/ipv6-ports.ts')}';
  import { Timers } from '${source('plugins/timers.ts')}';
  import { systemClock } from '${source('daemon/base/clock.ts')}';
  const timers = new Timers(systemClock);
  const serve = (port, host, answer) =>
    once(createServer((socket) => socket.end(answer)).listen(port, host), 'listening');
  const ask = (address) => text(connect(80, address)).catch(({ code }) => code);
  const proxies = () => String(execSync('pgrep -x docker-proxy || true')).match(/\\d+/g) ?? [];
  const fixed = { number: 80, reach: 'cluster', isPublic: true };
  const route = { service: 'web', port: { name: 'http', protocol: 'tcp', number: 20001, fixed } };
  const start = (runDir = '/mnt/run') => new Ipv6Ports({ stateDir: '/mnt/state', timers }, runDir);
  const keep = (ports, routes = [route], open = [{ route, fixed }]) =>
    ports.keep({ advertise: '192.0.2.1', virtualAddress: '127.0.0.2' }, { routes, open });
  await serve(80, '127.0.0.2', 'service');
  const seen = [];`;

function run(steps: string): unknown {
  const program = `${prelude}${steps}; console.log(JSON.stringify(seen)); process.exit();`;
  const script = `mount -t tmpfs none /mnt && ip link set lo up && ip addr add 2001:db8::1/128 dev lo nodad &&
    "$0" --input-type=module -e "$1"`;
  const namespaces = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
  const args = [...namespaces, 'sh', '-c', script, process.execPath, program];
  return JSON.parse(String(execFileSync('unshare', args, { timeout: 60_000 })));
}

test('a proxy outlives the daemon and a failover, and ends with its port', () => {
  const seen = run(`
    const first = start();
    await keep(first);
    const before = proxies();
    first.stop();
    seen.push(await ask('2001:db8::1'));
    const second = start();
    await keep(second, [route], []);
    await keep(second);
    seen.push(before.length, String(proxies()) === String(before));
    await keep(second, [{ ...route, port: { ...route.port, isStopped: true } }], []);
    seen.push(await ask('::1'));
    await keep(second);
    seen.push(await ask('::1'));
    await keep(second, [], []);
    seen.push(proxies())`);
  expect(seen).toEqual(['service', 1, true, 'ECONNREFUSED', 'service', []]);
});

test('a UDP port replies from each address that a client asks', () => {
  const seen = run(`
    execSync('ip addr add 2001:db8::2/128 dev lo nodad');
    const echo = createSocket('udp4', (data, from) => echo.send(data, from.port, from.address));
    await once(echo.bind(80, '127.0.0.2'), 'listening');
    route.port.protocol = 'udp';
    await keep(start());
    for (const address of ['2001:db8::1', '2001:db8::2']) {
      const client = createSocket('udp6').bind(0, '2001:db8::1');
      client.send('a', 80, address);
      seen.push((await once(client, 'message'))[1].address);
    }`);
  expect(seen).toEqual(['2001:db8::1', '2001:db8::2']);
});

test.each([
  [
    'docker-proxy',
    "'/mnt/run'",
    [expect.stringMatching(/tcp\/80 of web\/http is not open over IPv6.*in use/)],
  ],
  ['the daemon, if there is no docker-proxy,', 'null', []],
])('%s serves the addresses that another process leaves', (_, runDir, failures) => {
  const seen = run(`
    await serve(80, '2001:db8::1', 'other');
    const failures = await keep(start(${runDir}));
    seen.push(await ask('::1'), await ask('2001:db8::1'), failures.map(({ message }) => message))`);
  expect(seen).toEqual(['service', 'other', failures]);
});

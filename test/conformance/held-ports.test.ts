/** Tests ports that Trellis reserves alongside other listeners, in a network namespace with a second IPv6 address. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

const source = new URL('../../plugins/names/host/reserved-ports.ts', import.meta.url);

test('forwards a port from ::1 while another process uses it on a different IPv6 address', () => {
  const program = `
    import { once } from 'node:events';
    import { connect, createServer } from 'node:net';
    import { text } from 'node:stream/consumers';
    import { ReservedPorts } from '${source.href}';
    const serve = (port, host, answer) =>
      once(createServer((socket) => socket.end(answer)).listen(port, host).unref(), 'listening');
    await serve(80, '2001:db8::1', 'other');
    await serve(81, '127.0.0.1', 'service');
    const targets = [{ address: '127.0.0.1', to: '127.0.0.1:81', isLocal: true }];
    await new ReservedPorts().hold({ protocol: 'tcp', port: 80, address: '0.0.0.0' }, targets);
    console.log(await text(connect(80, '::1')), await text(connect(80, '2001:db8::1')));`;
  const script =
    'ip link set lo up && ip addr add 2001:db8::1/128 dev lo nodad && exec "$0" --input-type=module -e "$1"';
  const output = execFileSync('unshare', ['--net', 'sh', '-c', script, process.execPath, program]);
  expect(String(output)).toBe('service other\n');
});

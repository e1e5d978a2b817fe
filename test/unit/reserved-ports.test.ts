import { connect, createServer, type AddressInfo, type Server } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { FixedPorts } from '../../plugins/names/host/fixed-ports.ts';
import { Ipv6Ports } from '../../plugins/names/host/ipv6-ports.ts';
import {
  withoutConflicts,
  ReservedPorts,
  isFree,
} from '../../plugins/names/host/reserved-ports.ts';
import { Timers } from '../../plugins/timers.ts';
import { systemClock } from '../../daemon/base/clock.ts';

/** Starts a server on a free port of 127.0.0.1 that replies "served" to every client. */
async function serve(): Promise<{ server: Server; port: number }> {
  const server = createServer((socket) => socket.end('served'));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  return { server, port: (server.address() as AddressInfo).port };
}

test('prevents other processes from binding a held port, and forwards its connections', async () => {
  const service = await serve();
  const other = await serve();
  const place = { protocol: 'tcp', port: other.port, address: '127.0.0.1' } as const;
  const targets = [{ address: '127.0.0.1', to: `127.0.0.1:${service.port}`, isLocal: true }];
  const held = new ReservedPorts();
  onTestFinished(() => held.keepOnly([]));
  expect([await isFree(place), await held.hold(place, targets)]).toEqual([false, false]);
  await new Promise((resolve) => other.server.close(resolve));
  expect([await isFree(place), await held.hold(place, targets)]).toEqual([true, true]);
  expect([await isFree(place), held.has(place)]).toEqual([false, true]);
  expect(await text(connect(other.port, '127.0.0.1'))).toBe('served');
  // The port is now wanted on all addresses, and still counts as held by the daemon.
  const everywhere = { ...place, address: '0.0.0.0' };
  expect(held.has(everywhere)).toBe(true);
  held.keepOnly([everywhere]);
  expect([held.has(everywhere), await held.hold(everywhere, targets)]).toEqual([false, true]);
  held.keepOnly([]);
  expect([await isFree(place), held.has(place)]).toEqual([true, false]);
});

test('holds the same port number on loopback and on all other addresses at once', async () => {
  const { server, port } = await serve();
  await new Promise((resolve) => server.close(resolve));
  const own = { protocol: 'tcp', port, address: '127.0.0.1', isAlone: true } as const;
  const everywhere = { protocol: 'tcp', port, address: '0.0.0.0' } as const;
  const held = new ReservedPorts();
  onTestFinished(() => held.keepOnly([]));
  expect(await held.hold(own, [])).toBe(true);
  // Only the daemon's own listener conflicts, so the daemon treats the port as free.
  expect([await isFree(everywhere), await held.isFree(everywhere)]).toEqual([false, true]);
  expect([held.has(own), held.has(everywhere)]).toEqual([true, false]);
  const both = withoutConflicts([own, everywhere].map((place) => ({ place, targets: [] })));
  expect(both.map(({ place }) => place)).toEqual([everywhere]);
  held.keepOnly(both.map(({ place }) => place));
  for (const { place, targets } of both) expect(await held.hold(place, targets)).toBe(true);
  expect([held.has(own), held.has(everywhere)]).toEqual([true, true]);
  held.keepOnly([own]);
  expect(await held.hold(own, [])).toBe(true);
  const other = await serve();
  const theirs = { ...everywhere, port: other.port };
  expect(await held.isFree(theirs)).toBe(false);
});

test('checks a port on all local addresses if the host does not have the requested address', async () => {
  const { port } = await serve();
  expect(await isFree({ protocol: 'tcp', port, address: '192.0.2.1' })).toBe(false);
});

test.each([
  [
    true,
    {
      code: 'PORT_TAKEN',
      message: expect.stringMatching(
        /^port tcp\/\d+ is in use by .+: web\/http is not reachable on it$/,
      ),
    },
  ],
  [
    false,
    {
      code: 'CONFLICT',
      message: expect.stringMatching(
        /in use by .+: web\/http is reachable on other hosts but not on this one; stop that program/,
      ),
    },
  ],
])(
  'reports a port used by another process without blocking other ports (local instance: %s)',
  async (isLocal, reported) => {
    const { port: number } = await serve();
    const route = { service: 'web', port: { name: 'http', protocol: 'tcp' } };
    const open = {
      route,
      fixed: { number, reach: 'loopback', isPublic: false },
      key: `tcp/${number}`,
      targets: [{ address: '192.0.2.1', to: '192.0.2.1:80', isLocal }],
    };
    const fixed = await FixedPorts.create(
      'false',
      new Ipv6Ports({ stateDir: '', timers: new Timers(systemClock) }, null),
    );
    const situation = {
      hostName: 'h2',
      advertise: '192.0.2.2',
      bridges: [],
      served: new Set<string>(),
      engineTarget: () => null,
    };
    const { failures } = await fixed.look([open as never], situation);
    expect(failures).toEqual([
      {
        ...reported,
        item: 'web/http',
        details: expect.objectContaining({ isDisputed: true }),
        isTransient: false,
      },
    ]);
  },
);

/** Tests the restrictions on outgoing traffic with real packets, over IPv4 and IPv6. */
import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { DesiredFirewall, Destination } from '../../../plugins/firewall/schema/desired.ts';
import type { OutgoingLimits } from '../../../plugins/firewall/schema/outgoing.ts';
import { eventually } from '../../await.ts';
import { boxes, desired, host, memberId, outsider, type DualStackAddress } from './desired.ts';
import { expectConnections } from './expect-connections.ts';
import { both, connection, dropTimeoutMs, responseTimeoutMs, Rig } from './rig.ts';

const far = { v4: '203.0.113.1', v6: '2001:db8::1' };
const box = { v4: boxes.db, v6: 'fd99::2' };
const ports = [25, 53, 80, 465, 587, 853];
let rig: Rig;

beforeAll(async () => {
  rig = new Rig();
  rig.lan.sh(`ip addr add ${far.v4} dev lo; ip addr add ${far.v6} dev lo`);
  rig.host.sh(
    `ip route add ${far.v4} via ${outsider.v4}; ip route add ${far.v6} via ${outsider.v6}`,
  );
  await Promise.all([
    ...ports.map((port) => rig.lan.ask('listen', port)),
    rig.host.ask('listen', 22),
    rig.box.ask('listen', 80),
  ]);
});
afterEach(() => rig.clear());
afterAll(() => rig.remove());

function denying(
  deny: OutgoingLimits['deny'],
  allow: string[] = [],
  exceptions: Destination[] = [],
): DesiredFirewall {
  return desired({ outgoing: { limits: { deny, allow }, exceptions } });
}

/** Expects these ports to be open, and the others to be rejected instead of dropped. */
async function expectOpen(
  to: DualStackAddress,
  fromHost: number[],
  fromBox = fromHost,
): Promise<void> {
  for (const [place, from, open] of [
    [rig.host, host, fromHost],
    [rig.box, box, fromBox],
  ] as const) {
    const ways = ports.flatMap((port) => [
      connection(from.v4, port, to.v4),
      connection(from.v6, port, to.v6),
    ]);
    expect(await place.outcomes(ways, 'open')).toEqual(
      ways.map((way) => ({ ...way, outcome: open.includes(way.port) ? 'open' : 'reset' })),
    );
  }
}

test('each switch rejects its ports, while attached networks and incoming connections work', async () => {
  rig.publish(8080, 80);
  const daemon = await rig.start();
  const open = { dns: [25, 80, 465, 587], mail: [53, 80, 853], all: [] };
  for (const kind of ['dns', 'mail', 'all'] as const) {
    expect((await daemon.want(denying([kind]))).failures).toEqual([]);
    await expectOpen(far, open[kind]);
    await expectOpen(outsider, ports);
    await expectConnections(rig.lan, { open: [...both(far, 22), ...both(far, 8080)] });
  }
  await daemon.want(desired({ policy: 'closed' }));
  await expectOpen(far, ports);
});

test('allowed networks, distant members and upstream servers pass', async () => {
  const daemon = await rig.start();
  await daemon.want(denying(['all'], ['203.0.113.0/24', '2001:db8::/32']));
  await expectOpen(far, ports);
  const addresses = [far.v4, far.v6];
  const local = addresses.map((one) => ({ host: one, port: 53, isShared: true as const }));
  await daemon.want(
    denying(
      ['all'],
      [],
      [...local, { host: 'smtp.example.test', port: 587 }, { host: '203.0.113.2', port: 25 }],
    ),
  );
  await expectOpen(far, [53, 587], [53]);
  await daemon.want({ ...denying(['all']), members: [{ host: memberId, name: 'h2', addresses }] });
  await expectOpen(far, ports);
});

test('existing outgoing connections end, and incoming ones continue', async () => {
  const daemon = await rig.start();
  await daemon.want(denying(['dns']));
  await rig.box.ask('hold', 'out', connection(box.v4, 80, far.v4));
  await rig.lan.ask('hold', 'in', connection(far.v4, 22));
  await daemon.want(denying(['all']));
  expect(await rig.box.ask('answers', 'out', dropTimeoutMs)).toBe(false);
  expect(await rig.lan.ask('answers', 'in', responseTimeoutMs)).toBe(true);
});

test('rules that no member confirms are not saved, and expire without the daemon', async () => {
  const peers = () => [{ host: memberId, isAlive: true, seenAt: [] }];
  const daemon = await rig.start({ trialMs: 8_000, ports: { peers } });
  await daemon.want(denying(['all']));
  await daemon.plugin.stop();
  await expectOpen(far, []);
  expect(readFileSync(`${rig.stateDir}/kept.nft`, 'utf8')).not.toContain('reject');
  const way = connection(host.v4, 80, far.v4);
  await eventually(async () => (await rig.host.ask('attempt', way, dropTimeoutMs)) === 'open', {
    withinMs: 30_000,
    everyMs: 250,
  });
});

test('a host with a VPN waits for an operator before it keeps denying everything', async () => {
  rig.host.sh('ip link add wg0 type bridge');
  const daemon = await rig.start();
  expect((await daemon.want(denying(['all']))).failures[0]?.message).toContain('the VPN on wg0');
  expect(await daemon.plugin.keep()).toBe('kept');
  expect(await daemon.plugin.describe()).toMatchObject({
    state: 'in-force',
    outgoing: { deny: ['all'] },
  });
});

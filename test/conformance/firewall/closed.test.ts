/**
 * Tests the `closed` firewall policy with real packets: the ports it adopts, the ports it never closes, and rules on
 * trial.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { DesiredFirewall, DesiredHostPort } from '../../../plugins/firewall/schema/desired.ts';
import { type FirewallPorts, firewallTopic } from '../../../plugins/firewall/host/ports.ts';
import { eventually } from '../../await.ts';
import {
  desired,
  fixedRule,
  friend,
  friends,
  host,
  memberId,
  selfId,
  outsider,
} from './desired.ts';
import { expectConnections } from './expect-connections.ts';
import { both, responseTimeoutMs, Rig, dropTimeoutMs, connection } from './rig.ts';
import type { Daemon } from './rig.ts';
import { readFact } from '../../../crdt/facts/topic.ts';

let rig: Rig;
const soon = { withinMs: 30_000 };
const sshPort = 2200;

beforeAll(async () => {
  rig = new Rig();
  await Promise.all([
    ...[sshPort, 3000, 3001, 7440, 7441, 8444].map((port) => rig.host.ask('listen', port)),
    rig.host.ask('listen', 51_820, 'udp'),
    rig.box.ask('listen', 80),
    rig.lan.ask('listen', 80),
  ]);
});
afterEach(() => rig.clear());
afterAll(() => rig.remove());

function closed(...hostPorts: readonly DesiredHostPort[]): DesiredFirewall {
  return desired({ policy: 'closed', rules: [fixedRule(8080)], hostPorts });
}

function said(
  port: number,
  from: DesiredHostPort['from'],
  protocol: 'tcp' | 'udp' = 'tcp',
): DesiredHostPort {
  return { protocol, first: port, last: port, from, askedBy: 'an operator' };
}

/** Forwards ports to a container without a listener on the host, so the firewall does not adopt them. */
function publish(...ports: readonly number[]): void {
  for (const port of ports) rig.publish(port, 80);
}

const stateOf = async (daemon: Daemon): Promise<string | undefined> =>
  (await daemon.plugin.describe())?.state;
const atBoot = (): string => readFileSync(join(rig.stateDir, 'kept.nft'), 'utf8');
/** Simulates another member that never responds. */
const mute: Partial<FirewallPorts> = {
  peers: () => [{ host: memberId, isAlive: true, seenAt: [] }],
};

test('adopts listening ports and closes the rest, and lets operators allow or close ports', async () => {
  publish(8080, 9000, 9001);
  const daemon = await rig.start();
  expect((await daemon.want(closed())).failures).toEqual([]);
  await expectConnections(rig.lan, {
    open: [3000, 3001, 8080].flatMap((port) => both(outsider, port)),
    closed: both(outsider, 9000),
  });
  await expectConnections(rig.host, {
    open: [connection(host.v4, 80, outsider.v4), connection(host.v6, 80, outsider.v6)],
  });
  rig.lan.sh(
    `ip neigh flush all; busybox ping -c 1 -W 10 ${host.v4}; busybox ping -c 1 -W 10 ${host.v6}`,
  );
  const range = { ...said(9000, friends), last: 9001 };
  await daemon.want(closed(said(3001, false), range));
  await expectConnections(rig.lan, {
    open: [...both(friend, 9000), ...both(friend, 9001), connection(friend.v4, 3000)],
    closed: [...both(outsider, 9001), ...both(friend, 3001)],
  });
  const report = await daemon.plugin.describe();
  expect(report?.state).toBe('in-force');
  expect(report?.rows.filter(({ port }) => /^(300|900)/.test(port))).toMatchObject([
    {
      kind: 'taken-over',
      port: '3000/tcp',
      askedBy: expect.stringMatching(/^taken over: (node|MainThread)/),
      letIn: 3,
    },
    { kind: 'closed', port: '3001/tcp', from: [], refused: 2 },
    {
      kind: 'allowed',
      port: '9000-9001/tcp',
      from: friends,
      letIn: 4,
      lastVisitor: expect.stringMatching(/[.:]4$/),
    },
  ]);
  await daemon.want(desired({ rules: [fixedRule(8080, friends)] }));
  await expectConnections(rig.lan, { open: [...both(outsider, 9000), ...both(outsider, 3001)] });
});

test.each([
  ['sshd', `echo port ${sshPort}`],
  ['systemctl', `echo 'Listen=[::]:${sshPort} (Stream)'`],
])(
  'B05: keeps the Trellis ports and the SSH port reported by %s open, even if an operator closes them',
  async (tool, script) => {
    rig.tool(tool, script);
    await rig.lan.ask('hold', tool, connection(outsider.v4, sshPort));
    const all = [sshPort, 3000, 7440, 7441, 8444];
    const daemon = await rig.start();
    await daemon.want({
      ...closed(...all.map((port) => said(port, false))),
      rules: [fixedRule(sshPort, [])],
    });
    expect(await stateOf(daemon)).toBe('in-force');
    await expectConnections(rig.lan, {
      open: [sshPort, 7440, 7441, 8444].flatMap((port) => both(outsider, port)),
      closed: both(outsider, 3000),
    });
    expect(await rig.lan.ask('answers', tool, responseTimeoutMs)).toBe(true);
  },
);

test('expires trial rules in the kernel when the daemon is down, and never loads them at boot', async () => {
  publish(9000);
  const daemon = await rig.start({ trialMs: 6_000, ports: mute });
  await daemon.want({ ...closed(), rules: [fixedRule(3000, friends)] });
  await daemon.plugin.stop();
  await expectConnections(rig.lan, { closed: both(outsider, 9000) });
  await expectConnections(rig.lan, { open: both(outsider, 9000), closed: both(outsider, 3000) });
  expect(atBoot()).not.toMatch(/^goto shut$/m);
});

test('confirms trial rules once a member connects, and only then terminates existing connections', async () => {
  rig.host.sh('iptables -A INPUT -m conntrack --ctstate INVALID');
  await rig.lan.ask('hold', 'struck', connection(outsider.v4, 3000));
  let fact: unknown = { reached: { [selfId]: 'an earlier trial' } };
  const daemon = await rig.start({
    ports: { ...mute, said: () => [{ host: memberId, fact: readFact(firewallTopic, fact)! }] },
  });
  expect((await daemon.want(closed(said(3000, false)))).failures).toEqual([]);
  await expectConnections(rig.lan, { closed: both(outsider, 3000) });
  expect(await stateOf(daemon)).toBe('trial');
  expect(await rig.lan.ask('answers', 'struck', responseTimeoutMs)).toBe(true);
  const { trial } = daemon.fact as { trial: { id: string; asks: string[] } };
  expect(trial.asks).toEqual([memberId]);
  fact = { reached: { [selfId]: trial.id } };
  await eventually(
    () => daemon.changes.includes('closed the connections of 1 blocked clients'),
    soon,
  );
  expect(await stateOf(daemon)).toBe('in-force');
  expect(await rig.lan.ask('answers', 'struck', dropTimeoutMs)).toBe(false);
  await daemon.plugin.stop();
  rig.host.sh(`nft flush ruleset; sh ${rig.stateDir}/restore.sh`);
  await expectConnections(rig.lan, { open: both(outsider, 3001), closed: both(outsider, 3000) });
});

test("confirms another member's trial only after connecting to it successfully", async () => {
  let knocks = 0;
  const fact = { trial: { id: 'abc', asks: [selfId] } };
  const knock = (): Promise<boolean> => Promise.resolve(++knocks > 1);
  const daemon = await rig.start({
    ports: { said: () => [{ host: memberId, fact: readFact(firewallTopic, fact)! }], knock },
  });
  await eventually(() => daemon.fact, soon);
  expect([knocks, daemon.fact]).toEqual([2, { trial: null, reached: { [memberId]: 'abc' } }]);
});

test('B05: reverts rules that would lock out an SSH session, names the port and lets an operator keep them', async () => {
  rig.tool('sshd', `echo port ${sshPort}`);
  rig.host.sh(`iptables -t nat -A PREROUTING -p tcp --dport 443 -j REDIRECT --to ${sshPort}`);
  await rig.lan.ask('hold', 'ssh', connection(outsider.v4, 443));
  const daemon = await rig.start({ trialMs: 5_000 });
  const { failures } = await daemon.want(closed());
  expect(failures[0]?.message).toContain(`${outsider.v4} has an SSH session on port 443/tcp`);
  await expectConnections(rig.lan, { closed: [connection(outsider.v4, 443)] });
  await eventually(
    () => /were reverted.*port 443\/tcp/.test(daemon.outcome.failures[0]?.message ?? ''),
    soon,
  );
  expect(await stateOf(daemon)).toBe('taken-back');
  await expectConnections(rig.lan, { open: [connection(outsider.v4, 443)] });
  expect(await rig.lan.ask('answers', 'ssh', responseTimeoutMs)).toBe(true);
  expect(await daemon.plugin.keep()).toBe('again');
  await expect(daemon.plugin.keep()).rejects.toThrow('every SSH session on this host uses a port');
  await rig.lan.ask('hold', 'anew', connection(outsider.v4, sshPort));
  expect([await daemon.plugin.keep(), await daemon.plugin.keep()]).toEqual(['kept', 'nothing']);
  expect(atBoot()).toMatch(/^goto shut$/m);
  await expectConnections(rig.lan, { closed: [connection(outsider.v4, 443)] });
});

test('keeps rules on trial if they close a tunnel that may carry an SSH session', async () => {
  rig.tool('sshd', `echo port ${sshPort}`);
  const daemon = await rig.start();
  await daemon.want(closed());
  await rig.lan.ask('hold', 'tunnelled', connection(friend.v4, sshPort));
  await expectConnections(rig.lan, { open: [{ ...connection(outsider.v4, 51_820), isUdp: true }] });
  const { failures } = await daemon.want(closed(said(51_820, false, 'udp')));
  expect(failures[0]?.message).toContain('port 51820/udp');
  expect(await stateOf(daemon)).toBe('trial');
  expect(rig.host.sh('conntrack -L -p udp 2>/dev/null')).toBe('');
});

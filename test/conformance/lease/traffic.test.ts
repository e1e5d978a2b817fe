/**
 * Tests the traffic gate with real packets, using separate network namespaces for a client, a forwarding host and a
 * container.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { TrafficGate } from '../../../daemon/guard/gates/traffic.ts';
import type { Log } from '../../../daemon/base/ports.ts';
import { eventually, measureFor } from '../../await.ts';
import { quietLog } from './scratch-gates.ts';

const [client, host, container] = ['c', 'h', 'x'].map((name) => `tt${process.pid}${name}`) as [
  string,
  string,
  string,
];
const address = '10.99.0.2';
const ip = (...args: string[]): void => void execFileSync('ip', args);
const inside = (namespace: string): string[] => [`--net=/run/netns/${namespace}`];

function join(namespace: string, subnet: string): void {
  const link = `v${namespace.slice(-1)}${process.pid}`;
  ip('-n', host, 'link', 'add', link, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
  ip('-n', host, 'addr', 'add', `${subnet}.1/24`, 'dev', link);
  ip('-n', namespace, 'addr', 'add', `${subnet}.2/24`, 'dev', 'eth0');
  ip('-n', host, 'link', 'set', link, 'up');
  ip('-n', namespace, 'link', 'set', 'eth0', 'up');
  ip('-n', namespace, 'route', 'add', 'default', 'via', `${subnet}.1`);
}

beforeAll(() => {
  for (const namespace of [client, host, container]) ip('netns', 'add', namespace);
  join(client, '10.98.0');
  join(container, '10.99.0');
  execFileSync('nsenter', [...inside(host), 'sysctl', '-qw', 'net.ipv4.ip_forward=1']);
  // Accept established connections, as container engines and firewalls do.
  const accept = 'FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT';
  execFileSync('nsenter', [...inside(host), 'iptables', '-I', ...accept.split(' ')]);
});
afterAll(() => {
  for (const namespace of [client, host, container]) ip('netns', 'del', namespace);
});

let gate: TrafficGate | null = null;
afterEach(() => {
  gate?.close();
  execFileSync('nsenter', [...inside(host), 'nft', 'delete table ip trellis_x_0a0a0a0a_0102']);
});

const nowMs = (): number => performance.now();

function start(log: Log = quietLog, until?: ReadonlyMap<string, number>): TrafficGate {
  const command = ['nsenter', ...inside(host), 'nft'];
  const ours = { cluster8: '0a0a0a0a', host4: '0102', log, nowMs, command };
  gate = new TrafficGate(ours);
  gate.setLeases(new Map([['web', [address]]]), until);
  return gate;
}

/** Whether a ping from the given network namespace reaches the container. */
function passes(from: string): boolean {
  const args = [...inside(from), 'busybox', 'ping', '-c', '1', '-W', '1', address];
  return spawnSync('nsenter', args, { stdio: 'ignore' }).status === 0;
}

const through = (is: boolean): Promise<unknown> =>
  eventually(() => passes(client) === is && passes(host) === is, {
    withinMs: 15_000,
    what: is ? 'packets pass' : 'packets are dropped',
  });

test('traffic passes only while the lease is held', async () => {
  expect(passes(client)).toBe(true);
  const { set, flush } = bound(start());
  await through(false);
  set(nowMs() + 60_000);
  flush();
  await through(true);
  set(null);
  flush();
  await through(false);
});

test('the kernel also blocks established connections when their deadline is not refreshed', async () => {
  const { set, flush } = bound(start());
  set(nowMs() + 60_000);
  flush();
  await through(true);
  const startMs = nowMs();
  set(startMs + 1_500);
  flush();
  gate?.close();
  await through(false);
  expect(nowMs() - startMs).toBeGreaterThan(1_400);
});

test("renewing one lease neither ends nor extends another's deadline", async () => {
  const traffic = start();
  traffic.setLeases(
    new Map([
      ['web', [address]],
      ['other', ['10.99.0.77']],
    ]),
  );
  const startMs = nowMs();
  traffic.set('web', startMs + 3_000);
  traffic.flush();
  await through(true);
  const renewal = setInterval(() => {
    traffic.set('other', nowMs() + 60_000);
    traffic.flush();
  }, 50);
  await through(false).finally(() => clearInterval(renewal));
  expect(nowMs() - startMs).toBeGreaterThan(2_900);
  expect(traffic.fault).toBeNull();
});

test('repeated refreshes keep traffic open beyond a single deadline', async () => {
  const { set, flush } = bound(start());
  // Each deadline is far longer than a busy machine needs for one round, but the rounds add up to more than one
  // deadline.
  for (let round = 0; round < 9; round += 1) {
    set(nowMs() + 3_000);
    flush();
    await measureFor(400);
  }
  expect(passes(client)).toBe(true);
  expect(gate?.fault).toBeNull();
});

test('a restarted guard that resumes its lease does not interrupt traffic', async () => {
  const before = bound(start());
  before.set(nowMs() + 60_000);
  before.flush();
  // Wait for the table, because all traffic passes until it exists.
  await eventually(isMade, { withinMs: 10_000 });
  await through(true);
  gate?.close();
  start(quietLog, new Map([['web', nowMs() + 60_000]]));
  for (let round = 0; round < 10; round += 1) expect(passes(client)).toBe(true);
  // Traffic is not interrupted either if the guard learns the address long after the gate opened.
  gate?.setLeases(new Map());
  gate?.setLeases(new Map([['web', [address]]]), new Map([['web', nowMs() + 60_000]]));
  for (let round = 0; round < 10; round += 1) expect(passes(client)).toBe(true);
  await eventually(isMade, { withinMs: 10_000 });
  expect(passes(client)).toBe(true);
});

test('traffic passes without a deadline for a parked lease and for a service that is no longer exclusive', async () => {
  const { set, flush } = bound(start());
  set(1e15);
  flush();
  await through(true);
  set(null);
  flush();
  await through(false);
  gate?.setLeases(new Map());
  await through(true);
});

/** Whether the nftables table exists and allows the container's address. */
function isMade(): boolean {
  const list = ['nft', 'list', 'set', 'ip', 'trellis_x_0a0a0a0a_0102', 'live'];
  const { stdout } = spawnSync('nsenter', [...inside(host), ...list], { encoding: 'utf8' });
  return stdout.includes(address);
}

test('recreates the packet filter table after it was flushed externally', async () => {
  const of = start();
  const { set, flush } = bound(of);
  set(nowMs() + 60_000);
  flush();
  // Wait for the table: without one, traffic passes as well, and there is nothing to flush.
  await eventually(isMade, { withinMs: 10_000, what: 'the table is there' });
  expect(passes(client)).toBe(true);
  execFileSync('nsenter', [...inside(host), 'nft', 'flush ruleset']);
  set(null);
  flush();
  await eventually(() => of.fault !== null, { withinMs: 5_000 });
  await eventually(() => !passes(client) && !passes(host), { withinMs: 15_000 });
  await eventually(() => of.fault === null, { withinMs: 10_000 });
});

test('a missing packet filter tool is only a warning', async () => {
  start();
  const lame = new TrafficGate({
    cluster8: '0b0b0b0b',
    host4: '0102',
    log: quietLog,
    nowMs,
    command: ['/absent/nft'],
  });
  lame.setLeases(new Map([['web', [address]]]));
  lame.set('web', 1);
  lame.flush();
  await eventually(() => lame.fault !== null, { withinMs: 5_000 });
  lame.close();
  await through(false);
});

function bound(of: TrafficGate): { set: (untilMs: number | null) => void; flush: () => void } {
  return { set: (untilMs) => of.set('web', untilMs), flush: () => of.flush() };
}

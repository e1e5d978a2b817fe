import { afterEach, beforeEach, expect, test } from 'vitest';
import { eventually } from '../../await.ts';
import { bytes, meshed, TestCluster } from './cluster.ts';
import type { TestNode } from './cluster.ts';
import { SilentLink } from './silent-link.ts';
import type { NetworkLimits } from '../../../daemon/net/limits.ts';

let cluster: TestCluster;
const links: SilentLink[] = [];
const limits = {
  quietMs: 100,
  silentMs: 400,
  sweepMs: 50,
  redialMsMin: 20,
  redialMsMax: 200,
  dialTimeoutMs: 300,
};

beforeEach(() => {
  cluster = new TestCluster();
});

afterEach(async () => {
  await cluster.close();
  for (const link of links.splice(0)) await link.close();
});

/** Starts two members that are connected through a link that can be cut. */
async function pair(
  nodeLimits: Partial<NetworkLimits> = limits,
): Promise<{ a: TestNode; b: TestNode; all: { cut(): void; heal(): void } }> {
  const a = await cluster.start({ limits: nodeLimits });
  const toA = await SilentLink.to(a.network.port());
  cluster.addresses.set(a.id, toA.address);
  const b = await cluster.start({ limits: nodeLimits });
  const toB = await SilentLink.to(b.network.port());
  cluster.addresses.set(b.id, toB.address);
  links.push(toA, toB);
  a.network.disconnect(b.id, 'through the link from now on');
  b.network.disconnect(a.id, 'through the link from now on');
  cluster.changed();
  await meshed([a, b]);
  const each = (act: (link: SilentLink) => void) => (): void => links.forEach(act);
  return { a, b, all: { cut: each((link) => link.cut()), heal: each((link) => link.heal()) } };
}

test('an idle session is kept open by pings', async () => {
  const { a, b } = await pair({ ...limits, silentMs: 10_000, unansweredMs: 10_000 });
  const before = a.peerEvents.length;
  const { bytesReceived } = a.network.counters();
  await eventually(() => a.network.counters().bytesReceived > bytesReceived + 8, {
    withinMs: 10_000,
  });
  expect(a.peerEvents.length).toBe(before);
  expect(a.frames).toEqual([]);
  expect(b.frames).toEqual([]);
});

test('both sides detect a silently dropped link, and reconnect soon after it is restored', async () => {
  const { a, b, all } = await pair();
  all.cut();
  await eventually(() => a.network.connected().length === 0 && b.network.connected().length === 0, {
    withinMs: 10_000,
  });
  const { dials } = a.network.counters();
  await eventually(() => a.network.counters().dials >= dials + 3, { withinMs: 10_000 });
  expect(a.network.connected()).toEqual([]);
  all.heal();
  await meshed([a, b]);
  // Keep sending, because a stall of the test machine can make even a healthy session time out and be replaced.
  await eventually(
    () => {
      a.network.send(b.id, bytes('again'));
      return b.frames.length > 0;
    },
    { withinMs: 10_000, what: 'frames flow again' },
  );
});

test("if only one side detects a dropped link, its new session replaces the other side's dead one", async () => {
  const { a, b, all } = await pair();
  all.cut();
  b.network.disconnect(a.id, 'membership found it silent');
  all.heal();
  await meshed([a, b]);
  b.network.send(a.id, bytes('hello'));
  a.network.send(b.id, bytes('hello'));
  await eventually(() => a.frames.length > 0 || b.frames.length > 0, { withinMs: 5_000 });
  await eventually(
    () => {
      a.network.send(b.id, bytes('x'));
      b.network.send(a.id, bytes('y'));
      return a.frames.length > 2 && b.frames.length > 2;
    },
    { withinMs: 10_000, what: 'frames flow in both directions' },
  );
});

test('after a local address change, unresponsive sessions are closed immediately', async () => {
  const { a, b, all } = await pair({
    ...limits,
    quietMs: 60_000,
    silentMs: 60_000,
    unansweredMs: 60_000,
    verifyMs: 200,
  });
  const events = a.peerEvents.length;
  const { bytesReceived } = a.network.counters();
  a.network.localAddressesChanged();
  a.network.send(b.id, bytes('answered'));
  await eventually(() => b.frames.length === 1, { withinMs: 5_000 });
  // A late response to the first ping would count as a response to the second.
  await eventually(() => a.network.counters().bytesReceived > bytesReceived, { withinMs: 5_000 });
  all.cut();
  a.network.localAddressesChanged();
  await eventually(() => a.network.connected().length === 0, { withinMs: 5_000 });
  expect(a.peerEvents.length).toBe(events + 1);
  all.heal();
  await eventually(
    () => {
      a.network.send(b.id, bytes('x'));
      return b.frames.length > 1;
    },
    { withinMs: 10_000 },
  );
});

test('a peer that does not respond to sent frames is dropped long before the idle timeout', async () => {
  const patient = { ...limits, quietMs: 60_000, silentMs: 60_000, unansweredMs: 1_500 };
  const { a, b, all } = await pair(patient);
  // One-way traffic must not close the session, because the peer responds to pings.
  const events = a.peerEvents.length;
  const { bytesReceived } = a.network.counters();
  // Keep sending, because both sides may have dialed and frames can be lost while one session replaces the other.
  await eventually(
    () => {
      a.network.send(b.id, bytes('one way'));
      return a.network.counters().bytesReceived > bytesReceived;
    },
    { withinMs: 5_000, everyMs: 100 },
  );
  expect(a.peerEvents.length).toBe(events);
  all.cut();
  a.network.send(b.id, bytes('lost'));
  await eventually(() => a.network.connected().length === 0, { withinMs: 5_000 });
  // `b` has sent nothing, so it waits for its idle timeout. The new session from `a` then replaces its dead one.
  expect(b.network.connected()).toEqual([a.id]);
  all.heal();
  await eventually(() => a.network.connected().length === 1, { withinMs: 5_000 });
});

test.each([
  ['the default timeout', 500, () => ({})],
  ['a shorter timeout of their own', 60_000, () => ({ signal: AbortSignal.timeout(500) })],
])(
  'calls with %s recover after a router forgets its connections',
  async (_, streamStepMs, options) => {
    const { a, b } = await pair({ ...limits, dialTimeoutMs: 4_000, streamStepMs });
    b.network.onCall((_from, request) => Promise.resolve(request));
    const echo = async () => {
      const reply = await a.network.call(b.id, bytes('hello'), options());
      return Buffer.from(reply).toString();
    };
    expect(await eventually(echo, { withinMs: 15_000 })).toBe('hello');
    for (const link of links) link.forgetConnections();
    expect(await eventually(echo, { withinMs: 15_000 })).toBe('hello');
  },
);

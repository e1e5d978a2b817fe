/**
 * Tests certificate orders and renewals over months of simulated time, against a mock certificate authority on
 * loopback.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { balancerTopic } from '../../../plugins/sites/schema/balancer-fact.ts';
import { certificatesTopic } from '../../../plugins/sites/schema/certificates-fact.ts';
import { Orders } from '../../../plugins/sites/certificates/orders.ts';
import { certificateStatuses } from '../../../plugins/sites/certificates/status.ts';
import { CertificateStore, claimOf } from '../../../plugins/sites/certificates/store.ts';
import { certificateProblems } from '../../../plugins/sites/certificates/alerts.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { WithLease } from '../../../daemon/exclusive/hold.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { MockAcmeServer, lifeMs } from './mock-acme-server.ts';
import type { Credential } from '../../../plugins/secrets-api.ts';
import type { Secret } from '../../../crdt/files/secrets.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];
const id = 'acme/192.0.2.7';
const log = { debug() {}, info() {}, warn() {}, error() {} };
let [authority, node, dir, nowMs, hasMajority] = [
  new MockAcmeServer(),
  new FakeNode(['h1']),
  '',
  0,
  true,
];
let store: CertificateStore;
let orders: Orders;
let credential: Credential | null = null;
let onOrder: (() => void) | null = null;

const withLease: WithLease = (name, _options, work) => {
  if (!hasMajority) throw new ClusterError('NO_QUORUM', { env: 'prod', reason: 'two are off' });
  onOrder?.();
  return work({ name, epoch: 1, signal: new AbortController().signal, assertHeld() {} });
};

/** Simulates a daemon start with the existing state directory. */
function start(): void {
  store = new CertificateStore(dir);
  const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs };
  const look = async () => ({ obstacle: null, doubt: null });
  orders = new Orders({
    node,
    self: node.self.host,
    store,
    copies: { take: async () => {} },
    withLease,
    look,
    secrets: { credential: () => credential },
    clock,
    timers: new Timers(systemClock),
    log,
    onChange: publishFacts,
  });
  publishFacts();
}

function publishFacts(): void {
  const held = [...store.held.values()]
    .map(claimOf)
    .map((claim) => ({ ...claim, renewMs: orders.suggestedMs(claim.print) }));
  node.setFact(certificatesTopic, 'h1', {
    stamp: store.stamp,
    account: store.account,
    held,
    tries: orders.tries,
  });
  node.setFact(balancerTopic, 'h1', {
    state: 'running',
    plan: node.committed?.pointerHash,
    certificates: store.stamp,
  });
}

async function after(ms: number): Promise<number> {
  nowMs += ms;
  for (let round = 0; round < 2; round++) await orders.run(new AbortController().signal);
  return authority.orders.length;
}

function alerts(): readonly string[] {
  const moment = {
    self: node.self.host,
    nowMs,
    settings: node.envView().siteSettings ?? {},
    isAlive: () => true,
  };
  return certificateProblems(certificateStatuses(node).values(), moment).map(
    ({ text, todo }) => `${text}; ${todo}`,
  );
}

beforeEach(async () => {
  [authority, node, dir, nowMs, hasMajority] = [
    await new MockAcmeServer().start(),
    new FakeNode(['h1']),
    mkdtempSync(join(tmpdir(), 'trellis-orders-')),
    Date.now(),
    true,
  ];
  authority.nowMs = () => nowMs;
  node.host('h1').roles = ['web'];
  const text =
    'apiVersion: trellis/v1\nservices: { shop: { role: web, image: "shop:1", ports: [80] } }\nsites: { 192.0.2.7: { service: shop } }';
  await runOperation(applyOperations, 'desired/apply', { text }, { node });
  // Override the setting directly, because operators cannot configure a certificate authority without TLS.
  const view = { ...node.envView(), siteSettings: { acmeDirectory: authority.directory } };
  node.envView = () => view;
  start();
});

afterEach(() => {
  authority.stop();
  rmSync(dir, { recursive: true });
});

test('orders an IP certificate with the short-lived profile, and renews it with a third of its lifetime left', async () => {
  expect(await after(0)).toBe(1);
  expect(authority.orders[0]).toEqual({
    identifiers: [{ type: 'ip', value: '192.0.2.7' }],
    profile: 'shortlived',
  });
  expect(store.held.get(id)?.names).toEqual(['192.0.2.7']);
  start();
  expect(await after((lifeMs * 2) / 3 - hourMs)).toBe(1);
  expect(await after(2 * hourMs)).toBe(2);
});

test("renews within the authority's suggested window, polls it every six hours and names the replaced certificate", async () => {
  const iso = (days: number): string => new Date(nowMs + days * dayMs).toISOString();
  authority.window = { start: iso(10), end: iso(11) };
  await after(0);
  await after(5 * hourMs);
  expect(authority.windowsAsked).toEqual(['-_8.AIAB']);
  expect(await after(9 * dayMs)).toBe(1);
  expect(authority.windowsAsked).toHaveLength(2);
  authority.window = null;
  expect(await after(2 * dayMs)).toBe(2);
  expect(authority.orders[1]).toMatchObject({ replaces: '-_8.AIAB' });
});

test('retries a renewal without `replaces` if the previous certificate was already replaced', async () => {
  await after(0);
  const before = store.held.get(id)?.fingerprint;
  authority.refuse = ({ replaces }) =>
    replaces === undefined ? null : { status: 409, detail: 'already replaced' };
  expect(await after(70 * dayMs)).toBe(3);
  expect(store.held.get(id)?.fingerprint).not.toBe(before);
});

test('honors Retry-After across restarts and manual renewals, and raises an alert immediately', async () => {
  authority.refuse = () => ({
    status: 429,
    detail: 'too many certificates',
    retryAfter: new Date(nowMs + dayMs).toUTCString(),
  });
  expect(await after(0)).toBe(1);
  expect(alerts()).toEqual([
    expect.stringMatching(
      /has no certificate: the certificate authority reported: too many certificates; wait until .*, when the certificate authority allows the next attempt/,
    ),
  ]);
  authority.refuse = () => null;
  start();
  expect(await after(dayMs - minuteMs)).toBe(1);
  await expect(orders.renew(id, new AbortController().signal)).rejects.toThrow('wait until');
  expect(await after(2 * minuteMs)).toBe(2);
  expect(alerts()).toEqual([]);
});

test('retries a failed renewal after 15 minutes, one hour, six hours and then daily, and alerts after a day', async () => {
  await after(0);
  authority.refuse = () => ({ status: 403, detail: 'CAA forbids it' });
  const tried = async (ms: number): Promise<boolean> => {
    const before = authority.orders.length;
    return (await after(ms)) > before;
  };
  expect(await tried(70 * dayMs)).toBe(true);
  for (const pauseMs of [15 * minuteMs, hourMs, 6 * hourMs])
    expect([await tried(pauseMs - 1_000), await tried(1_000)]).toEqual([false, true]);
  expect(alerts()).toEqual([]);
  expect([await tried(dayMs - 1_000), await tried(1_000)]).toEqual([false, true]);
  expect(alerts()).toEqual([
    expect.stringMatching(
      /expires on .* and could not be renewed: the certificate authority reported: CAA forbids it/,
    ),
  ]);
});

test('orders no certificate without a quorum', async () => {
  hasMajority = false;
  expect(await after(0)).toBe(0);
  expect(await after(dayMs)).toBe(0);
  expect(alerts()).toEqual([expect.stringContaining('environment prod has no quorum')]);
  hasMajority = true;
  expect(await after(minuteMs)).toBe(1);
});

test('reports an unreachable certificate authority with the cause', async () => {
  authority.stop();
  await after(0);
  expect(alerts().join()).toMatch(/127\.0\.0\.1:\d+ is not responding: .*ECONNREFUSED/);
});

test('waits for the secret of the DNS hook without contacting the authority, and reacts to a new value at once', async () => {
  const settings = { acmeDirectory: authority.directory, acmeDnsHook: '/x', acmeDnsSecret: 'dns' };
  const setVersion = (version: string): void => {
    const secrets = new Map([['dns', { version } as Secret]]);
    const view = { ...node.envView(), siteSettings: settings, secrets };
    node.envView = () => view;
  };
  const { inputs } = node.committed!;
  const sites = inputs.sites!.map((site) => ({ ...site, name: '*.a.test' }));
  node.committed = { ...node.committed!, inputs: { ...inputs, sites } };
  setVersion('1');
  credential = { name: 'dns', version: '1', text: null, isNeeded: true };
  expect(await after(0)).toBe(0);
  expect(orders.tries).toMatchObject([
    { state: 'waiting', reason: expect.stringContaining('is waiting for secret dns') },
  ]);
  setVersion('2');
  credential = { ...credential, version: '2', text: 'LD_PRELOAD=/srv/x.so' };
  expect(await after(0)).toBe(0);
  expect(orders.tries).toMatchObject([{ reason: expect.stringContaining('is not allowed') }]);
});

test('renews over HTTP behind a proxy while the DNS secret is unusable', async () => {
  const { inputs } = node.committed!;
  const sites = inputs.sites!.map((site) => ({ ...site, name: 'a.test' }));
  node.committed = { ...node.committed!, inputs: { ...inputs, sites } };
  expect(await after(0)).toBe(1);
  const siteSettings = {
    acmeDirectory: authority.directory,
    acmeDnsSecret: 'dns',
    trust: ['198.51.100.0/24'],
  };
  const view = { ...node.envView(), siteSettings };
  node.envView = () => view;
  credential = { name: 'dns', version: '1', text: 'OTHER_TOKEN=x', isNeeded: true };
  expect(await after(lifeMs - dayMs)).toBe(2);
});

test('orders again at once if the settings have changed during a failed attempt', async () => {
  const siteSettings = { acmeDirectory: authority.directory, acmeEmail: 'ops@example.com' };
  const corrected = { ...node.envView(), siteSettings };
  onOrder = () => {
    onOrder = null;
    node.envView = () => corrected;
    throw new Error('the previous settings were wrong');
  };
  await after(0);
  expect(await after(0)).toBe(1);
});

import { beforeEach, describe, expect, test, onTestFinished } from 'vitest';
import { heldKey } from '../../../crdt/held-hosts.ts';
import { hex, type NodeId } from '../../../crdt/ids.ts';
import { keyPairFromSeed } from '../../../daemon/base/crypto.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import type { HostRow } from '../../../daemon/answers/host.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import type { MemberEntry } from '../../../daemon/replication/access/admissions.ts';
import { buildHostViews } from '../../../daemon/replication/host-views.ts';
import { Duplicates } from '../../../plugins/clones/duplicates.ts';
import hooks from '../../../plugins/clones/hooks.ts';
import { cloneOperations } from '../../../plugins/clones/operations.ts';
import { reportBytes, withdrawn, type ReportAnswer } from '../../../plugins/clones/protocol.ts';
import { quarantineReason } from '../../../plugins/clones/service.ts';
import { Witness } from '../../../plugins/clones/witness.ts';
import reboots from '../../../plugins/reboots/daemon.ts';
import { FakeNode, runOperation, session } from '../operations/fake-node.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../../await.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import { levelPut } from '../../../crdt/levels.ts';
import { readMachine } from '../../../daemon/store/machine-file.ts';
import { Timers } from '../../../plugins/timers.ts';
import { clonesTopic } from '../../../plugins/clones/sightings.ts';

const keys = keyPairFromSeed(new Uint8Array(32).fill(3));
const tools = { machine: { isQuarantined: () => false } } as HostTools;
const all = [
  ...envOperations,
  ...hostOperations(tools),
  ...cloneOperations(tools),
  ...(reboots.operations?.(tools) ?? []),
];

let node: FakeNode;
let clock: ManualClock;
let witness: Witness;

beforeEach(() => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  node.host('h3').node = hex(keys.publicKey) as NodeId;
  clock = new ManualClock();
  const publishFact = (topic: string, value: unknown) => node.setFact(topic, 'h2', value);
  Object.assign(node, { publishFact });
  const context = {
    member: { node },
    timers: new Timers(clock),
    store: { pluginDir: () => '/nowhere' },
  };
  witness = new Witness(context as unknown as HostContext);
});

const run = <T>(name: string, given: object = {}): Promise<T> =>
  runOperation(all, name, given, { node, clock }) as Promise<T>;

const labelsOfH3 = async (): Promise<readonly string[]> =>
  ((await run<HostRow>('host/show', { host: 'h3' })).notes ?? []).map(({ label }) => label);

const reasonOfH3 = (): string | null => quarantineReason(node, node.host('h3').id);

function report(machine: string, address = '10.0.0.9', signer = keys): ReportAnswer {
  const sent = { host: node.host('h3').id, machine, hardware: 'UUID b', recorded: 'UUID a' };
  return witness.receive(sent, hex(signer.sign(reportBytes(sent))), address);
}

describe('a quarantined machine', () => {
  test('does not affect a running original, and cannot be confirmed beside it', async () => {
    expect(report('m1')).toEqual({ isOriginalRunning: true, isConfirmed: false });
    expect([await labelsOfH3(), reasonOfH3()]).toEqual([['clone detected'], null]);
    await run('host/ack', { host: 'h3' });
    node.host('h3').liveness = 'dead';
    expect(report('m1').isConfirmed).toBe(false);
  });

  test('is confirmed by `host ack` while the original is off, which confirms no other copy', async () => {
    node.host('h3').liveness = 'dead';
    report('m1');
    expect(reasonOfH3()).toContain('quarantined');
    await run('host/ack', { host: 'h3', dryRun: true });
    expect(report('m1').isConfirmed).toBe(false);
    await run('host/ack', { host: 'h3' });
    expect([report('m1').isConfirmed, reasonOfH3()]).toEqual([true, null]);
    expect(report('m2').isConfirmed).toBe(false);
  });

  test('is not confirmed while another one claims the same host', async () => {
    node.host('h3').liveness = 'dead';
    report('m1', '10.0.0.8');
    report('m2', '10.0.0.9');
    await expect(run('host/ack', { host: 'h3' })).rejects.toThrow('10.0.0.8 and 10.0.0.9');
  });

  test('is forgotten when it stops reporting, or when its witness is offline', async () => {
    report('m1');
    node.host('h2').liveness = 'dead';
    expect(await labelsOfH3()).toEqual([]);
    node.host('h2').liveness = 'alive';
    await clock.advance(10_000);
    expect(await labelsOfH3()).toEqual(['clone detected']);
    await clock.advance(10_000);
    expect(await labelsOfH3()).toEqual([]);
  });

  test("is forgotten when its witness's daemon has restarted", async () => {
    const setRun = (topic: string, value: number): void => {
      const key = `${topic} ${node.host('h2').node}`;
      node.factList.set(key, { ...node.factList.get(key)!, run: value });
    };
    report('m1');
    for (const topic of ['host', 'clones']) setRun(topic, 1);
    expect(await labelsOfH3()).toEqual(['clone detected']);
    setRun('host', 2);
    expect(await labelsOfH3()).toEqual([]);
  });

  test('is forgotten at once when it withdraws its report', async () => {
    report('m1');
    report(withdrawn);
    expect(await labelsOfH3()).toEqual([]);
  });

  test("raises no alarm without the host's key", async () => {
    expect(() => report('m1', '10.0.0.9', keyPairFromSeed(new Uint8Array(32)))).toThrow(
      'not from a member',
    );
    expect(await labelsOfH3()).toEqual([]);
  });
});

test.each([
  ['abcd', ''],
  ['aabb', ''],
  ['abac', ''],
  ['abacdc', ''],
  ['abab', 'b'],
  ['bbaba', 'a'],
  ['ababab', 'bbb'],
  ['abcbcabab', 'cb'],
  ['ababc', 'b'],
])('connections from the runs %s name these duplicates: "%s"', (runs, expected) => {
  const duplicates = new Duplicates();
  const named = runs.split('').map((one) => duplicates.note('n' as NodeId, one)?.copy ?? '');
  expect(named.join('')).toBe(expected);
});

test.each([
  [[], ['a']],
  [['b'], []],
])('a witness never contradicts another: if %j is named, it names %j', async (named, expected) => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-clones-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const onSession = (note: (peer: NodeId, run: string) => void): void => void (connect = note);
  let connect: Parameters<typeof onSession>[0] | undefined;
  node.doc.edit(session.id, 'level', [levelPut(7)]);
  node.setFact(clonesTopic, 'h1', { machines: [], duplicates: named });
  node.setFact(clonesTopic, 'h2', { machines: [], duplicates: [] });
  new Witness({
    member: { node, network: { onSession }, addresses: { apiOf: () => null } },
    store: { stateDir: dir, pluginDir: () => dir, identity: { incarnation: 1 } },
    log: silentLog,
    timers: new Timers(new ManualClock()),
  } as unknown as HostContext).start();
  for (const one of 'bababa') connect?.(node.host('h3').node, one);
  expect(node.fact(clonesTopic, node.host('h2').node)?.value).toMatchObject({
    duplicates: expected,
  });
  await eventually(() => existsSync(join(dir, 'contacts.json')), { withinMs: 10_000 });
});

test('a member that is named as a duplicate quarantines itself only once it has seen its key in use', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-clones-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const calls: string[] = [];
  const named = new Witness({
    member: { node, network: { run: 'r', onSession() {} }, addresses: { apiOf: () => null } },
    store: { stateDir: dir, pluginDir: () => dir, identity: { incarnation: 1 } },
    machine: { quarantine: () => calls.push('quarantine') },
    timers: new Timers(new ManualClock()),
  } as unknown as HostContext);
  const own = `host ${node.self.node}`;
  const withIncarnation = (incarnation: number): void => {
    node.factList.set(own, { ...node.factList.get(own)!, run: incarnation });
    node.changed();
  };
  named.start();
  await eventually(() => existsSync(join(dir, 'contacts.json')), { withinMs: 10_000 });
  node.setFact(clonesTopic, 'h2', { machines: [], duplicates: ['r'] });
  withIncarnation(1);
  // The witness stops listening when it quarantines itself, so a change that it still reacts to shows that it has not.
  node.doc.edit(session.id, 'level', [levelPut(6)]);
  node.changed();
  expect(readMachine(dir)?.isEnforced).toBe(false);
  node.doc.edit(session.id, 'level', [levelPut(7)]);
  withIncarnation(2);
  await eventually(() => calls.length === 1, { withinMs: 10_000 });
});

test('a report is seen although no host has changed', async () => {
  const hosts = node.hosts();
  node.hosts = () => hosts;
  expect(await labelsOfH3()).toEqual([]);
  report('m1');
  expect(await labelsOfH3()).toEqual(['clone detected']);
});

test('the checks examine a report once, not once for each host', () => {
  report('m1');
  const [hosts, facts, fact] = [node.hosts(), node.facts.bind(node), node.fact.bind(node)];
  const lists = new Map<string, unknown>([
    [clonesTopic, facts(clonesTopic)],
    [hostTopic, facts(hostTopic)],
  ]);
  let reads = 0;
  Object.assign(node, {
    hosts: () => hosts,
    facts: (topic: never) => lists.get(topic) ?? facts(topic),
    fact: (topic: never, owner: NodeId) => (reads++, fact(topic, owner)),
  });
  for (const check of hooks.checks ?? []) check.find(node, 0);
  expect(reads).toBe(1);
});

test('a held host has no roles, vote or secrets until it is accepted', async () => {
  const record = { name: 'h3', env: 'prod', roles: ['web'], meta: { [heldKey]: 'yes' } };
  const { id, node: key } = node.host('h3');
  const view = () =>
    buildHostViews({
      members: [{ host: id, node: key, record } as unknown as MemberEntry],
      settings: () => node.envView().hosts.get(id) ?? null,
      fact: () => null,
      liveness: () => 'alive',
    })[0];
  expect(view()).toMatchObject({ roles: [], meta: { voter: 'never' } });
  Object.assign(node.host('h3'), view());
  expect(reasonOfH3()).toContain('held');
  await run('host/ack', { host: 'h3' });
  expect([view()?.roles, view()?.meta['voter']]).toEqual([['web'], undefined]);
});

test('`env set host-lifetime` reports the hosts that joined longer ago', async () => {
  const dayMs = 86_400_000;
  const set = (value: string) => run('env/set', { key: 'host-lifetime', value });
  const check = hooks.checks?.find(({ code }) => code === 'host-lifetime');
  const due = (day: number) => check?.find(node, day * dayMs).map(({ subject }) => subject);
  node.host('h2').joinedAtWallMs = 0;
  node.host('h3').joinedAtWallMs = 10 * dayMs;
  await set('90d');
  expect([due(89), due(95), due(100)]).toEqual([[], ['h2'], ['h2', 'h3']]);
  for (const value of ['90', '5m', 'soon']) await expect(set(value)).rejects.toThrow('such as 90d');
  await set('off');
  expect(due(100)).toEqual([]);
});

test.each([
  ['host/reid', {}, '--force'],
  ['host/reid', { keep: true }, 'not quarantined'],
  ['cluster/prepare-image', {}, 'trellis leave'],
])('%s %j is refused on a healthy member', async (name, given, message) => {
  await expect(run(name, given)).rejects.toThrow(message);
});

/** Tests to which boots a vault host releases secrets. */
import { describe, expect, it } from 'vitest';
import { heldKey } from '../../../crdt/held-hosts.ts';
import { levelPut } from '../../../crdt/levels.ts';
import { networkOf } from '../../../plugins/reboots/witness.ts';
import { session } from '../operations/fake-node.ts';
import { BootCluster } from './boot-cluster.ts';
import { encode } from '../../../crdt/codec.ts';
import type { HostId, NodeId } from '../../../crdt/ids.ts';
import { defaultConfig } from '../../../daemon/base/config.ts';
import { type BootsFact, bootsTopic } from '../../../plugins/reboots/status.ts';

const noQuorum = expect.stringContaining('no quorum');
const second = expect.stringContaining('h2 requested its secrets a second time');
const outdated = expect.stringContaining('outdated boot');

describe('a vault host', () => {
  it('needs the votes of a majority of the current voters', async () => {
    const cluster = await BootCluster.create(4, 'volatile');
    cluster.voters = ['h1'];
    const boot = await cluster.boot('h4');
    expect(await cluster.refusal(boot)).toBeNull();
    cluster.voters = ['h1', 'h2', 'h3'];
    expect(await cluster.refusal(boot)).toEqual(noQuorum);
    await cluster.ask(boot, ['h2']);
    expect(await cluster.refusal(boot)).toBeNull();
    expect(cluster.withheld('h4')).toBeNull();
  });

  it("rejects the votes for another boot, and a proof made for another host or without the boot's key", async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    const first = cluster.current.get('h2')!;
    const invalid = 'the proof of its boot is invalid';
    expect(await cluster.refusal(first, 'h1', cluster.proof(first, 'h3'))).toBe(invalid);
    expect(await cluster.refusal(first, 'h1', new Uint8Array([1, 2]))).toBe(invalid);
    expect(await cluster.refusal({ ...first, keys: cluster.current.get('h3')!.keys })).toBe(
      invalid,
    );
    const next = await cluster.boot('h2');
    expect(await cluster.refusal({ ...next, votes: first.votes })).toEqual(noQuorum);
  });

  it('refuses an old boot key that has a quorum of votes, even if it missed the reboot', async () => {
    const cluster = await BootCluster.create(4, 'volatile');
    const old = cluster.current.get('h2')!;
    expect(await cluster.refusal(old, 'h4')).toBeNull();
    await cluster.boot('h2');
    expect(await cluster.refusal(old, 'h4')).toEqual(outdated);
    expect(await cluster.alerts()).toMatchObject([{ id: 'boot-refused:h2', severity: 'alarm' }]);
  });

  it('decides alone if there are no voters', async () => {
    const cluster = await BootCluster.create(2, 'volatile');
    cluster.voters = [];
    const boot = await cluster.boot('h2');
    expect(await cluster.refusal(boot)).toBeNull();
    expect(await cluster.refusal(await cluster.boot('h2', boot.claim))).toEqual(second);
  });

  it('releases nothing while it cannot write its ledger', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    cluster.isDiskFull = true;
    const boot = await cluster.boot('h2');
    expect([boot.votes.size, await cluster.refusal(boot)]).toEqual([
      0,
      expect.stringContaining('disk full'),
    ]);
    cluster.isDiskFull = false;
    await cluster.ask(boot);
    expect(await cluster.refusal(boot)).toBeNull();
  });

  it('gives a held host no votes or secrets until `host ack`', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    cluster.node.host('h2').meta = { [heldKey]: 'true' };
    const boot = await cluster.boot('h2');
    const held = expect.stringContaining('is held');
    expect([boot.votes.size, await cluster.refusal(boot), cluster.withheld('h2')]).toEqual([
      0,
      held,
      held,
    ]);
    expect(await cluster.run('host/ack', { host: 'h2' })).toMatchObject({
      plan: ['accept the held host h2'],
    });
    await cluster.ask(boot);
    expect(await cluster.refusal(boot)).toBeNull();
  });
});

describe('a second key for the same boot', () => {
  it('is refused by every host, including voters that are new, and blocks the first key too', async () => {
    const cluster = await BootCluster.create(5, 'volatile');
    const first = cluster.current.get('h2')!;
    cluster.voters = ['h3', 'h4', 'h5'];
    const boot = await cluster.boot('h2', { ...first.claim, number: 9 });
    expect(boot.votes.size).toBe(0);
    for (const vault of ['h1', 'h4']) expect(await cluster.refusal(boot, vault)).toEqual(second);
    expect(await cluster.refusal(first)).toEqual(second);
  });

  it('is accepted by `host ack` but not by `alert ack`, and the first key then raises a new alarm', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    const first = cluster.current.get('h2')!;
    const boot = await cluster.boot('h2', first.claim);
    await cluster.alerts();
    await cluster.run('alert/ack', { all: true });
    expect(cluster.withheld('h2')).toEqual(second);
    await cluster.run('host/ack', { host: 'h2', dryRun: true });
    expect(cluster.withheld('h2')).toEqual(second);
    await cluster.run('host/ack', { host: 'h2' });
    await cluster.ask(boot);
    expect([await cluster.refusal(boot), await cluster.alerts()]).toEqual([null, []]);
    expect(await cluster.refusal(first)).toEqual(outdated);
    expect(await cluster.notes('h2')).toEqual(['secrets refused']);
  });
});

it('a restored disk needs `host ack`, after which its reboots count again', async () => {
  const cluster = await BootCluster.create(3, 'volatile');
  await cluster.boot('h2', { number: 8 });
  const restored = await cluster.boot('h2', { number: 3 });
  expect(await cluster.refusal(restored)).toEqual(outdated);
  await cluster.run('host/ack', { host: 'h2' });
  expect(await cluster.refusal(await cluster.boot('h2'))).toBeNull();
  expect(await cluster.refusal(await cluster.boot('h2'))).toContain('disabled');
});

describe('a reboot in another network', () => {
  it('is refused, whatever address the host reports, until `host ack`', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    cluster.addresses.set('h2', '10.0.0.99').set('h3', '10.0.1.3');
    expect(await cluster.refusal(await cluster.boot('h2'))).toBeNull();
    const moved = await cluster.boot('h3');
    expect(await cluster.refusal(moved)).toContain('h3 rebooted in another network');
    await cluster.run('host/ack', { host: 'h3' });
    expect(await cluster.refusal(await cluster.boot('h3'))).toBeNull();
  });

  it('is accepted if the host had moved there while it was running', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    cluster.addresses.set('h3', '10.0.1.3');
    await cluster.ask(cluster.current.get('h3')!);
    expect(await cluster.refusal(await cluster.boot('h3'))).toBeNull();
  });

  it('is accepted if the host is also connected from a known network', async () => {
    const cluster = await BootCluster.create(3, 'volatile');
    cluster.addresses.set('h3', '2001:db8::3 10.0.0.3');
    expect(await cluster.refusal(await cluster.boot('h3'))).toBeNull();
  });

  it('means another /24 or /48', () => {
    const addresses = ['192.0.2.17', '::ffff:192.0.2.9', '2001:db8:a:1::5', '2001:db8::1'];
    expect(addresses.map(networkOf)).toEqual([
      '192.0.2.0/24',
      '192.0.2.0/24',
      '2001:db8:a::/48',
      '2001:db8:0::/48',
    ]);
  });
});

describe('an environment with only persistent secrets', () => {
  it('accepts every boot without a quorum, and reports suspicious ones', async () => {
    const cluster = await BootCluster.create(3, 'persistent');
    cluster.addresses.set('h2', '10.9.9.9');
    for (let count = 0; count < 3; count++) await cluster.boot('h2');
    const boot = await cluster.boot('h2', cluster.current.get('h2')!.claim);
    expect([boot.votes.size, await cluster.refusal(boot), cluster.withheld('h2')]).toEqual([
      0,
      null,
      null,
    ]);
    expect(cluster.node.eventList).toContainEqual(expect.objectContaining({ text: second }));
  });

  it('enforces the rules after `env set release once`', async () => {
    const cluster = await BootCluster.create(3, 'persistent');
    await cluster.run('env/set', { key: 'release', value: 'once' });
    const boot = cluster.current.get('h2')!;
    expect(await cluster.refusal(boot)).toEqual(noQuorum);
    await cluster.ask(boot);
    expect(await cluster.refusal(boot)).toBeNull();
    expect(await cluster.refusal(await cluster.boot('h2', boot.claim))).toEqual(second);
    await cluster.run('env/set', { key: 'release', value: 'auto' });
    expect(cluster.withheld('h2')).toBeNull();
  });
});

it('`env set release ask` holds every later boot until it is acknowledged', async () => {
  const cluster = await BootCluster.create(3, 'volatile');
  await expect(cluster.run('env/set', { key: 'release', value: 'never' })).rejects.toThrow(
    'release must be auto, once or ask',
  );
  await cluster.run('env/set', { key: 'release', value: 'ask' });
  expect(await cluster.refusal(cluster.current.get('h2')!)).toBeNull();
  await cluster.run('host/drain', { host: 'h2', untilBoot: true });
  const boot = await cluster.boot('h2');
  expect(await cluster.refusal(boot)).toContain('until an operator approves');
  expect(await cluster.alerts()).toMatchObject([{ id: 'release-pending:h2' }]);
  await cluster.run('alert/ack', { id: 'release-pending:h2' });
  await cluster.ask(boot);
  expect(await cluster.refusal(boot)).toBeNull();
});

it('a voter publishes a fact of limited size for 1,000 hosts, which includes those that it refuses', async () => {
  const cluster = await BootCluster.create(2, 'volatile');
  const { node } = cluster;
  const others = Array.from({ length: 998 }, (_, index) => ({
    ...node.host('h2'),
    id: index.toString(16).padStart(32, 'a') as HostId,
    node: `node${index}` as NodeId,
    name: `other${index}`,
  }));
  await cluster.boot('h2');
  const published = (): unknown => node.fact(bootsTopic, node.host('h1').node)!.value;
  const { entries } = published() as BootsFact;
  const entry = entries[node.host('h2').id]!;
  const ledger = { ...entries, ...Object.fromEntries(others.map(({ id }) => [id, entry])) };
  node.hostList.splice(1, 0, ...others);
  cluster.restart('h1', encode(ledger));
  cluster.addresses.set('h2', '10.0.1.2');
  cluster.voters = ['h1'];
  await cluster.boot('h2');
  expect(encode(published()).length).toBeLessThan(defaultConfig.factBytesMax / 4);
  expect(cluster.withheld('h2')).toContain('another network');
});

it('a single host is never denied its secrets', async () => {
  const cluster = await BootCluster.create(1);
  cluster.node.host('h1').roles = ['web'];
  await cluster.addSecret('volatile');
  for (let count = 0; count < 3; count++) await cluster.boot('h1');
  await cluster.boot('h1', cluster.current.get('h1')!.claim);
  expect([cluster.withheld('h1'), await cluster.notes('h1')]).toEqual([null, ['rebooted']]);
});

it('nothing is recorded below feature level 7, and the boot that follows is not a reboot', async () => {
  const cluster = await BootCluster.create(3);
  const setLevel = (level: number): unknown =>
    cluster.node.doc.edit(session.id, 'level', [levelPut(level)]);
  setLevel(6);
  await cluster.boot('h2');
  expect(cluster.node.facts(bootsTopic)).toEqual([]);
  setLevel(7);
  await cluster.addSecret('volatile');
  const boot = cluster.current.get('h2')!;
  await cluster.ask(boot, ['h1', 'h3']);
  expect([await cluster.refusal(boot), await cluster.notes('h2')]).toEqual([null, []]);
});

it("a member's record of a reboot does not lift `release ask`", async () => {
  const cluster = await BootCluster.create(4, 'volatile');
  const { voters } = cluster;
  await cluster.ask(cluster.current.get('h2')!, ['h4']);
  cluster.voters = ['h4'];
  const boot = await cluster.boot('h2');
  cluster.voters = voters;
  await cluster.run('env/set', { key: 'release', value: 'ask' });
  await cluster.ask(boot);
  expect(await cluster.refusal(boot)).toContain('until an operator approves');
});

it('a login trusts only the current boot with a quorum, also after a power failure', async () => {
  const cluster = await BootCluster.create(4, 'volatile');
  const old = cluster.current.get('h2')!;
  expect(cluster.isProven(old, 'h4')).toBe(true);
  expect(cluster.isProven({ ...old, votes: new Map() }, 'h4')).toBe(false);
  expect(cluster.isProven(old, 'h4', cluster.proof(old, 'h1'))).toBe(false);
  await cluster.run('env/set', { key: 'release', value: 'ask' });
  for (const name of cluster.current.keys()) await cluster.boot(name);
  const boot = cluster.current.get('h2')!;
  expect(cluster.isProven(boot, 'h4')).toBe(false);
  await cluster.alerts();
  await cluster.run('alert/ack', { all: true });
  await cluster.ask(boot);
  expect([boot, old].map((one) => cluster.isProven(one, 'h4'))).toEqual([true, false]);
});

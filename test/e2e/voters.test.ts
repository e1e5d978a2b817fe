/**
 * Tests voter configuration on hosts without container engines: every option for a two-host cluster, growing to three
 * hosts while a lease is in use, and replacing all voters one at a time.
 */
import { afterEach, describe, expect, it } from 'vitest';
import type { DoctorAnswer } from '../../daemon/answers/doctor.ts';
import type { EnvDetails } from '../../daemon/answers/env.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';

let cluster: TestCluster;

afterEach(async () => {
  await cluster?.destroy();
});

async function start(hosts: number): Promise<void> {
  const roles = Array.from({ length: hosts }, () => ['data']);
  cluster = await TestCluster.create({ hosts, engines: false, roles });
  for (let index = 1; index < hosts; index++) await cluster.login(index);
}

const nameOf = (index: number): string => cluster.bed.host(index).name;

/**
 * Runs a command under the lease `lock/job` on the host. Returns the epoch, or null if the lease was not acquired in
 * time.
 */
async function epochOn(index: number, waitSeconds = 30): Promise<number | null> {
  const command = ['sh', '-c', 'echo $TRELLIS_EPOCH'];
  const result = await cluster.trellis(index, [
    'lock',
    'job',
    '--wait',
    `${waitSeconds}s`,
    '--',
    ...command,
  ]);
  if (result.code === 5) return null;
  expect(result.code, result.stderr).toBe(0);
  return Number(result.stdout.trim());
}

async function votersAre(names: readonly string[], from = 0): Promise<void> {
  await eventually(
    async () => {
      const env = await cluster.json<EnvDetails>(from, ['env', 'show']);
      expect(env.voters.toSorted()).toEqual(names.toSorted());
      return true;
    },
    { withinMs: 120_000, everyMs: 250, what: `voters are ${names.join(', ')}` },
  );
}

async function setVoters(choice: string, from = 0): Promise<void> {
  await cluster.json(from, ['env', 'set', 'voters', choice, '--yes']);
}

describe('two hosts', { timeout: 300_000 }, () => {
  it('with the first as the only voter keep working on that host when the other is unreachable', async () => {
    await start(2);
    await votersAre([nameOf(0)]);
    // `doctor` fails because there is no container engine, but it still explains the drawback of each voter option.
    const { checks } = (await cluster.trellis(0, ['doctor', '--json'])).data as DoctorAnswer;
    const { detail, todo } = checks.find(({ name }) => name === 'voters') ?? {};
    expect(`${detail} ${todo}`).toMatch(/only voter.*pair.*witness/s);
    const first = await epochOn(1);
    expect(first).toBeGreaterThan(0);
    await cluster.bed.switch.cut(1);
    expect(await epochOn(1, 2)).toBeNull();
    expect(await epochOn(0)).toBeGreaterThan(first ?? 0);
  });

  it('that vote as a pair keep their leases during a partition, and neither side acquires new ones', async () => {
    await start(2);
    await setVoters('pair');
    await votersAre([nameOf(0), nameOf(1)]);
    const first = await epochOn(0);
    const file = '/run/held';
    const held = await cluster.bed
      .host(0)
      .spawn(['trellis', 'lock', 'held', '--', 'sh', '-c', `echo up > ${file}; sleep 600`], {
        label: 'held',
      });
    await eventually(
      async () => (await cluster.bed.host(0).exec(['cat', file])).stdout === 'up\n',
      { withinMs: 30_000 },
    );
    await cluster.bed.switch.cut(1);
    expect(await epochOn(0, 3)).toBeNull();
    expect(await epochOn(1, 3)).toBeNull();
    // The lease is still held after longer than any holder may act without a renewal.
    const { leases } = await cluster.leaseStatus(0);
    expect(leases.find(({ name }) => name === 'lock/held')?.state).toBe('active');
    await cluster.bed.switch.heal(1);
    await eventually(async () => (await epochOn(1, 5)) !== null, { withinMs: 60_000 });
    expect(await epochOn(1)).toBeGreaterThan(first ?? 0);
    await held.signal('TERM');
    await held.exited;
  });

  it('grow to three while a lease is in constant use, and epochs only increase', async () => {
    await start(2);
    await setVoters('pair');
    await votersAre([nameOf(0), nameOf(1)]);
    const epochs: number[] = [];
    const joining = (async () => {
      await cluster.bed.grow({ engine: false });
      await cluster.join(2);
      await setVoters('auto');
    })();
    let isJoined = false;
    joining.then(
      () => (isJoined = true),
      () => (isJoined = true),
    );
    while (!isJoined) epochs.push((await epochOn(epochs.length % 2)) ?? -1);
    await joining;
    await votersAre([0, 1, 2].map(nameOf));
    epochs.push((await epochOn(0)) ?? -1);
    expect(epochs).toEqual(epochs.toSorted((a, b) => a - b));
    expect(new Set(epochs).size).toBe(epochs.length);
    expect(epochs[0]).toBeGreaterThan(0);
    // Three voters tolerate the loss of one.
    await cluster.bed.host(0).powerCut();
    expect(await epochOn(1)).toBeGreaterThan(epochs.at(-1) ?? 0);
  });
});

describe('three hosts', { timeout: 300_000 }, () => {
  it('lose no lease when a host aborts leaving the cluster, or when a dead host is removed', async () => {
    await start(3);
    await cluster.waitVoters(3);
    // Pause the other guards, so that no host can take over this host's vote.
    for (const index of [0, 1]) await cluster.signalGuard(index, 'STOP');
    const leave = await cluster.bed
      .host(2)
      .spawn(['trellis', 'leave', '--yes'], { label: 'leave' });
    await eventually(() => leave.log().includes("handing this host's vote over"), {
      withinMs: 60_000,
      what: 'the vote handover starts',
    });
    await leave.signal('INT');
    expect(await leave.exited, leave.log()).not.toBe(0);
    for (const index of [0, 1]) await cluster.signalGuard(index, 'CONT');
    await cluster.waitReady(3);
    await cluster.waitVoters(3);
    const held = await cluster.bed
      .host(0)
      .spawn(['trellis', 'lock', 'held', '--', 'sh', '-c', 'echo $TRELLIS_EPOCH; sleep 600'], {
        label: 'held',
      });
    const epoch = async (): Promise<number> => {
      const { leases } = await cluster.leaseStatus(0);
      const lease = leases.find(({ name, state }) => name === 'lock/held' && state === 'active');
      return lease?.epoch ?? 0;
    };
    const before = await eventually(async () => (await epoch()) || null, { withinMs: 30_000 });
    await cluster.bed.host(2).powerCut();
    const isDead = async (): Promise<boolean> =>
      (await cluster.hosts(0)).some(({ state }) => state === 'dead');
    await eventually(isDead, { withinMs: 60_000 });
    await cluster.json(0, ['host', 'remove', nameOf(2), '--yes']);
    for (const host of cluster.bed.hosts.slice(0, 2))
      await eventually(
        async () => (await cluster.leaseStatus(host.index)).chosen?.config.voters.length === 1,
        { withinMs: 120_000, everyMs: 250 },
      );
    expect(await epoch()).toBe(before);
    expect(await epochOn(1)).toBeGreaterThan(0);
    await held.signal('TERM');
    await held.exited;
  });
});

describe('the last remaining host of three', { timeout: 300_000 }, () => {
  it('keeps working after the only voter is lost permanently and removed', async () => {
    await start(3);
    await cluster.waitVoters(3);
    await cluster.json(0, ['host', 'remove', nameOf(1), '--force', '--yes']);
    const voter = await eventually(
      async () => {
        const { voters } = await cluster.json<EnvDetails>(0, ['env', 'show']);
        return voters.length === 1 ? [0, 2].find((index) => nameOf(index) === voters[0]) : null;
      },
      { withinMs: 120_000, everyMs: 250, what: 'only one voter remains' },
    );
    const last = voter === 0 ? 2 : 0;
    const before = (await epochOn(last)) ?? 0;
    expect(before).toBeGreaterThan(0);
    await cluster.bed.host(voter ?? 0).powerCut();
    const isDead = async (): Promise<boolean> =>
      (await cluster.hosts(last)).some(({ state }) => state === 'dead');
    await eventually(isDead, { withinMs: 60_000 });
    expect(await epochOn(last, 3)).toBeNull();

    const remove = ['host', 'remove', nameOf(voter ?? 0), '--yes'];
    const refused = await cluster.trellis(last, remove);
    expect([refused.code, refused.stderr]).toEqual([3, expect.stringContaining('force-voters')]);
    await cluster.json(last, [...remove, '--lose-majority']);
    const { remedy = '' } = await cluster.json<EnvDetails>(last, ['env', 'show']);
    expect(remedy).toBe(`trellis env force-voters --voters ${nameOf(last)}`);
    const words = remedy.split(' ').slice(1);
    await cluster.json(last, [...words, '--yes', '--confirm', 'prod']);
    await votersAre([nameOf(last)], last);
    expect(await epochOn(last)).toBeGreaterThan(before);
  });
});

describe('six hosts', { timeout: 300_000 }, () => {
  it('replace all their voters one at a time, and the epoch never decreases', async () => {
    await start(6);
    await setVoters([0, 1, 2].map(nameOf).join(','));
    await votersAre([0, 1, 2].map(nameOf));
    let last = (await epochOn(5)) ?? 0;
    expect(last).toBeGreaterThan(0);
    for (const voters of [
      [1, 2, 3],
      [2, 3, 4],
      [3, 4, 5],
    ]) {
      await setVoters(voters.map(nameOf).join(','));
      await votersAre(voters.map(nameOf));
      const epoch = (await epochOn(voters[0] ?? 0)) ?? 0;
      expect(epoch).toBeGreaterThan(last);
      last = epoch;
    }
    // None of the first three hosts is needed any more.
    for (const index of [0, 1, 2]) await cluster.bed.host(index).powerCut();
    expect(await epochOn(4)).toBeGreaterThan(last);
  });
});

describe('a permanently lost quorum', { timeout: 300_000 }, () => {
  it('can be replaced by force with two confirmations, and old voters that return step down', async () => {
    await start(3);
    await votersAre([0, 1, 2].map(nameOf));
    const before = (await epochOn(0)) ?? 0;
    for (const index of [1, 2]) await cluster.bed.host(index).powerCut();
    expect(await epochOn(0, 3)).toBeNull();
    const force = [
      'env',
      'force-voters',
      '--voters',
      nameOf(0),
      '--dead',
      `${nameOf(1)},${nameOf(2)}`,
    ];
    expect((await cluster.trellis(0, force)).code).toBe(3);
    await cluster.json(0, [...force, '--yes', '--confirm', 'prod']);
    await votersAre([nameOf(0)]);
    const after = (await epochOn(0)) ?? 0;
    expect(after).toBeGreaterThan(before);
    // A previous voter comes back and learns that it is no longer a voter.
    await cluster.bed.host(1).boot();
    await cluster.startDaemon(1);
    await eventually(
      async () => {
        const { chosen } = await cluster.leaseStatus(1);
        return chosen?.config.generation === 1;
      },
      { withinMs: 60_000, everyMs: 250 },
    );
    expect(await epochOn(0)).toBeGreaterThan(after);
  });
});

import { beforeEach, describe, expect, test } from 'vitest';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { doctorOperations } from '../../../daemon/operations/doctor/doctor.ts';
import type { CheckRow, DoctorAnswer } from '../../../daemon/answers/doctor.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import type { EnvDetails, EnvRow } from '../../../daemon/answers/env.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { createChosenConfig, FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';

const probed: string[] = [];
let missing: readonly string[] = [];
const tools = {
  tryProgram: (program) => Promise.resolve(missing.includes(program) ? 'not found' : null),
  installCommand: (programs) => `apt-get install ${programs.join(' ')}`,
  keysFiles: () => [],
  auditFault: () => Promise.resolve(null),
  faults: () => [],
  stateDiskFreeBytes: () => 2 ** 40,
  dataDisks: () => Promise.resolve([]),
  probe: (address, port) => {
    probed.push(`${address}:${port}`);
    return Promise.resolve(port === 7442 ? 'refused' : null);
  },
} as Partial<HostTools> as HostTools;

const all = [
  ...envOperations,
  ...hostOperations(tools),
  ...applyOperations,
  ...doctorOperations(tools),
];

let node: FakeNode;
let leases: FakeLeases;

beforeEach(() => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const name of ['h1', 'h2']) node.host(name).roles = ['database'];
  leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  missing = [];
  probed.length = 0;
});

function run<T>(name: string, given: object = {}, options: RunOptions = {}): Promise<T> {
  return runOperation(all, name, given, { node, leases, ...options }) as Promise<T>;
}

const ids = (...names: string[]) => names.map((name) => node.host(name).id);
const set = (key: string, value: string | string[]) => run<EditAnswer>('env/set', { key, value });

describe('env set voters', () => {
  test.each([
    ['h1,h2,h3', ['h1', 'h2', 'h3']],
    ['h2 h1 h2', ['h1', 'h2']],
    ['witness h3', ['h1', 'h2', 'h3']],
    ['pair h1 h3', ['h1', 'h3']],
    ['h2', ['h2']],
  ])('accepts %s', async (value, voters) => {
    await set('voters', value);
    expect(node.envView().voters).toEqual(ids(...voters).toSorted());
    expect((await run<EnvDetails>('env/show')).votersWanted).toEqual(voters);
  });

  test('returns to automatic selection with auto', async () => {
    await set('voters', ['h1,h2']);
    expect((await set('voters', 'auto')).changed).toBe(1);
    expect(node.envView().voters).toBe(null);
    expect((await run<EnvDetails>('env/show')).votersWanted).toBe('auto');
    const given = { key: 'voters', value: 'auto', wait: true };
    const { warnings } = await run<EditAnswer>('env/set', given);
    expect(warnings?.join()).toContain('not waiting');
  });

  test('warns about the risks of the chosen voters', async () => {
    expect((await set('voters', 'h1,h2')).warnings?.join()).toContain(
      'there is no automatic failover',
    );
    expect((await set('voters', 'h1')).warnings?.join()).toContain('if h1 fails');
    node.host('h3').liveness = 'dead';
    expect((await set('voters', 'h1,h2,h3')).warnings?.join()).toContain('h3 is dead');
    node.host('h3').liveness = 'alive';
    node.host('h3').roles = ['web'];
    expect((await set('voters', 'witness h3')).warnings?.join()).toContain('h3 has roles (web)');
  });

  test.each([
    ['pair', 'a pair needs exactly two hosts'],
    ['auto h1', 'auto takes no hosts'],
    ['witness', 'no witness is named'],
    ['witness h1 h2', 'two witnesses are named'],
    [',', 'no host is named'],
  ])('rejects %s because %s', async (value) => {
    await expect(set('voters', value)).rejects.toMatchObject({ code: 'INVALID' });
    expect(node.envView().voters).toBe(null);
  });

  test('rejects unknown hosts and hosts that have left', async () => {
    await expect(set('voters', 'h1,h9')).rejects.toMatchObject({ code: 'NOT_FOUND' });
    node.host('h3').liveness = 'left';
    await expect(set('voters', 'h1,h3')).rejects.toMatchObject({ code: 'INVALID' });
    expect((await set('voters', 'pair')).hash).not.toBe(null);
  });

  test('rejects more than seven voters', async () => {
    node = new FakeNode(['a', 'b', 'c', 'd', 'e', 'f', 'g', 'i']);
    leases = new FakeLeases(node, ['a']);
    await expect(set('voters', 'a,b,c,d,e,f,g,i')).rejects.toMatchObject({ code: 'INVALID' });
    expect((await set('voters', 'a,b,c,d')).warnings?.join()).toContain('no more failures than 3');
  });

  test('--wait returns when the requested voters are active', async () => {
    leases.chosen = createChosenConfig(ids('h1'));
    const reported: string[] = [];
    const onProgress = (text: string) => {
      reported.push(text);
      leases.chosen = createChosenConfig(ids('h1', 'h2', 'h3'), 4);
    };
    const given = { key: 'voters', value: 'h1,h2,h3', wait: true, timeoutMs: 5_000 };
    await run('env/set', given, { onProgress });
    expect(reported).toEqual(['current voters: h1', 'current voters: h1, h2, h3']);
    const late = { ...given, value: 'h1,h2', timeoutMs: 50 };
    await expect(run('env/set', late)).rejects.toMatchObject({ code: 'TIMED_OUT' });
  });
});

describe('env set with other keys', () => {
  test('freezes and unfreezes the environment', async () => {
    await set('frozen', 'on');
    expect(node.envView().isFrozen).toBe(true);
    expect((await run<EnvRow[]>('env/ls'))[0]).toMatchObject({ name: 'prod', frozen: true });
    await set('frozen', 'off');
    expect(node.envView().isFrozen).toBe(false);
  });

  test('turns automatic planning off and on', async () => {
    await set('auto-apply', 'off');
    expect(node.envView().autoApply).toBe('off');
    await set('auto-apply', 'safe');
    expect(node.envView().autoApply).toBe('safe');
  });

  test.each([
    ['frozen', 'maybe'],
    ['frozen', 'on off'],
    ['auto-apply', 'on'],
  ])('rejects %s %s', async (key, value) => {
    await expect(set(key, value)).rejects.toMatchObject({ code: 'INVALID' });
  });

  test('rejects an unknown key and a missing value', async () => {
    await expect(set('colour', 'red')).rejects.toThrow();
    await expect(run('env/set', { key: 'frozen' })).rejects.toThrow();
  });

  test('has an equivalent in host set, which freezes and unfreezes one host', async () => {
    await run('host/set', { host: 'h2', frozen: 'on' });
    expect(node.envView().hosts.get(node.host('h2').id)?.isFrozen).toBe(true);
    expect(await run('host/show', { host: 'h2' })).toMatchObject({ frozen: true });
    await run('host/set', { host: 'h2', frozen: 'off' });
    expect(node.envView().hosts.get(node.host('h2').id)?.isFrozen ?? false).toBe(false);
    await expect(run('host/set', { host: 'h2' })).rejects.toMatchObject({ code: 'USAGE' });
  });
});

describe('env show', () => {
  test('shows the voters, their reachability, the failures they tolerate, and the voter chain', async () => {
    leases.chosen = createChosenConfig(ids('h1', 'h2', 'h3'), 9, 1);
    leases.setFact('h2', { held: [{ name: 'planner/prod', epoch: 12, state: 'active' }] });
    const shown = await run<EnvDetails>('env/show');
    expect(shown).toMatchObject({
      name: 'prod',
      hosts: 3,
      live: 3,
      voters: ['h1', 'h2', 'h3'],
      planner: { host: 'h2', epoch: 12 },
      quorum: { n: 9, generation: 1, needed: 2, survives: 1, hasQuorum: true, note: '' },
      choices: [],
    });
    leases.unreachableVoters.add(node.host('h3').id);
    const { quorum } = await run<EnvDetails>('env/show');
    expect(quorum).toMatchObject({ survives: 0, hasQuorum: true });
    expect(quorum.ifOneMoreGoes).toContain('if any of h1, h2 fails');
    leases.unreachableVoters.add(node.host('h2').id);
    expect((await run<EnvDetails>('env/show')).quorum).toMatchObject({
      survives: -1,
      hasQuorum: false,
    });
  });

  test('falls back to the facts of other hosts when the guard is unreachable, and adds a note', async () => {
    leases.isConnected = false;
    node.host('h3').liveness = 'dead';
    const { quorum } = await run<EnvDetails>('env/show');
    expect(quorum.note).not.toBe('');
    expect(quorum.voters.map(({ host, isReachable }) => [host, isReachable])).toEqual([
      ['h1', true],
      ['h2', true],
      ['h3', false],
    ]);
    expect(quorum).toMatchObject({ hasQuorum: true, survives: 0 });
  });

  test('rejects another environment', async () => {
    await expect(run('env/show', { name: 'uat' })).rejects.toMatchObject({ code: 'INVALID' });
  });

  test('lists the voter options and their risks for a two-host environment', async () => {
    node.host('h3').liveness = 'left';
    leases.chosen = createChosenConfig(ids('h1'));
    const { choices, quorum } = await run<EnvDetails>('env/show');
    expect(choices.length).toBe(3);
    expect(choices.join('\n')).toMatch(/keep h1[^]*pair[^]*witness/);
    expect(quorum).toMatchObject({ mode: 'single', survives: 0 });
  });
});

describe('env force-voters', () => {
  const force = (given: object, options: RunOptions = {}) =>
    run('env/force-voters', given, options);

  beforeEach(() => {
    for (const name of ['h2', 'h3']) {
      node.host(name).liveness = 'dead';
      leases.unreachableVoters.add(node.host(name).id);
    }
  });

  test('explains the risk, and requires the environment name as confirmation', async () => {
    const given = { voters: ['h1'], dead: ['h2,h3'] };
    const { plan } = (await force({ ...given, dryRun: true })) as { plan: string[] };
    expect(plan.join(' ')).toContain('two hosts could run it at the same time');
    await expect(force(given)).rejects.toMatchObject({ code: 'CONFIRMATION_NEEDED' });
    await expect(force({ ...given, confirm: 'uat' })).rejects.toMatchObject({
      code: 'CONFIRMATION_NEEDED',
    });
    expect(leases.commands).toEqual([]);
    await force({ ...given, confirm: 'prod' });
    expect(leases.commands).toEqual([
      { kind: 'force-voters', voters: ids('h1'), assertDead: ids('h2', 'h3') },
    ]);
  });

  test('counts voters that lost their state as unreachable, so that none has to be declared dead', async () => {
    for (const name of ['h2', 'h3']) {
      node.host(name).liveness = 'alive';
      leases.unreachableVoters.delete(node.host(name).id);
    }
    const given = { voters: ['h1,h2,h3'], confirm: 'prod' };
    await expect(force(given)).rejects.toThrow(/still has a quorum/);
    for (const name of ['h2', 'h3']) leases.setFact(name, { hasForgotten: true });
    await force(given);
    expect(leases.commands).toEqual([
      { kind: 'force-voters', voters: ids('h1', 'h2', 'h3'), assertDead: [] },
    ]);
  });

  test('requires every current voter to be listed exactly once, and is rejected while there is a quorum', async () => {
    const confirm = 'prod';
    await expect(force({ voters: ['h1'], dead: ['h2'], confirm })).rejects.toMatchObject({
      code: 'VOTERS_REFUSED',
      message: expect.stringContaining('declared dead; missing: h3') as string,
    });
    await expect(
      force({ voters: ['h1', 'h2'], dead: ['h2', 'h3'], confirm }),
    ).rejects.toMatchObject({
      code: 'VOTERS_REFUSED',
    });
    leases.unreachableVoters.clear();
    await expect(force({ voters: ['h1', 'h2'], dead: ['h3'], confirm })).rejects.toMatchObject({
      code: 'VOTERS_REFUSED',
    });
    await expect(force({ voters: ['h1'], dead: ['h9'], confirm })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
    await expect(force({ voters: [], dead: ['h2'], confirm })).rejects.toThrow();
  });

  test('is forwarded to a surviving voter', async () => {
    node.host('h2').liveness = 'alive';
    const calls: unknown[] = [];
    const remote: RunOptions['remote'] = (host, call) => {
      calls.push([host, call]);
      return Promise.resolve({});
    };
    const given = { voters: ['h2'], dead: ['h1', 'h3'], confirm: 'prod' };
    await force(given, { remote });
    expect(calls).toEqual([
      [node.host('h2').id, { group: 'env', command: 'force-voters', params: given }],
    ]);
  });
});

describe('the only voter', () => {
  const remedy = 'trellis env force-voters --voters h1';

  /** One of three hosts was removed. Of the remaining two, the remote host h3 is the only voter, and it is dead. */
  beforeEach(() => {
    leases.chosen = createChosenConfig(ids('h3'));
    for (const name of node.hostList.map((host) => host.name))
      leases.setFact(name, { chosen: leases.chosen });
    leases.unreachableVoters.add(node.host('h3').id);
    node.host('h3').liveness = 'dead';
    node.hostList.splice(1, 1);
  });

  /** Removes the voter from the cluster, as a forced `host remove` would, and returns its ID. */
  const removeVoter = (): string => {
    const { id, name } = node.host('h3');
    node.hostList.splice(1, 1);
    node.formerList.push({ id, name });
    return id;
  };

  test('that is dead can be removed only after the voters are replaced, or with --lose-majority', async () => {
    const removal = run('host/remove', { host: 'h3', dryRun: true });
    await expect(removal).rejects.toMatchObject({ code: 'CONFLICT' });
    await expect(removal).rejects.toThrow(`\`${remedy} --dead h3\``);
    const wanted = { host: 'h3', dryRun: true, loseMajority: true };
    const { plan } = await run<EditAnswer>('host/remove', wanted);
    expect(plan?.[1]).toBe(
      `quorum will be lost: no exclusive service can start until you run \`${remedy}\``,
    );
    leases.chosen = createChosenConfig(ids('h1'), 3, 1);
    const { plan: after } = await run<EditAnswer>('host/remove', { host: 'h3', dryRun: true });
    expect(after?.[0]).toContain('remove host h3');
  });

  test('that is alive must hand over its vote before it is removed', async () => {
    node.host('h3').liveness = 'alive';
    leases.unreachableVoters.clear();
    const removal = run('host/remove', { host: 'h3', force: true });
    await expect(removal).rejects.toThrow('`trellis leave`');
  });

  test('that is dead blocks a change of voters, with a warning', async () => {
    const { warnings } = await set('voters', 'h1');
    expect(warnings?.[0]).toContain('the voters cannot change yet');
    expect(warnings?.[0]).toContain(`${remedy} --dead h3`);
    const waiting = run('env/set', { key: 'voters', value: 'h1', wait: true });
    await expect(waiting).rejects.toMatchObject({ code: 'VOTERS_REFUSED' });
  });

  test.each([
    ['no host', () => []],
    ['its name', () => ['h3']],
    ['its ID', (id: string) => [id]],
    ['a prefix of its ID', (id: string) => [id.slice(0, 12)]],
  ])('that was removed counts as dead when --dead is given %s', async (_, deadOf) => {
    const id = removeVoter();
    const { remedy: announced, voters } = await run<EnvDetails>('env/show');
    expect([announced, voters]).toEqual([remedy, ['h3']]);
    const given = { voters: ['h1'], dead: deadOf(id) };
    const { plan } = await run<{ plan: string[] }>('env/force-voters', { ...given, dryRun: true });
    expect(plan.join()).toContain('first make sure that you have powered off h3');
    expect(leases.commands).toEqual([]);
    await run('env/force-voters', { ...given, confirm: 'prod' });
    expect(leases.commands).toEqual([
      { kind: 'force-voters', voters: ids('h1'), assertDead: [id] },
    ]);
  });

  test('that was removed counts as lost, even if it was reachable a moment ago', async () => {
    const id = removeVoter();
    leases.unreachableVoters.clear();
    const { remedy: announced } = await run<EnvDetails>('env/show');
    expect(announced).toBe(remedy);
    await run('env/force-voters', { voters: ['h1'], confirm: 'prod' });
    expect(leases.commands).toEqual([
      { kind: 'force-voters', voters: ids('h1'), assertDead: [id] },
    ]);
  });

  test('that was removed cannot be a survivor, and is distinct from a new host with the same name', async () => {
    const id = removeVoter();
    const force = (voters: string) =>
      run('env/force-voters', { voters: [voters], confirm: 'prod' });
    await expect(force('h3')).rejects.toThrow('h3 was removed');
    node.host('h1').name = 'h3';
    expect((await run<EnvDetails>('env/show')).voters).toEqual(['h3 (removed)']);
    await force('h3');
    expect(leases.commands).toEqual([
      { kind: 'force-voters', voters: ids('h3'), assertDead: [id] },
    ]);
  });
});

test('removing one of three hosts warns that only one of the remaining two will vote', async () => {
  node.host('h2').liveness = 'dead';
  const { plan } = await run<EditAnswer>('host/remove', { host: 'h2', dryRun: true });
  expect(plan?.[1]).toContain('two hosts will remain, and only one of them votes');
});

describe('doctor', () => {
  const check = async (name: string): Promise<CheckRow | undefined> =>
    (await run<DoctorAnswer>('cluster/doctor')).checks.find((row) => row.name === name);

  const needLeases = () =>
    run('desired/apply', {
      text: 'apiVersion: trellis/v1\nroles: { database: { minHosts: 1 } }\nservices:\n  db: { role: database, image: x, exclusive: true }\n',
    });

  test('tests the cgroup gate, and treats a problem as a failure only if there are exclusive services', async () => {
    expect(await check('gate')).toMatchObject({ result: 'ok' });
    leases.gateFault = 'a frozen process ran on';
    expect(await check('gate')).toMatchObject({
      result: 'warn',
      detail: 'a frozen process ran on',
    });
    await needLeases();
    expect(await check('gate')).toMatchObject({ result: 'fail' });
    expect((await check('gate'))?.todo).toContain('cannot run on this host');
  });

  test('does not expect an engine on a witness', async () => {
    expect(await check('engine')).toBeDefined();
    Object.assign(node.host('h1'), { roles: [], meta: { witness: 'true' } });
    expect(await check('engine')).toBeUndefined();
  });

  test("uses the engine's current state instead of the state in the inventory", async () => {
    node.setFact('inventory', 'h1', {
      v: 1,
      cpu: { count: 4 },
      memory: { totalBytes: 2 ** 33 },
      stateDisk: null,
      kernel: { release: '6.1.0', cgroup: 'v2' },
      engine: { state: 'hung', endpoint: 'unix:///x', version: null },
    });
    const found = async (state: 'ok' | 'absent', params = {}) => {
      const runtime = {
        engine: () => Promise.resolve({ state, endpoint: 'unix:///x', version: '24.0.1' }),
      };
      const { checks } = await run<DoctorAnswer>('cluster/doctor', params, { runtime });
      return checks.find(({ name }) => name === 'minimums');
    };
    expect(await found('ok')).toMatchObject({ result: 'ok' });
    expect((await found('absent'))?.detail).toContain('engine: have none');
    expect(await found('ok', { profile: 'minimal' })).toMatchObject({ result: 'ok' });
    expect(await found('ok', { profile: 'production' })).toMatchObject({
      result: 'fail',
      detail: expect.stringContaining('need at least 15360 MiB'),
    });
  });

  test('reports an engine that responds but is misconfigured', async () => {
    const faults = [{ text: 'it drops packets', todo: 'set it up otherwise' }];
    const runtime = {
      engine: () => Promise.resolve({ state: 'ok' as const, endpoint: 'unix:///x', faults }),
    };
    const { checks } = await run<DoctorAnswer>('cluster/doctor', {}, { runtime });
    expect(checks.find(({ name }) => name === 'engine')).toEqual({
      name: 'engine',
      result: 'fail',
      detail: 'version ? at unix:///x: it drops packets',
      todo: 'set it up otherwise',
    });
  });

  test('checks the engine with `docker version` if the daemon is not connected to one yet', async () => {
    expect(await check('engine')).toEqual({
      name: 'engine',
      result: 'ok',
      detail: '`docker version` works',
      todo: '',
    });
  });

  test('reports a guard that is unreachable, outdated or unresponsive', async () => {
    expect(await check('guard')).toMatchObject({ result: 'ok' });
    leases.silentMs = 4_200;
    expect((await check('guard'))?.detail).toContain('not voting for another 5 s');
    leases.silentMs = 0;
    leases.version = '0.0.9';
    expect(await check('guard')).toMatchObject({ result: 'warn' });
    leases.isConnected = false;
    expect(await check('guard')).toMatchObject({ result: 'warn' });
    await needLeases();
    expect(await check('guard')).toMatchObject({ result: 'fail' });
    expect((await check('gate'))?.detail).toContain('not tested');
  });

  test('reports that this host was removed, as status and host show do', async () => {
    node.excluded = { how: 'removed', reason: 'removed by ada while dead' };
    node.hostList.splice(0, 1);
    const words = 'no longer a member of cluster shop: removed by ada while dead';
    const { ok, checks } = await run<DoctorAnswer>('cluster/doctor');
    expect([ok, checks.find(({ name }) => name === 'cluster')]).toMatchObject([
      false,
      { result: 'fail', detail: expect.stringContaining(words) },
    ]);
    expect(checks.map(({ name }) => name)).not.toContain('voters');
    const status = statusOf(node, 1_000, leases);
    expect(status.ok).toBe(false);
    expect(status.differences[0]).toContain(words);
    for (const name of ['host/show', 'env/show'])
      await expect(run(name)).rejects.toMatchObject({ code: 'HOST_REMOVED' });
  });

  test('probes the guard port of every member', async () => {
    leases.setFact('h2', { leasePort: 7442 });
    leases.setFact('h3', { leasePort: 0 });
    expect((await check('ports'))?.detail).toContain('h2 10.0.0.2:7442 (refused)');
    expect(probed.toSorted()).toEqual([
      '10.0.0.2:7440',
      '10.0.0.2:7442',
      '10.0.0.2:8443',
      '10.0.0.3:7440',
      '10.0.0.3:8443',
    ]);
  });

  test('explains the voter options to a two-host environment that has not chosen one', async () => {
    expect(await check('voters')).toMatchObject({ result: 'ok' });
    node.host('h3').liveness = 'left';
    leases.chosen = createChosenConfig(ids('h1'));
    const row = await check('voters');
    expect(row?.result).toBe('warn');
    expect(row?.todo).toContain('a lease holder keeps running');
    await set('voters', 'pair');
    leases.chosen = createChosenConfig(ids('h1', 'h2'));
    expect((await check('voters'))?.todo).not.toContain('a lease holder keeps running');
    leases.chosen = createChosenConfig(ids('h1', 'h2', 'h3'));
    for (const id of ids('h2', 'h3')) leases.unreachableVoters.add(id);
    expect(await check('voters')).toMatchObject({ result: 'fail' });
  });

  test('checks cgroups and nft, which the traffic gate needs', async () => {
    expect(await check('cgroups')).toMatchObject({ result: 'warn' });
    node.setFact('inventory', 'h1', { v: 1, kernel: { release: '6', cgroup: 'v2' } });
    expect(await check('cgroups')).toMatchObject({ result: 'ok', detail: 'v2' });
    missing = ['nft'];
    expect(await check('traffic gate')).toMatchObject({ result: 'warn' });
    expect((await check('traffic gate'))?.todo).toContain('apt-get install nft');
  });

  test('lists missing packages that services need, with the install command', async () => {
    expect(await check('programs')).toMatchObject({ result: 'ok' });
    missing = ['conntrack', 'rsync'];
    expect(await check('programs')).toEqual({
      name: 'programs',
      result: 'warn',
      detail:
        'conntrack is missing: clients hang after a service moves to another host; rsync is missing: storage cannot be replicated',
      todo: 'apt-get install conntrack rsync',
    });
    await run('desired/apply', {
      text: 'apiVersion: trellis/v1\nroles: { database: { minHosts: 1 } }\nstorage:\n  files: { role: database, path: /srv/files, driver: sync, exclusive: true }\n',
    });
    expect(await check('programs')).toMatchObject({ result: 'fail' });
  });
});

describe('env set window', () => {
  const window = async (): Promise<string | undefined> =>
    (await run<EnvDetails>('env/show')).window;

  test('normalizes the window, and removes it with off', async () => {
    await set('window', ['sunday', '2:00-5:00', 'Europe/Berlin']);
    expect(await window()).toBe('Sun 02:00-05:00 Europe/Berlin');
    await set('window', 'off');
    expect(await window()).toBeUndefined();
  });

  test.each([
    ['Sun', 'must be a time range such as'],
    ['Sun 02:00-05:00 Europe/Berlim', 'unknown time zone Europe/Berlim'],
  ])('rejects %s', async (text, words) => {
    await expect(set('window', text)).rejects.toThrow(words);
  });
});

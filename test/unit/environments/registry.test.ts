import { describe, expect, test } from 'vitest';
import { environmentsMax } from '../../../crdt/environments.ts';
import { worldWith } from './world.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

const text =
  'apiVersion: trellis/v1\nroles: { web: {} }\nservices: { site: { role: web, image: demo/site:1 } }';

describe('env create', () => {
  test('puts environments in the chain, and every host lists them in that order', async () => {
    const world = await worldWith(['prod', 'prod']);
    await world.call('env/create', { name: 'test', before: 'prod' });
    await world.call('env/create', { name: 'staging', after: 'test' });
    await world.call('env/create', { name: 'lab' });
    world.pass(1_000);
    expect(await world.call('env/ls', {}, { host: 1 })).toMatchObject([
      { name: 'test', position: 1, hosts: 0 },
      { name: 'staging', position: 2 },
      { name: 'prod', position: 3, hosts: 2, isOwn: true },
      { name: 'lab' },
    ]);
    await expect(world.call('service/ls', { env: 'lab' })).rejects.toThrow('not in one chain');
    await expect(world.call('service/ls', { env: 'typo' })).rejects.toThrow(
      'environment typo does not exist',
    );
    await expect(world.call('env/create', { name: 'lab' })).rejects.toThrow('already exists');
    await expect(world.call('env/create', { name: 'a', before: 'lab' })).rejects.toThrow(
      'not in the chain',
    );
    await expect(world.call('env/chain', { names: ['lab', 'test'] })).rejects.toThrow(
      'must include prod',
    );
    await expect(world.call('env/chain', { names: ['prod', 'lab', 'prod'] })).rejects.toThrow(
      'only once',
    );
    for (let i = 4; i < environmentsMax; i++) await world.call('env/create', { name: `e${i}` });
    await expect(world.call('env/create', { name: 'more' })).rejects.toThrow('at most 32');
  });

  test('copies jobs and stopped services as stopped, and says how to start them', async () => {
    const world = await worldWith(['prod']);
    const base = { role: 'web', image: 'demo/site:1' };
    const services = {
      billing: { ...base, run: '0 3 * * *' },
      mailing: { ...base, run: 'once' },
      retired: base,
      site: base,
    };
    const file = JSON.stringify({ apiVersion: 'trellis/v1', services });
    await world.call('desired/apply', { text: file, noPush: true });
    await world.call('service/stop', { service: 'retired' });
    const { notes } = await world.call<{ notes: string[] }>('env/create', {
      name: 'staging',
      before: 'prod',
    });
    const enabled = (env: string): string[] | undefined =>
      world
        .host(0)
        .node.at(env)
        .committedPlan()
        ?.inputs.services.flatMap(({ name, isEnabled }) => (isEnabled ? name : []))
        .toSorted();
    expect([enabled('staging'), enabled('prod')]).toEqual([
      ['site'],
      ['billing', 'mailing', 'site'],
    ]);
    expect(notes.join()).toMatch(
      /billing, mailing, retired.*`trellis service start NAME --env staging`/,
    );
    // Staging has nothing of its own to promote, so production's jobs keep running.
    expect(await world.call('cluster/promote', { dryRun: true })).toMatchObject({ fields: [] });
  });

  test('is refused while a host has an older release', async () => {
    const world = await worldWith(['prod', 'prod']);
    const host = world.host(1);
    const fact = host.node.fact('host' as Topic, host.node.self.node)?.value as object;
    host.publish = () => host.node.publishFact('host' as Topic, { ...fact, level: 6 });
    host.publish();
    world.pass(1_000);
    await expect(world.call('env/create', { name: 'staging' })).rejects.toThrow(
      'h2 supports level 6',
    );
    expect(world.host(0).node.environments()).toEqual(['prod']);
  });

  test('lets the earlier environment invite one host of a later one, and nothing else', async () => {
    const world = await worldWith(['prod']);
    const env = 'live';
    await world.call('env/create', { name: env, after: 'prod' });
    expect(await world.call('invite/create', { env })).toMatchObject({ env });
    await expect(world.call('invite/create', { env, uses: 2 })).rejects.toThrow(
      'only the first host',
    );
    await expect(world.call('role/create', { env, role: 'a' })).rejects.toThrow('live comes later');
  });
});

test('an environment without hosts keeps its plan on a host that was offline, and across a restart', async () => {
  const world = await worldWith(['prod', 'prod']);
  const env = 'staging';
  world.sim.crash(1);
  await world.call('env/create', { name: env, before: 'prod', empty: true });
  await world.call('desired/apply', { env, text, noPush: true });
  await expect(world.call('secret/put', { env, name: 'a', secretValue: 'b' })).rejects.toThrow(
    'staging has no hosts',
  );
  world.sim.restart(1);
  world.pass(10_000);
  expect(world.host(1).node.replica.documents.rejected).toBe(0);
  world.sim.crash(0);
  world.sim.restart(1);
  expect(world.host(1).node.at(env).committedPlan()?.inputs.services).toMatchObject([
    { name: 'site' },
  ]);
  expect(world.sim.hostsRunning('site-0')).toEqual([]);
});

test('env rm needs an environment without hosts, whose configuration returns with its name', async () => {
  const name = 'staging';
  const world = await worldWith(['prod', name], [name, 'prod']);
  await world.call('desired/apply', { env: name, text, noPush: true });
  await expect(world.call('env/rm', { name })).rejects.toThrow('still has hosts: h2');
  await world.call('host/remove', { env: name, host: 'h2', force: true, loseMajority: true });
  expect(await world.call('env/rm', { name })).toEqual({ chain: [] });
  expect(await world.call('env/ls')).toMatchObject([{ name: 'prod' }]);
  await expect(world.call('env/create', { name, empty: true })).rejects.toThrow(
    'still has its configuration',
  );
  await world.call('env/create', { name, before: 'prod' });
  expect(await world.call('service/ls', { env: name })).toMatchObject([{ name: 'site' }]);
});

test('without a chain, only the environment that was last can set one again', async () => {
  const world = await worldWith(['prod', 'staging'], ['prod']);
  await expect(
    world.call('env/chain', { names: ['prod', 'staging'] }, { host: 1 }),
  ).rejects.toMatchObject({ code: 'WRONG_ENVIRONMENT' });
});

test('a permission for an unknown environment is rejected, and the existing ones are listed', async () => {
  const world = await worldWith(['prod', 'staging']);
  for (const name of ['operator/add', 'operator/grant'])
    await expect(world.call(name, { name: 'carl', env: 'stagin' })).rejects.toThrow(
      'environment stagin does not exist; known environments: prod, staging',
    );
  expect(await world.call('operator/add', { name: 'carl', env: 'staging' })).toMatchObject({
    env: 'staging',
  });
});

test('a dry run shows the resulting chain and writes nothing', async () => {
  const world = await worldWith(['prod']);
  await world.call('env/create', { name: 'qa', before: 'prod' });
  const edits = world.host(0).node.past.edits();
  for (const [name, params, chain] of [
    ['env/create', { name: 'dev', before: 'qa' }, ['dev', 'qa', 'prod']],
    ['env/chain', { names: ['prod', 'qa'] }, ['prod', 'qa']],
    ['env/rm', { name: 'qa' }, []],
  ] as const)
    expect(await world.call(name, { ...params, dryRun: true })).toMatchObject({ chain });
  expect(world.host(0).node.past.edits()).toEqual(edits);
});

/** Tests approval by a second operator with complete nodes and the real commands in the simulator. */
import { afterEach, describe, expect, test } from 'vitest';
import { encode } from '../../../crdt/codec.ts';
import { hex, type Hash } from '../../../crdt/ids.ts';
import type { Plan, PlanInputs } from '../../../crdt/plan.ts';
import { seal } from '../../../crdt/records.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import type { EditAnswer, PlanAnswer } from '../../../daemon/answers/edit.ts';
import { approve, ben, request, siteFile, turnOn, twoOperatorWorld } from '../../page/approving.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';
import { makePlan } from '../../../daemon/health/plans/proposal.ts';

let world: PageWorld;
afterEach(() => world.stop());

async function start(hostCount?: number): Promise<void> {
  world = await twoOperatorWorld(hostCount);
  await turnOn(world);
}

const activeOn = (host: number): PlanInputs | undefined =>
  world.host(host).node.committedPlan()?.inputs;
const active = (host = 0): PlanInputs => activeOn(host) as PlanInputs;
const running = (): number[] => ['site-0', 'site-1'].flatMap((one) => world.sim.hostsRunning(one));
const change = (image: string): Promise<string> => request(world, 'desired/apply', siteFile(image));
const pending = async (): Promise<PlanAnswer['approval']> =>
  (await world.call<PlanAnswer>('plan/show')).approval;

/** Returns the images in the active plans of all running hosts, and fails if the hosts follow different plans. */
function deployed(): readonly string[] {
  const plans = world.sim.up().map((host) => world.host(host).node.committedPlan());
  expect(new Set(plans.map((one) => one?.pointerHash)).size).toBe(1);
  return active(world.sim.up()[0]).services.map(({ image }) => image);
}

interface Forgery {
  readonly plan?: Plan;
  /** The hosts that receive the plan. Defaults to all running ones. */
  readonly to?: readonly number[];
}

/** Signs a plan as anna or as the first host without any check, as a modified daemon could. Returns the hosts' verdicts. */
function forge(by: 'session' | 'host', inputs: PlanInputs, more: Forgery = {}): readonly string[] {
  const { plan = makePlan(inputs), to = world.sim.up() } = more;
  const { node, daemon } = world.host(0);
  const blobs = new Map(
    [encode(plan), encode(inputs)].map((bytes) => [hex(systemCrypto.sha256(bytes)) as Hash, bytes]),
  );
  const [blob, inputBlob] = [...blobs.keys()] as [Hash, Hash];
  const { keys } = world.sim.kitHosts[0]!;
  const session = world.session({}).id;
  const signed = seal(
    {
      kind: 'plan',
      v: 1,
      clusterId: node.clusterId,
      env: node.env,
      ...node.replica.plans.next(node.env),
      past: [],
      inputHash: inputBlob,
      inputBlob,
      blob,
      ...(by === 'host' ? { host: keys.publicKey } : { session }),
      at: 0,
    },
    (bytes) => (by === 'host' ? keys.sign(bytes) : daemon.logins.sessions.sign(session, bytes)),
  );
  return [...new Set(to.map((host) => world.host(host).node.replica.plans.accept(signed, blobs)))];
}

function withoutApproval(given: PlanInputs): PlanInputs {
  const { approval: _, ...inputs } = given;
  return inputs;
}

describe('every host', () => {
  test('refuses a saved change that one operator or a host signs, and follows it once it is approved', async () => {
    await start();
    const id = await change('demo/site:2');
    const saved = world.host(0).node.planInputs();
    for (const by of ['session', 'host'] as const)
      for (const inputs of [saved, { ...saved, approval: 2 }, withoutApproval(saved)])
        expect(forge(by, inputs)).toEqual(['refused']);
    // The hosts now replace the refused plans automatically, and must not pick up the saved change.
    world.pass(20_000);
    expect(deployed()).toEqual(['demo/site:1']);
    expect(forge('session', active())).toEqual(['adopted']);
    await approve(world, id);
    expect(deployed()).toEqual(['demo/site:2']);
  });

  test("ignores an operator's approval of their own request, even from another login", async () => {
    await start();
    await change('demo/site:2');
    const { node } = world.host(2);
    const approval = { action: 'approve', request: node.approvals().requests[0]!.edit } as const;
    const puts = [{ object: 'settings', pointer: '/approvals/mine', value: 1 } as const];
    const results: unknown[] = [];
    const edit = { message: 'approve', puts, approval };
    node.edit(world.session({ host: 2 }), 'env/prod', edit, (result) => results.push(result));
    world.pass(2_000);
    expect(results).toMatchObject([{ changed: 1 }]);
    expect(forge('session', { ...node.planInputs(), approval: 2 })).toEqual(['refused']);
  });

  test('refuses a rollback that was not approved, and placements that it would not compute', async () => {
    await start();
    const first = active();
    await approve(world, await change('demo/site:2'));
    world.pass(90_000);
    const done = active();
    expect(done.changes).toMatchObject([{ isDone: true }]);
    const back = done.changes!.map((change) => {
      const { isDone: _, ...one } = change;
      return { ...one, isBack: true as const };
    });
    for (const by of ['session', 'host'] as const)
      for (const inputs of [first, { ...first, approval: 2 }, { ...done, changes: back }])
        expect(forge(by, inputs)).toEqual(['refused']);
    const plan = { ...makePlan(done), placements: [] };
    expect(forge('session', done, { plan })).toEqual(['refused']);
    await approve(world, await request(world, 'service/rollback', { service: 'site' }));
    expect(deployed()).toEqual(['demo/site:1']);
  });

  test('still rolls back a failed rollout, fails over and drains while another change is pending', async () => {
    await start(4);
    world.behaviors.set('site', { successor: { refuses: 'answers 500' } });
    await approve(world, await change('demo/site:2'));
    await request(world, 'service/stop', { service: 'site' });
    world.pass(60_000);
    expect(active().changes).toMatchObject([{ isBack: true }]);
    const drained = running()[0]!;
    const host = world.sim.kitHosts[drained]!.name;
    const { planned } = await world.call<EditAnswer>('host/drain', { host, dryRun: true });
    await world.call('host/drain', { host, seenPlan: planned?.id });
    world.pass(30_000);
    expect(running()).toHaveLength(2);
    expect(running()).not.toContain(drained);
    world.sim.crash(
      running().find((one) => one !== 0)!,
      'power',
    );
    expect(running()).toHaveLength(1);
    world.pass(60_000);
    expect(running()).toHaveLength(2);
    expect([deployed(), active().services[0]?.isEnabled]).toEqual([['demo/site:2'], true]);
  });

  test('that was away catches up when approval is turned on or off', async () => {
    world = await twoOperatorWorld();
    const others = [0, 1];
    world.sim.partition(others, [2]);
    await turnOn(world);
    await approve(world, await change('demo/site:2'));
    world.sim.heal();
    world.pass(60_000);
    expect(deployed()).toEqual(['demo/site:2']);
    world.sim.partition(others, [2]);
    await approve(world, await request(world, 'env/set', { key: 'approval', value: 'off' }));
    await world.call('desired/apply', siteFile('demo/site:3'));
    world.sim.heal();
    world.pass(60_000);
    expect(deployed()).toEqual(['demo/site:3']);
  });

  test('without any plan follows only the approved configuration', async () => {
    await start();
    await approve(world, await change('demo/site:2'));
    await request(world, 'env/set', { key: 'approval', value: 'off' });
    await change('demo/site:3');
    const saved = world.host(0).node.planInputs();
    world.sim.stop(2);
    world.sim.partition([0, 1], [2]);
    expect(world.sim.disk(2).lose('file/plan-prod')).toBe(true);
    world.sim.start(2);
    expect(activeOn(2)).toBeUndefined();
    expect(forge('session', saved, { to: [2] })).toEqual(['refused']);
    world.sim.heal();
    world.pass(60_000);
    expect(deployed()).toEqual(['demo/site:2']);
  });

  test('follows the same plan after approvals on both sides of a partition, without merging them', async () => {
    await start();
    world.sim.partition([0, 1], [2]);
    await approve(world, await change('demo/site:2'));
    const carl = { operator: 'carl', host: 2 };
    const id = await request(world, 'service/stop', { service: 'site' }, carl);
    await approve(world, id, { ...ben, host: 2 });
    world.sim.heal();
    world.pass(60_000);
    expect([deployed(), active().services[0]?.isEnabled]).toEqual([['demo/site:1'], false]);
    const settled = world.host(0).node.committedPlan()?.pointerHash;
    world.pass(30_000);
    expect(world.host(0).node.committedPlan()?.pointerHash).toBe(settled);
    expect((await pending())?.changes).toMatchObject([{ field: 'image', operator: 'anna' }]);
  });
});

describe('the setting', () => {
  test('needs two operators who may approve, and no unapplied changes', async () => {
    world = await PageWorld.make('shop', { hostCount: 2, startWallMs: Date.now() });
    world.addOperator('vera', [{ right: 'viewer' }]);
    expect((await runLine(world, 'env set approval plans')).output).toContain('1 such operator');
    world.addOperator('ben', [{ right: 'operator' }]);
    const { hash } = await world.call<EditAnswer>('desired/apply', {
      ...siteFile('demo/site:1'),
      noPlan: true,
    });
    expect((await runLine(world, 'env set approval plans')).output).toContain('not been applied');
    await world.call('history/undo', { hash });
    await turnOn(world);
    expect((await runLine(world, 'env show')).output).toMatch(/approval +plans/);
    await change('demo/site:1');
  });

  test('takes two operators to turn off, and then leaves no trace in plans', async () => {
    world = await twoOperatorWorld();
    const fields = Object.keys(active()).toSorted();
    expect(fields).not.toContain('approval');
    await turnOn(world);
    const id = await request(world, 'env/set', { key: 'approval', value: 'off' });
    expect(forge('session', world.host(0).node.planInputs())).toEqual(['refused']);
    await approve(world, id);
    expect(Object.keys(active()).toSorted()).toEqual(fields);
    await world.call('desired/apply', siteFile('demo/site:2'));
    world.pass(10_000);
    expect(deployed()).toEqual(['demo/site:2']);
  });
});

test('removing the second-to-last operator warns, and a new operator can approve again', async () => {
  await start();
  expect(await world.call('operator/rm', { name: 'carl' })).toMatchObject({ warnings: [] });
  const id = await request(world, 'desired/apply', siteFile('demo/site:2'), ben);
  const warnings = [expect.stringContaining('no plan can be approved')];
  expect(await world.call('operator/rm', { name: 'ben' })).toMatchObject({ warnings });
  // The signature of a removed operator no longer counts.
  await request(world, 'plan/approve', { id });
  world.addOperator('dora', [{ right: 'operator' }]);
  await approve(world, id, { operator: 'dora' });
  expect(deployed()).toEqual(['demo/site:2']);
});

describe('a pending change', () => {
  test('fails --wait at once, and is shown with its author and the command that approves it', async () => {
    await start();
    const stopped = await runLine(world, 'service stop site --wait --yes', { forMs: 5_000 });
    const id = (await pending())?.id;
    expect(stopped).toEqual({
      exit: 3,
      output: expect.stringContaining(
        `ben or carl must review it with \`trellis plan\` and run \`trellis plan approve ${id}\``,
      ),
    });
    expect((await runLine(world, 'service stop site --wait --yes', { forMs: 5_000 })).exit).toBe(3);
    const { output } = await runLine(world, 'plan');
    expect(output).toContain('Changes by anna that await approval:\n  service site is stopped\n');
    expect(output).toContain(`trellis plan approve ${id}`);
    expect((await runLine(world, 'findings')).output).toContain(
      "await a second operator's approval",
    );
    expect((await runLine(world, `plan approve ${id}`)).exit).toBe(3);
    expect(active().services[0]?.isEnabled).toBe(true);
    expect(await world.call('service/ls')).toMatchObject([{ desired: 2, healthy: 2 }]);
    expect((await runLine(world, 'ps')).output).not.toContain('stopping');
  });

  test('is approved only as it was shown, and hides passwords from viewers', async () => {
    await start();
    world.addOperator('vera', [{ right: 'viewer' }]);
    const shown = await change('demo/site:2');
    const id = await request(world, 'desired/apply', siteFile('demo/site:2', { KEY: 'a1' }));
    await expect(approve(world, shown)).rejects.toMatchObject({ code: 'STALE' });
    expect((await pending())?.changes).toContainEqual(expect.objectContaining({ to: 'a1' }));
    const { approval } = await world.call<PlanAnswer>('plan/show', {}, { operator: 'vera' });
    expect(approval?.changes).toContainEqual(
      expect.objectContaining({ field: 'env/KEY', to: '(hidden)' }),
    );
    await expect(approve(world, id, { operator: 'vera' })).rejects.toMatchObject({
      code: 'FORBIDDEN',
    });
    await approve(world, id);
    expect(deployed()).toEqual(['demo/site:2']);
  });

  test('is not signed by an operator who merely makes another change', async () => {
    await start();
    await world.call('desired/apply', { ...siteFile('demo/site:2'), noPlan: true });
    world.pass(2_000);
    const id = await request(world, 'service/restart', { service: 'site' }, ben);
    expect((await pending())?.signedBy).toEqual([]);
    await request(world, 'plan/approve', { id });
    expect(deployed()).toEqual(['demo/site:1']);
    await approve(world, id);
    expect(deployed()).toEqual(['demo/site:2']);
  });

  test('that removes a service leaves it running, and withdrawing restores it', async () => {
    await start();
    const text = '{ apiVersion: trellis/v1, roles: { web: {} } }';
    const id = await request(world, 'desired/apply', { text, source: 'site.yaml', prune: true });
    world.pass(10_000);
    expect(running()).toHaveLength(2);
    expect((await runLine(world, 'plan')).output).toContain('  remove service site\n');
    expect(await world.call('plan/withdraw', { id }, ben)).toMatchObject({ warnings: [] });
    world.pass(2_000);
    expect(await world.call('service/ls')).toMatchObject([{ name: 'site', healthy: 2 }]);
  });

  test('to a secret is shown without internal fields, and withdrawing it does not count as setting a value', async () => {
    await start();
    const put = (secretValue: string) => request(world, 'secret/put', { name: 'key', secretValue });
    const created = await put('one');
    expect((await pending())?.changes.map(({ field }) => field).toSorted()).toEqual([
      'kind',
      'version',
    ]);
    await approve(world, created);
    const [{ setBy }] = await world.call<[{ setBy: unknown }]>('secret/ls');
    await world.call('plan/withdraw', { id: await put('two') });
    expect(await world.call('secret/ls')).toMatchObject([{ setBy }]);
  });

  test('can be withdrawn, which also voids its signature', async () => {
    await start();
    const text =
      '{ apiVersion: trellis/v1, services: { mail: { role: web, image: "demo/mail:1", ports: [{ name: smtp, container: 25 }] } } }';
    await request(world, 'desired/apply', { text, noPush: true });
    const both = await change('demo/site:2');
    expect(await runLine(world, `plan withdraw ${both}`)).toMatchObject({ exit: 0 });
    expect(await pending()).toBeUndefined();
    expect((await runLine(world, 'plan')).output).toContain('nothing to do');
    const id = await change('demo/site:2');
    await world.call('plan/withdraw', { id });
    world.pass(2_000);
    expect(await request(world, 'desired/apply', siteFile('demo/site:2'), ben)).toBe(id);
    await request(world, 'plan/approve', { id }, ben);
    expect(deployed()).toEqual(['demo/site:1']);
  });
});

describe('a command that changes hosts at once', () => {
  test('does not rename a host from under a service that is pinned to it', async () => {
    await start();
    const pin = async (...hosts: string[]): Promise<void> => {
      const placement = { policy: 'pinned', hosts };
      const db = { role: 'web', image: 'demo/db:1', exclusive: true, placement };
      const text = JSON.stringify({ apiVersion: 'trellis/v1', services: { db } });
      await approve(world, await request(world, 'desired/apply', { text, noPush: true }));
      world.pass(30_000);
    };
    const planned = (): readonly unknown[] | undefined =>
      world
        .host(0)
        .node.committedPlan()
        ?.plan.placements.filter(({ serviceName }) => serviceName === 'db');
    await pin('h2');
    expect(planned()).toHaveLength(1);
    const { output } = await runLine(world, 'host rename h2 edge');
    world.pass(60_000);
    expect(planned()).toHaveLength(1);
    expect(output).toContain('add edge to');
    await pin('h2', 'edge');
    const id = await request(world, 'host/rename', { host: 'h2', name: 'edge' });
    world.pass(60_000);
    expect(planned()).toHaveLength(1);
    await approve(world, id);
    expect(active().services.map(({ placement }) => placement.hosts)).toContainEqual(['edge']);
  });

  test('does not delete the role of a service whose removal is pending', async () => {
    await start();
    const text = '{ apiVersion: trellis/v1, roles: { web: {} } }';
    await request(world, 'desired/apply', { text, source: 'site.yaml', prune: true });
    const { output } = await runLine(world, 'role delete web --yes');
    world.pass(60_000);
    expect(running()).toHaveLength(2);
    expect(output).toContain('role web is used by site');
  });
});

test('a command in a container needs --override, which raises an alarm like adding an operator does', async () => {
  await start();
  const host = world.sim.kitHosts[running().find((one) => one !== 0)!]!.name;
  const refused = await runLine(world, `exec site --host ${host} -- id`);
  expect(refused).toEqual({ exit: 3, output: expect.stringContaining('--override') });
  expect(await runLine(world, `exec site --host ${host} --override -- id`)).toMatchObject({
    exit: 0,
  });
  await world.call('operator/add', { name: 'dora' });
  world.pass(120_000);
  const { output } = await runLine(world, 'alert ls');
  expect(output).toMatch(/anna ran a command in site-\d/);
  expect(output).toContain('anna invited dora as a new operator');
});

/** Tests how plans, drains, `status` and findings report moves that are delayed or blocked. */
import { beforeEach, describe, expect, test } from 'vitest';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { applyOperations, presentPlan } from '../../../daemon/operations/desired/apply.ts';
import type { EditAnswer, PlanAnswer } from '../../../daemon/answers/edit.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import type { DrainAnswer } from '../../../daemon/answers/host.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import { moveFindings } from '../../../daemon/health/findings/moves.ts';
import { situationOf } from '../../../daemon/health/situation.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import { adviceOperations } from '../../../daemon/operations/planning/advice.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { leaseSubjects } from '../../../daemon/plan/leases/leases.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import { remainingInstances } from '../../../daemon/health/state/remaining-instances.ts';

const all = [
  ...hostOperations({} as HostTools),
  ...applyOperations,
  ...envOperations,
  ...adviceOperations,
];
const names = ['h1', 'h2', 'h3'];
const mondayMs = Date.parse('2026-12-21T00:00:00Z');

/** The time of a fake clock that jumps ahead whenever a timer is set. */
let nowMs = 0;
const clock: Clock = {
  monotonicMs: () => nowMs,
  wallMs: () => mondayMs + nowMs,
  setTimer: (delayMs, fire) => {
    const timer = setImmediate(() => {
      nowMs += delayMs;
      fire();
    });
    return { cancel: () => clearImmediate(timer) };
  },
};

/** A fake node whose hosts each have 8 GiB of memory. */
class SizedNode extends FakeNode {
  override planInputs(...given: Parameters<FakeNode['planInputs']>): PlanInputs {
    const inputs = super.planInputs(...given);
    return {
      ...inputs,
      hosts: inputs.hosts.map((host) => ({ ...host, memoryBytes: 8 * 2 ** 30 })),
    };
  }
}

let node: FakeNode;
beforeEach(() => {
  nowMs = 0;
  node = new SizedNode(names);
  for (const name of names) node.host(name).roles = ['web'];
});

function run<T>(name: string, given: object = {}): Promise<T> {
  return runOperation(all, name, given, { node, clock }) as Promise<T>;
}

function fileOf(services: Readonly<Record<string, string>>): string {
  const lines = Object.entries(services).map(
    ([name, fields]) => `  ${name}: { role: web, image: x, ${fields} }`,
  );
  return `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n${lines.join('\n')}\n`;
}

async function apply(services: Readonly<Record<string, string>>): Promise<void> {
  await run('desired/apply', { text: fileOf(services) });
  node.runEverything();
}

function homeOf(service: string, slot = '0'): string {
  const place = node.committed?.plan.placements.find(
    (one) => one.serviceName === service && one.slot === slot,
  );
  return node.hosts().find(({ id }) => id === place?.host)?.name ?? '';
}

/** Applies the exclusive service `ex`, and returns the name of the host that holds its lease. */
async function applyExclusive(fields = 'exclusive: true'): Promise<string> {
  await apply({ ex: fields });
  const [lease = ''] = leaseSubjects(node.planInputs()).keys();
  const host = homeOf('ex');
  node.holders.set(lease, { host: node.host(host).id, epoch: 1 } as never);
  return host;
}

const status = () => statusOf(node, mondayMs);
const findings = () => moveFindings(situationOf(node, mondayMs));

describe('a drain whose replacement instance is unhealthy', () => {
  let [from, to] = ['', ''];
  beforeEach(async () => {
    await apply({ nv: 'count: { perRole: 1 }' });
    from = homeOf('nv');
    await run('host/drain', { host: from });
    to = homeOf('nv');
    node.setInstances(to, [{ instance: 'nv-0', health: 'unhealthy', healthAnswer: '404 for /' }]);
  });

  test("is reported with the replacement's host and the next command", async () => {
    const serves = `keeps running until its replacement on ${to} is ready (unhealthy: 404 for /)`;
    const todo = `check \`trellis logs nv\`; \`trellis host undrain ${from}\` cancels the move`;
    expect(status().differences).toContain(`nv-0 on ${from} ${serves}: ${todo}`);
    expect(status().differences.join()).not.toContain('is not part of the plan');
    expect(findings()).toMatchObject([{ text: `its drain is blocked · nv-0 ${serves}`, todo }]);
    await expect(run('host/drain', { host: from, wait: true })).rejects.toThrow(todo);
  });

  test('is canceled by undrain, as the dry run shows', async () => {
    const { planned } = await run<EditAnswer>('host/undrain', { host: from, dryRun: true });
    expect(planned?.steps).toMatchObject([
      { host: from, reason: expect.stringContaining('was canceled') as string },
    ]);
    await run('host/undrain', { host: from, seenPlan: planned?.id });
    expect(homeOf('nv')).toBe(from);
  });

  test('is not canceled once the replacement is ready', async () => {
    node.setInstances(to, [{ instance: 'nv-0' }]);
    await run('host/undrain', { host: from });
    expect(homeOf('nv')).toBe(to);
  });
});

test('a plan warns when it would leave only instances that are not ready', async () => {
  await apply({ sd: 'count: { perRole: 2 }' });
  const fewer = () =>
    run<PlanAnswer>('plan/show', { text: fileOf({ sd: 'count: { perRole: 1 }' }) });
  expect((await fewer()).warnings).toEqual([]);
  node.setInstances(homeOf('sd'), [{ instance: 'sd-0', health: 'unhealthy' }]);
  const { warnings, summary } = await fewer();
  expect(warnings).toEqual([expect.stringContaining('the remaining ones are not ready (sd-0)')]);
  expect(summary).toContain('sd is down');
});

describe('an exclusive service', () => {
  test('moves and is briefly unavailable in a plan that excludes its holder', async () => {
    const without = await applyExclusive();
    const { steps, summary } = await run<PlanAnswer>('plan/show', { without });
    expect(steps).toMatchObject([{ service: 'ex', effect: 'move', from: without }]);
    expect(summary).toContain('ex is down');
  });

  test('stays on a drained host during a freeze, as drain, status and findings all report', async () => {
    const host = await applyExclusive();
    await run('env/set', { key: 'frozen', value: 'on' });
    const { plan = [] } = await run<EditAnswer>('host/drain', { host, dryRun: true });
    expect(plan.join('\n')).toMatch(
      /blocked while the environment is frozen.*ex-0 moves only after the freeze/s,
    );
    const { left } = await run<DrainAnswer>('host/drain', { host, follow: true });
    const reason = 'stays while the environment is frozen';
    const todo = 'unfreeze it with `trellis env set frozen off`';
    expect(left).toEqual([{ instance: 'ex-0', stays: true, code: 'frozen', reason, todo }]);
    expect(status().drains).toEqual([`remaining on ${host}: ex-0 ${reason}; ${todo}`]);
    expect(findings()).toMatchObject([{ subject: host, todo }]);
    await expect(run('host/drain', { host, wait: true })).rejects.toThrow(todo);
  });

  test('waits for its maintenance window in the dry run of a drain, unless --now is given', async () => {
    const host = await applyExclusive();
    await run('env/set', { key: 'window', value: 'Sun 02:00-05:00' });
    const reported = async (now: boolean) =>
      (await run<EditAnswer>('host/drain', { host, dryRun: true, now })).plan?.join();
    expect(await reported(false)).toContain('waits for its maintenance window (Sun 02:00-05:00)');
    expect(await reported(true)).not.toContain('window');
    await run('host/drain', { host });
    expect(presentPlan(node, mondayMs).warnings).toContain(
      `ex-0 on ${host} is waiting for Sun 02:00 UTC (--now)`,
    );
  });

  test('makes drain --wait fail when no other host can run it', async () => {
    const host = await applyExclusive();
    for (const other of names) if (other !== host) await run('host/drain', { host: other });
    const stays = 'ex-0 stays: no other host can take it';
    await expect(run('host/drain', { host, wait: true })).rejects.toThrow(stays);
    expect(status().drains).toEqual([expect.stringContaining(stays)]);
  });
});

test('drain --wait lists instances that cannot be moved, and does not fail because of them', async () => {
  await apply({ pinned: 'count: { perRole: 1 }, relocatable: no' });
  const { left } = await run<DrainAnswer>('host/drain', { host: homeOf('pinned'), wait: true });
  expect(left).toMatchObject([{ instance: 'pinned-0', stays: true }]);
});

test('evicting a `relocatable: careful` service waits for its window, as plan, status and findings all report', async () => {
  const r =
    "count: { perRole: 3 }, relocatable: careful, window: 'Sun 02:00-05:00', resources: { memory: 3Gi }";
  await apply({ r });
  await apply({ r, big: 'count: { perRole: 1 }, resources: { memory: 7Gi }' });
  const { steps } = await run<PlanAnswer>('plan/make-room');
  expect(steps.map(({ reason }) => reason)).toEqual([
    expect.stringMatching(/waits for the memory used by r-\d to be freed$/),
    'it frees capacity for big; waits for its maintenance window (Sun 02:00-05:00)',
  ]);
  const text = expect.stringMatching(
    /^r-\d will move from h\d to h\d when its maintenance window opens: Sun 02:00 UTC$/,
  ) as string;
  expect(status().placing).toEqual([text]);
  expect(findings()).toMatchObject([{ text }]);
  expect(presentPlan(node, mondayMs).warnings).toEqual([text]);
});

test('status and plan advise report an overcommitted host', async () => {
  await apply({ big: 'count: { perRole: 1 }, resources: { memory: 7Gi }' });
  await apply({ big: 'count: { perRole: 1 }, resources: { memory: 14Gi }' });
  const text = expect.stringContaining(
    `${homeOf('big')} is overcommitted: 14336 MiB of memory`,
  ) as string;
  expect(status().placing).toEqual([text]);
  expect(await run('plan/advise')).toMatchObject({ recommendations: [{ text }] });
});

test('plan spread gives the uneven distribution as the reason for a move', async () => {
  await run('host/drain', { host: 'h2' });
  await apply({ site: 'count: { perRole: 3 }' });
  await run('host/undrain', { host: 'h2' });
  const { steps } = await run<PlanAnswer>('plan/spread', { dryRun: true });
  expect(steps).toMatchObject([{ reason: 'its new host has fewer instances of the service' }]);
});

test('rejects an empty window and suggests off', async () => {
  await expect(run('env/set', { key: 'window', value: [''] })).rejects.toThrow(
    "use 'off' for no window",
  );
});

test('canceling a move does not wait for a maintenance window', async () => {
  await apply({ r: "count: { perRole: 1 }, relocatable: careful, window: 'Sun 02:00-05:00'" });
  const host = homeOf('r');
  await run('host/drain', { host });
  const { planned } = await run<EditAnswer>('host/undrain', { host });
  expect(planned?.steps).toMatchObject([{ host }]);
  expect(JSON.stringify(planned)).not.toContain('window');
});

test('freezing the environment does not commit unplanned edits', async () => {
  await apply({ first: '' });
  await run('desired/apply', { text: fileOf({ first: '', later: '' }), noPlan: true });
  await run('env/set', { key: 'frozen', value: 'on' });
  expect(node.committed?.inputs.services.map(({ name }) => name)).toEqual(['first']);
});

test('plan advise reports only one host as unneeded, because the others are needed once it is gone', async () => {
  await apply({ small: 'count: { perRole: 1 }' });
  expect(await run('plan/advise')).toMatchObject({ recommendations: [{}] });
});

test('the dry run of a drain explains what happens to a running job', async () => {
  const host = await applyExclusive("run: '@daily'");
  const reported = async (now: boolean) =>
    (await run<EditAnswer>('host/drain', { host, dryRun: true, now })).plan?.join();
  expect(await reported(false)).toContain('a run in progress is allowed to finish');
  expect(await reported(true)).toContain('a run in progress is stopped');
});

test('a member whose daemon has restarted is starting, not joining', async () => {
  await applyExclusive();
  node.setHostFact('h2', { isReady: false });
  expect(await run('host/show', { host: 'h2' })).toMatchObject({ state: 'starting' });
});

test('the dry run of a drain says that the move is blocked if all targets have yielded', async () => {
  const host = await applyExclusive();
  for (const other of names.filter((name) => name !== host)) {
    expect(JSON.stringify(await run('host/drain', { host, dryRun: true }))).not.toContain('yield');
    node.setFact('lease', other, {
      v: 1,
      leasePort: 7441,
      gateFault: null,
      yieldsUntilWallMs: mondayMs,
    });
    expect(await run('host/show', { host: other })).toMatchObject({
      notes: [{ label: 'yielded' }],
    });
  }
  const { planned } = await run<DrainAnswer>('host/drain', { host, dryRun: true });
  expect(planned?.summary).toContain("ex-0 moves only after another host's yield has ended");
  expect(planned?.steps[0]?.reason).toContain('`trellis lease yield --undo --host h');
  await run('host/drain', { host });
  const [left] = remainingInstances(node, node.host(host), { wallMs: mondayMs, offsetOf: () => 0 });
  expect(left?.reason).toMatch(/^waits, because h\d has yielded.*yield --undo/);
});

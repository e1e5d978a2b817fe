/** A check that a plugin declares appears in `status`, `findings`, `alert ls` and `doctor` with no further code. */
import { expect, onTestFinished, test } from 'vitest';
import { AlertWatch } from '../../../daemon/health/alerts/watch.ts';
import type { DoctorAnswer } from '../../../daemon/answers/doctor.ts';
import { doctorOperations } from '../../../daemon/operations/doctor/doctor.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import type { OperationHooks } from '../../../daemon/operations/operation-hooks.ts';
import { alertOperations, findingsOf } from '../../../daemon/operations/overview/alert.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { operationHookOwners, operationHooks } from '../../../plugins/generated/hooks.ts';
import { PluginErrors } from '../../../daemon/member/problems/plugin-errors.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { FakeLeases } from '../operations/fake-leases.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';
import type { Check } from '../../../daemon/health/check.ts';

const text = 'h2 has not come back after its reboot';
const todo = 'check its console';
const objects = [{ kind: 'host', name: 'h2' }];

function watched(check: Check, more: OperationHooks = {}) {
  const hooks = operationHooks as unknown as OperationHooks[];
  hooks.push({ ...more, checks: [check, ...(more.checks ?? [])] });
  operationHookOwners.push('teams');
  onTestFinished(() => {
    hooks.pop();
    operationHookOwners.pop();
  });
  const node = new FakeNode(['h1', 'h2', 'h3']);
  const leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  node.publishFact = (topic?: string, value?: unknown) => node.setFact(topic ?? '', 'h1', value);
  let nowMs = 0;
  const now = (): number => nowMs;
  const clock = { monotonicMs: now, wallMs: now, setTimer: () => ({ cancel: () => undefined }) };
  const retries = new ManualClock();
  node.pluginCalls = new PluginErrors(retries, silentLog);
  const faults = () => node.pluginCalls.problems();
  const watch = new AlertWatch({ node, leases, clock, version: '0.1.0', faults });
  const alertsAt = (atMs: number): Promise<unknown> => {
    nowMs = atMs;
    watch.look();
    return runOperation(alertOperations, 'alert/ls', {}, { node, leases });
  };
  return { node, leases, alertsAt, retries };
}

test("a plugin's problem appears in doctor at once, and in the other commands after its delay", async () => {
  let isOverdue = true;
  const find = () => (isOverdue ? [{ subject: 'h2', objects, text, todo }] : []);
  const { node, leases, alertsAt } = watched({
    code: 'system-update-stalled',
    find,
  });
  const tools = { tryProgram: () => Promise.resolve(null) } as Partial<HostTools> as HostTools;
  const doctor = await runOperation(
    doctorOperations(tools),
    'cluster/doctor',
    {},
    { node, isLoggedOut: true },
  );
  expect((doctor as DoctorAnswer).checks).toContainEqual({
    name: 'system-update-stalled',
    result: 'warn',
    detail: text,
    todo,
  });
  expect([await alertsAt(0), await alertsAt(899_999)]).toEqual([[], []]);
  const id = 'system-update-stalled:h2';
  expect(await alertsAt(900_000)).toMatchObject([{ id, severity: 'warn', text, todo }]);
  expect(statusOf(node, 0, leases).differences).toEqual([`alert ${id}: ${text}; ${todo}`]);
  expect(findingsOf(node, 0, leases)).toMatchObject([
    { id, subject: 'h2', objects: [...objects, { kind: 'alert', name: id }], text, todo },
  ]);
  isOverdue = false;
  expect(await alertsAt(901_000)).toEqual([]);
});

test('a host fault from a check is published with only the fields that older releases publish', async () => {
  const find = () => [{ subject: 'site a.test', objects, text: 'it is down', todo, holdMs: 0 }];
  const { node, alertsAt } = watched({
    code: 'host-fault',
    find,
  });
  await alertsAt(7);
  expect(JSON.stringify(node.facts('alerts' as Topic)[0]?.value)).toBe(
    '{"v":1,"alerts":[{"id":"host-fault:site a.test on h1","kind":"host-fault","severity":"alarm",' +
      '"subject":"site a.test on h1","text":"h1: it is down","todo":"check its console","sinceWallMs":7}]}',
  );
});

test('a notice is a finding, but raises no alert and leaves the status ok', async () => {
  const find = () => [{ subject: 'h2', objects, text, todo }];
  const { node, leases, alertsAt } = watched({ code: 'host-held', find });
  expect(await alertsAt(0)).toEqual([]);
  expect(statusOf(node, 0, leases).ok).toBe(true);
  expect(findingsOf(node, 0, leases)).toMatchObject([{ id: 'host-held:h2', severity: 'warn' }]);
});

test.each([
  ['this release', [{ kind: 'site', name: 'a.test' }]],
  ['an older release, which publishes no objects', []],
])(
  'a site that is down is a critical finding about the site, if reported by %s',
  async (_, own) => {
    const find = () => [{ subject: 'site a.test', objects: own, text, todo, holdMs: 0 }];
    const { node, leases, alertsAt } = watched({
      code: 'host-fault',
      find,
    });
    await alertsAt(0);
    expect(findingsOf(node, 0, leases)).toMatchObject([
      { subject: 'a.test', severity: 'bad', objects: [{ kind: 'site' }, { kind: 'alert' }] },
    ]);
  },
);

function bug(): never {
  throw new TypeError('no team');
}

const errorId = 'plugin-error:teams on h1';

test('a check that throws is a finding until it works again, keeps its alerts, and spares the other checks', async () => {
  let find: Check['find'] = () => [{ subject: 'h2', objects, text, todo }];
  let others: ReturnType<Check['find']> = [];
  const { node, leases, alertsAt, retries } = watched(
    { code: 'machine-conflict', find: (...args) => find(...args) },
    { checks: [{ code: 'secret-unset', find: () => others }] },
  );
  const idsAt = async (atMs: number) =>
    ((await alertsAt(atMs)) as { id: string }[]).map(({ id }) => id).toSorted();
  expect(await idsAt(0)).toEqual(['machine-conflict:h2']);
  [find, others] = [bug, [{ subject: 'h3', text, todo }]];
  expect(await idsAt(1_000)).toEqual(['machine-conflict:h2', errorId, 'secret-unset:h3']);
  expect(findingsOf(node, 0, leases)[0]).toMatchObject({
    id: errorId,
    subject: 'h1',
    text: expect.stringMatching(/^plugin teams failed in the check machine-conflict, .*: no team$/),
  });
  const tools = { tryProgram: () => Promise.resolve(null) } as Partial<HostTools> as HostTools;
  const doctor = await runOperation(
    doctorOperations(tools),
    'cluster/doctor',
    {},
    { node, isLoggedOut: true },
  );
  expect(
    (doctor as DoctorAnswer).checks.findLast(({ name }) => name === 'machine-conflict')?.result,
  ).toBe('fail');
  [find, others] = [() => [], []];
  await retries.advance(1_000);
  expect(await idsAt(2_000)).toEqual([]);
  expect(statusOf(node, 0, leases).ok).toBe(true);
});

test.each<[string, OperationHooks]>([
  ['a notice', { checks: [{ code: 'host-held', find: bug }] }],
  ['hostNotes', { hostNotes: bug }],
  ['backgroundWork', { backgroundWork: bug }],
])('the first status in which %s throws names the plugin and fails', (_, hooks) => {
  const { node, leases } = watched({ code: 'secret-unset', find: () => [] }, hooks);
  expect(statusOf(node, 0, leases)).toMatchObject({ ok: false, findings: [{ id: errorId }] });
});

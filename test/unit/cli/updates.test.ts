/** Tests the CLI commands and output for service rollouts. */
import { expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeClient } from './fake-client.ts';
import type { Answer } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

async function cli(
  argv: readonly string[],
  answers: Readonly<Record<string, Answer>>,
  options: Parameters<typeof fakeTerminal>[0] = {},
) {
  const terminal = fakeTerminal(options);
  const client = fakeClient(answers);
  const exit = await runCli(argv, terminal, () => client);
  return { exit, stdout: terminal.stdout(), stderr: terminal.stderr(), asked: client.asked };
}

const plan = {
  id: '3c0ffee12345',
  inputHash: '',
  steps: [{ kind: 'update', effect: 'anew', service: 'site', slot: '0', host: 'h1', reason: 'r' }],
  services: [
    { name: 'cache', what: 'moves h1 → h3', how: 'h1 is drained' },
    { name: 'site', what: 'image demo/site:1 → :2', how: '1 instance, start-first' },
  ],
  unchanged: 27,
  warnings: [],
  unplaceable: [],
  recommendations: [],
  interrupts: [],
  summary: '1 instance is recreated; no downtime',
};

test('a plan has one line per service and ends with the command that applies it', async () => {
  const { stdout } = await cli(['plan'], { 'plan/show': () => plan });
  expect(stdout.trimEnd().split('\n')).toEqual([
    'cache  moves h1 → h3           h1 is drained',
    'site   image demo/site:1 → :2  1 instance, start-first',
    '27 other services are unchanged',
    '1 instance is recreated; no downtime',
    '',
    'Run `trellis plan apply 3c0ffee12345` to apply this plan.',
  ]);
});

test('a plan from an older daemon has one line per step', async () => {
  const { services: _lines, unchanged: _number, ...previous } = plan;
  const { stdout } = await cli(['plan'], { 'plan/show': () => previous });
  expect(stdout).toContain('~ recreate site-0 on h1  r');
});

test('offers to apply a plan that has no visible steps', async () => {
  const quiet = { ...plan, steps: [], services: [], isQuiet: true };
  const { stdout } = await cli(['plan'], { 'plan/show': () => quiet });
  expect(stdout).toContain('trellis plan apply 3c0ffee12345');
});

test('a rollback without a service name asks for confirmation, and one with a name does not', async () => {
  const answers = {
    'service/rollback': ({ dryRun }: Readonly<Record<string, unknown>>) =>
      dryRun === true
        ? { hash: null, changed: 1, plan: ['roll back site to :1'], planned: plan }
        : { hash: 'ab'.repeat(32), changed: 1, planned: plan },
  };
  const refused = await cli(['service', 'rollback'], answers);
  expect(refused.stderr).toContain('roll back site to :1');
  expect([refused.exit, refused.asked.length]).toEqual([3, 1]);
  const named = await cli(['service', 'rollback', 'site'], answers);
  expect([named.exit, named.asked.map(({ params }) => params['service'])]).toEqual([0, ['site']]);
});

test('shows a rollout with one line per instance, what it is waiting for, and the rollback command', async () => {
  const slot = { host: 'h1', version: ':2', why: null };
  const change = {
    service: 'site',
    what: 'image demo/site:1 → :2',
    from: ':1',
    to: ':2',
    state: 'going',
    since: null,
    turnsFrom: 'h2',
    slots: [
      { ...slot, instance: 'site-0', state: 'there' },
      { ...slot, instance: 'site-1', state: 'waiting', version: ':1' },
    ],
    cause: 'site is updating from :1 to :2: 1 of 2 done',
    todo: null,
    back: 'trellis service rollback site',
  };
  const { stdout } = await cli(['service', 'progress'], { 'service/progress': () => [change] });
  expect(stdout).toContain('back with `trellis service rollback site`');
  expect(stdout).toMatch(/^site-1 +h1 +:1 +waiting$/m);
  expect(stdout).toContain('1 of 2 done');
  const none = await cli(['service', 'progress'], { 'service/progress': () => [] });
  expect(none.stdout).toBe('no rollouts in progress\n');
});

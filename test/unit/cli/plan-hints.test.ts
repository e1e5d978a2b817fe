/** Tests the follow-up commands that `plan` and related commands suggest. */
import { expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeClient } from './fake-client.ts';
import type { Answer } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

async function cli(argv: readonly string[], answers: Readonly<Record<string, Answer>> = {}) {
  const terminal = fakeTerminal({});
  const client = fakeClient(answers);
  await runCli(argv, terminal, () => client);
  return { text: terminal.stdout() + terminal.stderr(), asked: client.asked };
}

const step = {
  kind: 'move',
  effect: 'move',
  service: 'r',
  slot: '0',
  from: 'h1',
  host: 'h2',
  reason: '',
};
const plan = { id: '3c0ffee12345', steps: [step], warnings: [], unplaceable: [] };

test.each(['spread', 'make-room'])(
  'the dry run of plan %s ends with a command that applies that plan',
  async (word) => {
    const answers = { [`plan/${word}`]: () => plan };
    const { text } = await cli(['plan', word, '--dry-run'], answers);
    const [, command = ''] = /Run `trellis (.*)` to apply this plan\.\n$/.exec(text) ?? [];
    const done = await cli(command.split(' '), answers);
    expect(JSON.stringify(done.asked)).toContain(`"seenPlan":"${plan.id}"`);
    expect(done.text).toContain('applied plan');
  },
);

test('make-room does not claim to have applied a plan if nothing can move', async () => {
  const { text } = await cli(['plan', 'make-room'], {
    'plan/make-room': () => ({ ...plan, steps: [] }),
  });
  expect(text).toMatch(/^nothing to move/);
});

test('a plan with unplaceable instances suggests `plan advise`', async () => {
  const unplaceable = [{ service: 'big', slot: '0', perHost: [] }];
  const { text } = await cli(['plan'], {
    'plan/show': () => ({ ...plan, steps: [], unplaceable }),
  });
  expect(text).toContain('`trellis plan advise`');
  expect(text).not.toContain('nothing to do');
});

test('suggests the `host` command for a `node` command', async () => {
  expect((await cli(['node', 'drain', 'h1'])).text).toContain('`trellis host drain`');
});

test('the help for env set explains freezing and automatic planning', async () => {
  expect((await cli(['help', 'env', 'set'])).text).toMatch(/pauses\s+rollouts.*auto-apply\s+off/s);
});

test('plan advise names the unplaceable instances if it has no recommendation', async () => {
  const answer = { recommendations: [], unplaceable: ['big-0'] };
  const { text } = await cli(['plan', 'advise'], { 'plan/advise': () => answer });
  expect(text).toContain('no move, role change or additional host would make big-0 fit');
});
